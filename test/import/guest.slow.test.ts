/** The commands on three real agents, as a member, with the real guest. */
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { zstdCompressSync } from 'node:zlib';
import test from 'ava';
import { parse, stringify } from 'yaml';
import { MiB, minuteMs } from '../../proto/units.ts';
import { qemuMissing, run, shoalBin, startCloud } from '../e2e/cloud.ts';
import { guestImage } from '../guest/guest.ts';
import { skipIf } from '../skip.ts';
import { until } from '../until.ts';
import { domain, domainDisk, ovf, scratch, vma } from './samples.ts';

const withGuests = skipIf(test.serial, qemuMissing());
let cloud: Awaited<ReturnType<typeof startCloud>>;

test.before(async () => {
  if (!qemuMissing()) cloud = await startCloud(3);
});
test.after.always(() => cloud?.stop());

/** A member of a new project, who has only a clouds.yaml. */
const newMember = async (t, name) => {
  t.timeout(20 * minuteMs);
  const files = scratch(t);
  await cloud.shoalOk('project', 'create', name);
  await cloud.shoalOk(
    'user',
    'create',
    name,
    '--project',
    name,
    '--password-file',
    files.write('password', 'anemone'),
  );
  const { shoal } = parse(readFileSync(join(cloud.directory, 'clouds.yaml'), 'utf8')).clouds;
  const auth = { ...shoal.auth, username: name, password: 'anemone', project_name: name };
  const env = {
    OS_CLIENT_CONFIG_FILE: files.write('clouds.yaml', stringify({ clouds: { m: { ...shoal, auth } } })),
    OS_CLOUD: 'm',
    XDG_CONFIG_HOME: files.at(''),
  };
  const attempt = (line) => run(process.execPath, [shoalBin, ...line.split(' ')], env, files.at(''));
  const must = async (line) => {
    const ran = await attempt(line);
    if (ran.status !== 0) throw new Error(`shoal ${line}: ${ran.err}`);
    return ran;
  };
  const json = async (line) => JSON.parse((await must(`${line} --output json`)).out);
  return { ...files, env, attempt, must, json };
};

withGuests('the guest boots from an OVA, a VMA and a libvirt file, and from its own export', async (t) => {
  const { sh, write, read, sparse, manifest, must, json } = await newMember(t, 'boots');
  sparse('data.raw', 8 * MiB, { 0: 'data' });
  sh(`cp ${await guestImage()} root.qcow2; qemu-img convert root.qcow2 root.raw
    for disk in root data; do qemu-img convert -O vmdk -o subformat=streamOptimized $disk.raw $disk.vmdk; done`);
  const disks = [
    { href: 'root.vmdk', capacity: 128 },
    { href: 'data.vmdk', capacity: 8 },
  ];
  // Its kernel drives IDE, but no SATA.
  write('web.ovf', ovf({ disks, memory: 192, nic: 'virtio' }).replace('ResourceType>6<', 'ResourceType>5<'));
  write('web.mf', manifest('web.ovf', 'root.vmdk', 'data.vmdk'));
  sh('tar -cf web.ova web.ovf web.mf root.vmdk data.vmdk');
  const config =
    'name: mail\nmemory: 192\nscsihw: virtio-scsi-single\nscsi0: a\nscsi1: b\nnet0: virtio=BC:24:11:00:00:01,bridge=vmbr0\n';
  write(
    'mail.vma.zst',
    zstdCompressSync(vma(config, { 'drive-scsi0': read('root.raw'), 'drive-scsi1': read('data.raw') })),
  );
  write(
    'db.xml',
    domain({
      memory: 192 * 1024,
      devices: domainDisk('vda', '/pool/root.qcow2', 'qcow2') + domainDisk('vdb', '/pool/data.raw'),
    }),
  );

  const boots = async (line, name, mac) => {
    const server = await json(`server import ${line}`);
    t.like(Object.values(server.addresses)[0][0], { 'OS-EXT-IPS-MAC:mac_addr': mac });
    const log = await until('a boot', async () => {
      const { out } = await sleep(2000).then(() => must(`server console-log ${name}`));
      return /shoal-guest: ready|Kernel panic/.test(out) && out;
    });
    t.regex(log, /shoal-guest: ready/);
  };
  await boots('db.xml', 'db', '52:54:00:12:34:56');
  await must('server export db');
  await must('server delete db --wait');
  await boots('db.ova', 'db', '52:54:00:12:34:56');
  await boots('mail.vma.zst', 'mail', 'bc:24:11:00:00:01');
  await boots('web.ova', 'web', '00:50:56:aa:bb:01');
  await must('server delete db mail web --wait');
  await until('the volumes are gone', async () => (await json('volume list')).length === 0);
});

withGuests(
  'a disk of 2 TiB arrives whole although the command and a host are killed, and is exported',
  async (t) => {
    const { at, sh, write, sparse, env, must, json } = await newMember(t, 'large');
    write('random', randomBytes(128 * MiB));
    sparse('big.raw', 2 ** 41, { [2 ** 41 - 4]: 'last' });
    sh('dd if=random of=big.raw bs=1M conv=notrunc status=none');
    // A boot sector that halts.
    sparse('boot.raw', MiB, {});
    sh(
      `printf '\\372\\364' | dd of=boot.raw conv=notrunc status=none; printf '\\125\\252' | dd of=boot.raw seek=510 bs=1 conv=notrunc status=none`,
    );
    write(
      'big.xml',
      domain({
        name: 'big',
        memory: 128 * 1024,
        devices: domainDisk('sda', 'boot.raw') + domainDisk('sdb', 'big.raw'),
      }),
    );
    const { token } = await cloud.token('shoal');
    const hosts = await cloud.hosts();
    const { apiUrl } = hosts.at(-1);
    const storedBeyond = (least) =>
      until('more data', async () => {
        const answer = await fetch(`${apiUrl}/volume/v3/volumes/detail?all_tenants=1&name=big-disk1`, {
          headers: { 'x-auth-token': token },
        });
        const position = Number((await answer.json()).volumes[0]?.metadata['shoal:import-position']);
        return position > least && position;
      });

    const child = spawn(process.execPath, [shoalBin, 'server', 'import', at('big.xml')], {
      env: { ...process.env, ...env },
      stdio: 'ignore',
    });
    t.teardown(() => child.kill('SIGKILL'));
    const position = await storedBeyond(0);
    child.kill('SIGKILL');
    await once(child, 'exit');
    const resumed = must('server import big.xml');
    await Promise.race([resumed, storedBeyond(position)]);
    // At once: `dev kill` can take so long that the data is sent and this host is building the server.
    process.kill(hosts[0].pid, 'SIGKILL');
    const { err } = await resumed;
    t.regex(err, /Resuming the import of "big"/);
    t.true(Number(/Sent ([\d.]+) MiB/.exec(err)[1]) < 100, err);
    t.deepEqual((await json('volume list')).map(({ size }) => size).sort(), [1, 2048]);

    await must('server export big');
    t.true(statSync(at('big.ova')).size < 140 * MiB);
    t.regex(
      sh(
        'tar -xf big.ova; sha256sum --quiet -c big.mf; qemu-img dd if=big-disk2.vmdk of=start bs=1M count=128; cmp start random; qemu-io -r -c "read -v 2199023255548 4" big-disk2.vmdk',
      ),
      /last/,
    );
  },
);

withGuests('a server with a local disk is exported, and a backup is refused as an image', async (t) => {
  const { sh, write, attempt, must, json } = await newMember(t, 'local');
  await cloud.shoalOk(
    ...'flavor create local --vcpus 1 --ram 128 --disk 1 --spec shoal:root_disk=local'.split(' '),
  );
  write(
    'tiny.img',
    Buffer.alloc(MiB).fill(Buffer.of(0xfa, 0xf4), 0, 2).fill(Buffer.of(0x55, 0xaa), 510, 512),
  );
  await must('image create tiny --file tiny.img');
  await must('server create tiny --image tiny --flavor local --wait');
  await must('server export tiny');
  t.regex(sh('tar -xf tiny.ova; qemu-img compare tiny-disk1.vmdk tiny.img'), /identical/);

  const backup = vma('virtio0: a', { 'drive-virtio0': Buffer.alloc(MiB, 1) });
  for (const [name, bytes] of Object.entries({ plain: backup, packed: zstdCompressSync(backup) }))
    t.regex(
      (await attempt(`image create ${name} --file ${write(name, bytes)}`)).err,
      /Proxmox backup.*shoal server import/,
    );
  t.is((await json('image list')).length, 1);
});
