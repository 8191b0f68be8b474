/** Boots the small guest from every disk format. `open-disk.test.ts` compares the bytes of every packaging. */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { qemuMissing, startCloud, type TestCloud } from '../e2e/cloud.ts';
import { guestImage } from '../guest/guest.ts';
import { lacking, skipIf } from '../skip.ts';
import { forms, shell } from './forms.ts';

const missing = qemuMissing() ?? lacking('libarchive-tools', 'bzip2', 'genisoimage', 'xz-utils', 'zstd');
const withQemu = skipIf(test.serial, missing);
let cloud: TestCloud;
let call: (method: string, path: string, json?: object) => ReturnType<Response['json']>;

test.before(async () => {
  if (missing) return;
  cloud = await startCloud(1);
  await shell(cloud.directory, `qemu-img convert -O raw '${await guestImage()}' disk.raw`);
  const { token, storageUrl } = await cloud.token('shoal');
  const headers = { 'x-auth-token': token, 'content-type': 'application/json' };
  call = async (method, path, json) =>
    (
      await fetch(new URL(`/compute/v2.1${path}`, storageUrl), {
        method,
        headers,
        body: JSON.stringify(json),
      })
    )
      .json()
      .catch(() => ({}));
});
test.after.always(() => cloud?.stop());

const create = async ([format, command, container = 'bare'], ...properties: string[]): Promise<string> => {
  await shell(cloud.directory, `rm -f out && ${command}`);
  const options = [
    ...['--disk-format', format, '--container-format', container, '--file', join(cloud.directory, 'out')],
    ...properties.flatMap((property) => ['--property', property]),
  ];
  return JSON.parse(await cloud.shoalOk('image', 'create', format, ...options, '--output', 'json')).id;
};

/** `ready`, or the server's fault. */
const boot = async (t, form, ...properties: string[]) => {
  const imageRef = await create(form, ...properties);
  const { server } = await call('POST', '/servers', {
    server: { name: 'guest', imageRef, flavorRef: '1' },
  });
  const path = `/servers/${server.id}`;
  t.teardown(() => call('DELETE', path));
  for (;;) {
    const { fault } = (await call('GET', path)).server;
    if (fault) return fault.message;
    const { output = '' } = await call('POST', `${path}/action`, { 'os-getConsoleOutput': {} });
    if (output.includes('shoal-guest: ready')) return 'ready';
    await sleep(500);
  }
};

withQemu('the guest boots from a kernel, a ramdisk and a bare file system', async (t) => {
  await shell(cloud.directory, 'dd if=disk.raw of=root.img bs=1M skip=1 conv=sparse');
  const kernel = await create(['aki', "debugfs -R 'dump /boot/vmlinuz out' root.img", 'aki']);
  const ramdisk = await create(['ari', "debugfs -R 'dump /boot/initrd.gz out' root.img", 'ari']);
  t.is(
    await boot(t, ['ami', 'cp root.img out', 'ami'], `kernel_id=${kernel}`, `ramdisk_id=${ramdisk}`),
    'ready',
  );
});

withQemu('a boot loader starts from a compressed ISO', async (t) => {
  const commands = [
    `printf 'serial\\nterminal_output serial\\necho shoal-guest: ready\\n' > cd.cfg`,
    'mkdir cd',
    'grub-mkimage -O i386-pc-eltorito -c cd.cfg -p / -o cd/boot.img biosdisk iso9660 serial terminal echo',
    'genisoimage -quiet -b boot.img -no-emul-boot -boot-load-size 4 -boot-info-table cd | gzip > out',
  ];
  t.is(await boot(t, ['iso', commands.join(' && ')]), 'ready');
});

withQemu('a server on a qcow2 that is declared as raw fails and says why', async (t) => {
  t.regex(await boot(t, ['raw', forms.qcow2[1]]), /declared as raw, but the data is qcow2/);
});

for (const name of ['raw', 'qcow2.xz', 'vmdk', 'ova', 'dynamic vhd', 'fixed vhd', 'vhdx', 'vdi'])
  withQemu(`the guest boots from ${name}`, async (t) => t.is(await boot(t, forms[name]), 'ready'));
