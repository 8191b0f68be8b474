/** The commands of docs/operate/failover.md, on four real agents and a real guest. All hosts share one small disk. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmdirSync, rmSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import ava from 'ava';
import { lockHolder } from '../../../agent/compose/data-lock.ts';
import { findMachineProcess } from '../../../agent/hypervisor/machine-process.ts';
import { MiB } from '../../../proto/units.ts';
import { qemuMissing, run, shoalBin } from '../../e2e/cloud.ts';
import { notIsolated } from '../../fabric/box.ts';
import { guestImage } from '../../guest/guest.ts';
import { startDevCloud } from '../../network/dev-cloud.ts';
import { skipIf } from '../../skip.ts';
import { until } from '../../until.ts';

const obstacle = notIsolated() || qemuMissing() || (process.getuid() !== 0 && 'it needs root');
const guide = readFileSync('docs/operate/failover.md', 'utf8');
const world = {};

/** Each step builds on the one before. */
const test = (title, run) =>
  skipIf(ava.serial, obstacle)(title, async (t) => {
    if (world.isBroken) throw new Error('An earlier step failed');
    world.isBroken = true;
    await run(t);
    world.isBroken = false;
  });

ava.after.always(async () => {
  await world.cloud?.stop();
  if (!world.disk) return;
  execFileSync('umount', ['--lazy', world.disk]);
  rmdirSync(world.disk);
});

/** Runs a command that the guide shows, with some of its words replaced. */
const follow = async (command, replacements = {}) => {
  if (!guide.includes(command)) throw new Error(`The guide lacks "${command}"`);
  const [program, ...words] = command.split(' ').flatMap((word) => replacements[word] ?? word);
  const { status, out, err } = await (program === 'shoal'
    ? run(process.execPath, [shoalBin, ...words], world.cloud.env)
    : run(program, words, world.cloud.env));
  if (status !== 0) throw new Error(`${command}: ${out}${err}`);
  return out;
};

const isUp = (host) => !host.isDown;
const show = (path = '') =>
  world.cloud.nova('GET', `/servers/${world.server.id}${path}`, undefined, world.cloud.hosts.find(isUp));
const ssh = (command) => world.cloud.ssh(world.server, command);
const bootId = () => ssh('cat /proc/sys/kernel/random/boot_id');
const machineOn = (host) =>
  findMachineProcess(join(host.dataDir, 'machines', world.server.id), world.server.id);

/** Resolves with its host. */
const reaches = (status) =>
  until(`the server is ${status}`, async () => {
    await sleep(300);
    const { server } = await show();
    if (server.status === 'ERROR') throw new Error(server.fault.message);
    const isThere = server.status === status && !server['OS-EXT-STS:task_state'];
    return isThere && world.cloud.hosts.find(({ name }) => name === server['OS-EXT-SRV-ATTR:host']);
  });

const healthSays = (pattern) =>
  until(`health says ${pattern}`, async () => {
    await sleep(1_000);
    const { status, findings } = await world.cloud.health();
    return pattern.test(`${status}: ${findings.join('\n')}`);
  });

const restartHost = async (host) => {
  await world.cloud.shoalOk('dev', 'start', host.name);
  Object.assign(host, await world.cloud.host(host.name), { isDown: false });
};

test('a local disk is converted, and keeps its files', async (t) => {
  const image = await guestImage();
  world.disk = mkdtempSync(join(tmpdir(), 'shoal-guide-'));
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=6G', 'shoal-guide', world.disk]);
  process.env.TMPDIR = world.disk;
  const cloud = await startDevCloud(4);
  world.cloud = cloud;
  cloud.env.OS_COMPUTE_API_VERSION = /^export OS_COMPUTE_API_VERSION=(.*)/m.exec(guide)[1];
  const network = await cloud.addNetwork({ cidr: '10.1.0.0/24' });
  const [{ id: groupId }] = (await cloud.neutron('GET', '/security-groups?name=default')).security_groups;
  await cloud.create('security_group_rule', { security_group_id: groupId, direction: 'ingress' });
  const { flavor } = await cloud.nova('POST', '/flavors', {
    flavor: { name: 'm1.pet', ram: 128, vcpus: 1, disk: 1 },
  });
  await cloud.nova('POST', `/flavors/${flavor.id}/os-extra_specs`, {
    extra_specs: { 'shoal:root_disk': 'local' },
  });
  const request = { name: 'db1', imageRef: await cloud.addImage(image), flavorRef: flavor.id };
  world.server = await cloud.addServer({}, network, request);
  await ssh('echo kept > note; sync');
  t.like(await show('/shoal-disks'), { disks: [{ storage: 'local' }] });

  await follow('openstack server stop db1');
  await reaches('SHUTOFF');
  await follow('shoal server convert db1');
  await follow('openstack server start db1');
  await reaches('ACTIVE');
  t.like(await show('/shoal-disks'), { disks: [{ storage: 'replicated' }] });
  t.is(await ssh('cat note'), 'kept');
});

test('a live migration that is stuck is aborted, and the next one moves the running guest', async (t) => {
  const [source, boot] = [await reaches('ACTIVE'), await bootId()];
  const others = world.cloud.hosts.filter((host) => host !== source);
  const { token } = await world.cloud.token('shoal');
  const starting = follow('openstack server migrate --live-migration db1');
  const twin = await until('a second machine', async () =>
    (await Promise.all(others.map(machineOn))).find(Boolean),
  );
  process.kill(twin.pid, 'SIGSTOP');
  // The client takes too long to start: the hosts would give up on the migration first.
  const url = `${source.apiUrl}/compute/v2.1/servers/${world.server.id}/migrations`;
  const headers = { 'x-auth-token': token, 'openstack-api-version': 'compute 2.65' };
  const { migrations } = await (await fetch(url, { headers })).json();
  t.is((await fetch(`${url}/${migrations[0].id}`, { method: 'DELETE', headers })).status, 202);
  await starting;
  t.is(await reaches('ACTIVE'), source);
  await until('one machine', async () => !(await Promise.all(others.map(machineOn))).some(Boolean));

  await follow('openstack server migrate --live-migration db1');
  t.not(await reaches('ACTIVE'), source);
  t.is(await bootId(), boot);
  t.regex(await follow('openstack server migration list --server db1'), /cancelled/);
});

test('a cold migration is confirmed', async (t) => {
  const source = await reaches('ACTIVE');
  await follow('openstack server migrate db1');
  await reaches('VERIFY_RESIZE');
  await follow('openstack server migration confirm db1');
  t.not(await reaches('ACTIVE'), source);
  t.is(await ssh('cat note'), 'kept');
});

test('a drain moves the guest away without a reboot', async (t) => {
  const [source, boot] = [await reaches('ACTIVE'), await bootId()];
  await world.cloud.shoalOk('host', 'drain', source.name, '--wait');
  t.not((await show()).server['OS-EXT-SRV-ATTR:host'], source.name);
  t.is(await bootId(), boot);
  await world.cloud.shoalOk('host', 'undrain', source.name);
  await healthSays(/^green/);
});

test('a full cluster pauses the guest, says why, and resumes it when there is room', async (t) => {
  const boot = await bootId();
  // Once the disk is full, any write of the guest's own pauses it, and nobody can log in.
  const writer = 'until [ -e done ]; do date >> dates && sync || exit; sleep 1; done; echo ok > done';
  await ssh(`(${writer}) > /dev/null 2>&1 &`);
  const ballast = join(world.disk, 'ballast');
  // Less than chunks must leave free, and more than logs must.
  const { bavail, bsize } = statfsSync(world.disk);
  execFileSync('fallocate', ['--length', String(bavail * bsize - 950 * MiB), ballast]);
  t.teardown(() => rmSync(ballast, { force: true }));
  await healthSays(new RegExp(`Server ${world.server.id} is paused until there is room`));
  rmSync(ballast);
  await healthSays(/^green/);
  t.is(await ssh('touch done; sleep 3; cat done'), 'ok');
  t.is(await bootId(), boot);
});

test('a host that halts shuts its guest down, and another host starts it', async (t) => {
  const source = await reaches('ACTIVE');
  // Only a clean shutdown writes this.
  await ssh(`sudo sh -c 'sed -i "1i ::shutdown:/bin/touch /clean" /etc/inittab; kill -HUP 1'`);
  source.isDown = true;
  process.kill(source.pid, 'SIGTERM');
  await until('the agent has stopped', () => !lockHolder(source.dataDir));
  await follow('shoal halt --grace 120', { 120: ['120', '--data', source.dataDir] });
  await until('another host', async () => (await reaches('ACTIVE')) !== source);
  t.is(await ssh('ls /clean'), '/clean');
  await restartHost(source);
});

test('a server that opts out stays with its dead host until it is evacuated', async (t) => {
  await follow('openstack server set --property shoal:failover=false db1');
  await healthSays(/^green/);
  const source = await reaches('ACTIVE');
  source.isDown = true;
  await world.cloud.shoalOk('dev', 'kill', source.name, '--power');
  await sleep(40_000);
  t.is(await reaches('UNKNOWN'), source);
  world.cloud.env.OS_CLOUD = world.cloud.hosts.find(isUp).name;
  await follow('shoal server evacuate db1 --wait');
  t.not(await reaches('ACTIVE'), source);
  t.is(await ssh('cat note'), 'kept');
});
