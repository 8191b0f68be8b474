/** Three real agents with two interfaces each. The interfaces' byte counters tell which network carried what. */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { GiB, MiB, minuteMs } from '../../proto/units.ts';
import { current, makeHost } from '../agents/host.ts';
import { openUser } from '../chaos/client.ts';
import { namespacesMissing, openNamespaces } from '../chaos/network.ts';
import { skipIf } from '../skip.ts';
import { until } from '../until.ts';
import { checkOutOldRelease, lacksHistory } from '../upgrade/agents.ts';
import { qemuMissing, run } from './cloud.ts';

const oldCommit = '46e5382';
const step = skipIf(test.serial, qemuMissing() || (await namespacesMissing()) || lacksHistory(oldCommit));
const size = 16 * MiB;
const directory = mkdtempSync(join(tmpdir(), 'shoal-storage-'));
const cleanUp = new AsyncDisposableStack();
cleanUp.defer(() => rmSync(directory, { recursive: true }));
test.after.always(() => cleanUp.disposeAsync());

const hosts = [];
const prefixes = new Map();
const bridge = `st${process.pid}`;
let user: ReturnType<typeof openUser>;

const ip = (words) => execFileSync('ip', words.split(' '));
const inside = (host, ...words) => run('env', [...prefixes.get(host), ...words]);
const cableOf = ({ index }) => `${bridge}h${index}`;
const storageOf = ({ index }) => `198.51.100.${index}`;
const slowly = { withinMs: 3 * minuteMs, everyMs: 1_000 };

const call = async (method, path, json, host = hosts[0]) => {
  const headers = { 'content-type': 'application/json', 'openstack-api-version': 'compute 2.25' };
  const { status, body, error } = await user.call(host, method, path, {
    headers,
    body: JSON.stringify(json),
  });
  if (status < 200 || status >= 300) throw new Error(`${method} ${path}: ${status} ${error}${body}`);
  return JSON.parse(body.toString() || '{}');
};
const health = async () => (await call('GET', '/cluster/v1/health')).health;
const green = () =>
  until('green', slowly, async () => {
    const { status, hosts: counts } = await health();
    return (
      status === 'green' && counts.alive === 3 && (await call('GET', '/cluster/v1/layout')).layout.settled
    );
  });
const shown = async ({ name }) => (await call('GET', `/cluster/v1/hosts/${name}`)).host.storageAddress;
const doctor = async (host) => {
  const words = [join(current, 'cli/bin.js'), 'doctor', '--data', host.dataDir, '--output', 'json'];
  const checks = JSON.parse((await inside(host, process.execPath, ...words)).out);
  return checks.filter(({ name }) => name === 'storage').map(({ status, detail }) => `${status}: ${detail}`);
};
const restartWith = async (host, storageAddress) => {
  const file = join(host.dataDir, 'config.json');
  await host.stop();
  writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, 'utf8')), storageAddress }));
  await host.start();
};

/** What the hosts have sent. The test's own uploads are only received. */
const sent = () => {
  const sum = (name) =>
    hosts.reduce((all, { pid }) => {
      const line = new RegExp(`${name}:(.*)`).exec(readFileSync(`/proc/${pid}/net/dev`, 'utf8'))[1];
      return all + Number(line.trim().split(/ +/)[8]);
    }, 0);
  return { first: sum('eth0'), storage: sum('eth1') };
};
/** `expected` counts the copies of `size` that each network must carry. One with none may carry only a small part. */
const carries = async (t, what, expected, work) => {
  const before = sent();
  await work();
  const copies = (network) => (sent()[network] - before[network]) / size;
  await until(
    what,
    () => Object.entries(expected).every(([network, count]) => copies(network) >= count),
    minuteMs,
  ).catch(() => {});
  t.log(
    `${what}: ${(copies('first') * 16).toFixed(1)} MiB on the first network, ${(copies('storage') * 16).toFixed(1)} MiB on the storage network`,
  );
  for (const [network, count] of Object.entries(expected))
    t.true(
      count > 0 ? copies(network) >= count : copies(network) < 0.25,
      `${what}, on the ${network} network`,
    );
};

const objects = [];
const upload = async (host) => {
  const body = randomBytes(size);
  const path = `box/${objects.push(body) - 1}`;
  const answer = await user.object(host, 'PUT', path, { body, timeoutMs: 2 * minuteMs });
  if (answer.status !== 201) throw new Error(`upload: ${answer.status} ${answer.error}${answer.body}`);
};

/** Fills 16 MiB of memory with a pseudo-random sequence, prints "#" and halts. */
const fillingDisk = () => {
  const disk = Buffer.alloc(MiB);
  const enterProtectedMode = 'fa31c08ed80f0116407c0f20c00c010f22c0b808008ec0';
  const fill = '66bf0000200066b900004000fc6766ab6669c00d661900664067e2f1';
  disk.write(`${enterProtectedMode}${fill}baf803b023eef4ebfd`, 'hex');
  disk.write('0f00487c000000000000000000000000ffff00000092cf00', 0x40, 'hex');
  disk.write('55aa', 510, 'hex');
  return disk;
};
const boot = async (rootDisk) => {
  const image = await call('POST', '/image/v2/images', {
    name: rootDisk,
    disk_format: 'raw',
    container_format: 'bare',
  });
  const headers = { 'content-type': 'application/octet-stream' };
  await user.call(hosts[0], 'PUT', `/image/v2/images/${image.id}/file`, { headers, body: fillingDisk() });
  const { flavor } = await call('POST', '/compute/v2.1/flavors', {
    flavor: { name: rootDisk, vcpus: 1, ram: 64, disk: 1 },
  });
  await call('POST', `/compute/v2.1/flavors/${flavor.id}/os-extra_specs`, {
    extra_specs: { 'shoal:root_disk': rootDisk },
  });
  const { id } = (
    await call('POST', '/compute/v2.1/servers', {
      server: { name: rootDisk, imageRef: image.id, flavorRef: flavor.id },
    })
  ).server;
  const path = `/compute/v2.1/servers/${id}`;
  const reaches = (status) =>
    until(status, slowly, async () => {
      const { server } = await call('GET', path);
      if (server.status === 'ERROR') throw new Error(server.fault.message);
      const isThere = server.status === status && !server['OS-EXT-STS:task_state'];
      return isThere && hosts.find(({ name }) => name === server['OS-EXT-SRV-ATTR:host']);
    });
  const folderOn = (host) => join(host.dataDir, 'machines', id);
  const host = await reaches('ACTIVE');
  await until('the guest', slowly, () =>
    readFileSync(join(folderOn(host), 'console.log'), 'latin1').includes('#'),
  );
  /** Writes new random bytes to the root disk, as the guest would. */
  const write = async (format, target, on) => {
    writeFileSync(join(directory, 'random'), randomBytes(size));
    const commands = ['-c', `write -s ${join(directory, 'random')} 1M ${size}`, '-c', 'flush'];
    const { status, out, err } = await run('env', [
      '-C',
      folderOn(on),
      'qemu-io',
      '-f',
      format,
      ...commands,
      target,
    ]);
    if (status !== 0) throw new Error(`qemu-io: ${out}${err}`);
  };
  return { path, host, reaches, folderOn, write, act: (action) => call('POST', `${path}/action`, action) };
};
let guest: Awaited<ReturnType<typeof boot>>;
const writeVolume = async () => {
  const [{ id }] = (await call('GET', `${guest.path}/shoal-disks`)).disks;
  await guest.write('raw', `nbd+unix:///?socket=${id}.sock`, guest.host);
};

step('a host of the last release takes part at its first address, and can be upgraded to two', async (t) => {
  t.timeout(15 * minuteMs);
  const network = cleanUp.adopt(await openNamespaces(), (opened) => opened.close());
  ip(`link add ${bridge} up type bridge`);
  cleanUp.defer(() => void ip(`link del ${bridge}`));
  for (const index of [1, 2, 3]) {
    const place = await network.addHost(index);
    const host = await makeHost({ index, place, directory, capacityBytes: 4 * GiB });
    cleanUp.defer(host.close);
    hosts.push(host);
    prefixes.set(host, place.prefix);
    const space = place.prefix[3];
    ip(`link add ${cableOf(host)} up master ${bridge} type veth peer name eth1 netns ${space}`);
    ip(`-n ${space} address add ${storageOf(host)}/24 dev eth1`);
    ip(`-n ${space} link set eth1 up`);
  }
  const [old, ...others] = hosts;
  const tree = checkOutOldRelease(t, oldCommit);
  await old.enter(tree, 'init');
  user = openUser(join(old.dataDir, 'clouds.yaml'));
  await old.start(tree);
  const { token } = (await call('POST', '/cluster/v1/invites', { expiresInSeconds: 900, uses: 2 })).invite;
  await t.throwsAsync(others[0].enter(current, 'join', token, '--storage-address', '198.51.100.9'), {
    message:
      /\nshoal: Cannot use --storage-address 198.51.100.9: this machine does not have that address.*\n$/,
  });
  for (const host of others) {
    await host.enter(current, 'join', token, '--storage-address', storageOf(host));
    await host.start();
  }
  await until('three replicas', slowly, async () => {
    const { layout } = await call('GET', '/cluster/v1/layout');
    return layout.settled && layout.replicas === 3;
  });
  await user.object(old, 'PUT', 'box');
  await carries(t, 'an object, beside an old host', { first: 1, storage: 1 }, () => upload(others[0]));
  await carries(t, 'an object through the old host', { first: 2, storage: 0 }, () => upload(old));
  await restartWith(old, storageOf(old));
  await green();
  t.deepEqual(await Promise.all(hosts.map(shown)), hosts.map(storageOf));
});

step('objects, rows, volumes and migrations take the storage network', async (t) => {
  t.timeout(15 * minuteMs);
  await carries(t, 'an object', { first: 0, storage: 2 }, () => upload(hosts[1]));
  // Objects this small are stored in their rows.
  const putRows = async (count) => {
    for (let n = 0; n < count; n++)
      await user.object(hosts[1], 'PUT', 'box/small', { body: randomBytes(2_000) });
  };
  await putRows(100);
  const before = sent();
  await putRows(200);
  t.true(sent().storage - before.storage >= 200 * 2_000, 'rows');

  guest = await boot('replicated');
  await carries(t, 'a volume', { first: 0, storage: 2 }, writeVolume);
  const { out } = await inside(guest.host, 'ss', '-tnH', 'state', 'established', 'dport', '9706');
  t.regex(out, /198\.51\.100\.\d:9706/, 'the disk process has links of its own');
  const target = hosts.find((host) => host !== guest.host);
  await carries(t, 'a live migration', { first: 0, storage: 1 }, async () => {
    await guest.act({ 'os-migrateLive': { host: target.name, block_migration: 'auto' } });
    guest.host = await guest.reaches('ACTIVE');
  });
  t.is(guest.host, target);

  const local = await boot('local');
  await local.act({ 'os-stop': null });
  await local.reaches('SHUTOFF');
  await local.write('qcow2', globSync('*.qcow2', { cwd: local.folderOn(local.host) })[0], local.host);
  await carries(t, 'a cold migration', { first: 0, storage: 1 }, async () => {
    await local.act({ migrate: null });
    t.not(await local.reaches('VERIFY_RESIZE'), local.host);
  });
});

step('a host that loses the storage network uses the first, with a finding, until it is back', async (t) => {
  t.timeout(15 * minuteMs);
  const { host } = guest;
  await upload(host);
  // Its link stays up, and its packets vanish.
  ip(`link set ${cableOf(host)} nomaster`);
  await carries(t, 'an object and a volume, as the network fails', { first: 2 }, () =>
    Promise.all([upload(host), writeVolume()]),
  );
  const findings = await until('the findings', slowly, async () => {
    const found = (await health()).details.filter(({ code }) => code === 'STORAGE_NETWORK_PROBLEM');
    return found.length === 2 && found.every(({ subject }) => subject.name === host.name) && found;
  });
  t.log(findings.map(({ text }) => text));
  t.is((await doctor(host)).filter((line) => line.startsWith('fail: Cannot reach host-')).length, 2);
  ip(`link set ${cableOf(host)} master ${bridge}`);
  await green();
  await carries(t, 'an object, after the repair', { first: 0, storage: 2 }, () => upload(host));
  await carries(t, 'a volume, after the repair', { first: 0, storage: 2 }, writeVolume);
});

step('the address can be changed and removed under a running guest', async (t) => {
  t.timeout(15 * minuteMs);
  const other = hosts.findLast((host) => host !== guest.host);
  const processes = other.diskProcessIds();
  await restartWith(other, '198.51.100.102');
  await until('the finding', slowly, async () =>
    (await health()).findings.some((text) =>
      text.includes('198.51.100.102:9703: this machine does not have'),
    ),
  );
  t.is((await doctor(other))[0], 'fail: 198.51.100.102 is not an address of this machine');
  await inside(other, 'sh', '-ec', 'ip address flush eth1; ip address add 198.51.100.102/24 dev eth1');
  await green();
  t.is(await shown(other), '198.51.100.102');
  await carries(t, 'a volume, at the new address', { first: 0, storage: 2 }, writeVolume);
  const listening = async () =>
    (await inside(other, 'ss', '-ltnH', 'src', '198.51.100.0/24')).out.match(/198\S+:970[0-6]/g)?.sort();
  t.deepEqual(await listening(), ['198.51.100.102:9703', '198.51.100.102:9706']);

  await restartWith(other, undefined);
  await green();
  t.is(await shown(other), undefined);
  await carries(t, 'a volume, beside a host without one', { first: 1, storage: 1 }, writeVolume);
  t.is(await listening(), undefined);
  t.deepEqual(other.diskProcessIds(), processes, 'the disk processes never restarted');
  for (const [index, body] of objects.entries())
    t.true(body.equals((await user.object(other, 'GET', `box/${index}`)).body));
});
