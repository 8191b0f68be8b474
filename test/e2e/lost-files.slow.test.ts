/**
 * Deletes each file in a real host's data and run directories in turn. It must come back, or health must name it.
 * The list is read from the disk, so a new file joins by itself.
 */
import { globSync, linkSync, lstatSync, readlinkSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import ava from 'ava';
import { allPids, argumentsOf, leadsSession } from '../../agent/base/processes.ts';
import { openKernel } from '../../agent/fabric/kernel.ts';
import { findGuard } from '../../agent/hypervisor/guard.ts';
import { MiB, minuteMs, secondMs } from '../../proto/units.ts';
import { recordsIn } from '../chunk/stored.ts';
import { notIsolated } from '../fabric/box.ts';
import { startDevCloud } from '../network/dev-cloud.ts';
import { lacking, skipIf } from '../skip.ts';
import { until } from '../until.ts';

const test = skipIf(ava.serial, notIsolated() || lacking('qemu-system-x86', 'nftables', 'dnsmasq-base'));
const world = { remedies: new Map(), faults: new Set() };
ava.after.always(async () => {
  world.isOver = true;
  await world.watching;
  await world.cloud?.stop();
});

/** What nothing misses. Each must match a file, so that none outlives its reason. */
const unneeded = {
  'agent.log': 'the output of a dev cluster, which a real host sends to the journal',
  'rehearsal.pid': 'a file of `shoal dev`',
  'clouds.yaml': "the operator's own copy of the admin's credentials",
  'disk-cache/': 'fetched again by the next read',
};
/** The data plane's audit, which is the slowest repair, runs once a minute. */
const repairing = { withinMs: 3 * minuteMs, everyMs: secondMs };

const exists = (path) => lstatSync(path, { throwIfNoEntry: false }) !== undefined;
const filesIn = (folder) =>
  globSync(`${folder}/**`)
    .filter(
      (path) =>
        lstatSync(path, { throwIfNoEntry: false })?.isDirectory() === false && !/\.(tmp|new)$/.test(path),
    )
    .sort();
const findings = async () => (await world.cloud.operator('GET', '/health')).health.findings;
const pidsWith = (word) => allPids().filter((pid) => argumentsOf(pid).includes(word));
const guestsOf = (id) => pidsWith(`guest=${id}`).filter(leadsSession);

/** Notes each moment at which a guest is not its first process alone, or is shown as down. */
const watchServers = async () => {
  for (; !world.isOver; await sleep(secondMs))
    for (const { id, pid } of world.servers) {
      const pids = guestsOf(id);
      if (pids.join() !== String(pid))
        world.faults.add(`${id} began as process ${pid}, and is now [${pids}]`);
      const { server } = await world.cloud.nova('GET', `/servers/${id}`).catch(() => ({}));
      // UNKNOWN is the status while the host is sick or its agent is down, and does not say that the server has stopped.
      if (server && !['ACTIVE', 'UNKNOWN'].includes(server.status))
        world.faults.add(`${id} is shown as ${server.status}`);
    }
};

/** A container's chunks come back in another one. */
const returnOf = (path) => {
  const chunks = join(world.host.dataDir, 'chunks');
  if (!path.startsWith(`${chunks}/`)) return () => exists(path);
  const names = () => new Set(recordsIn(chunks, basename(dirname(path))).map(({ name }) => name));
  const before = names();
  return () => before.isSubsetOf(names());
};

/** Resolves with the finding, or with "back". A file that does not come back is put back, through a second link. */
const lose = async (path, spare) => {
  const isBack = returnOf(path);
  linkSync(path, spare);
  rmSync(path);
  try {
    const outcome = async () => (isBack() ? 'back' : (await findings()).find((text) => text.includes(path)));
    return await until(`${path} comes back or is named`, repairing, outcome);
  } finally {
    if (!isBack() && !exists(path)) linkSync(spare, path);
    rmSync(spare);
  }
};

test('a host runs a server on a replicated disk with a volume, and one on a local disk', async (t) => {
  t.timeout(10 * minuteMs);
  const cloud = await startDevCloud(3);
  const [host] = cloud.hosts;
  Object.assign(world, { cloud, host });
  await cloud.shoalOk('health', '--wait');
  // A boot sector that halts.
  const image = Buffer.alloc(MiB);
  image.set([0xf4, 0xeb, 0xfd]);
  image.set([0x55, 0xaa], 510);
  writeFileSync(join(cloud.directory, 'image.raw'), image);
  const imageRef = await cloud.addImage(join(cloud.directory, 'image.raw'));
  const network = await cloud.addNetwork({ cidr: '10.9.0.0/24' });
  const volume = JSON.parse(
    await cloud.shoalOk('volume', 'create', 'data', '--size', '1', '--wait', '--output', 'json'),
  );
  world.servers = [];
  for (const name of ['replicated', 'local']) {
    await cloud.nova('POST', '/flavors', { flavor: { id: name, name, ram: 64, vcpus: 1, disk: 1 } });
    // A host without its store is sick, and would hand the server over.
    const extra_specs = { 'shoal:root_disk': name, 'shoal:failover': 'false' };
    await cloud.nova('POST', `/flavors/${name}/os-extra_specs`, { extra_specs });
    const block_device_mapping_v2 = [
      { uuid: volume.id, source_type: 'volume', destination_type: 'volume', boot_index: -1 },
    ];
    const devices = name === 'local' ? { config_drive: true } : { block_device_mapping_v2 };
    const { id } = await cloud.addServer(host, network, { name, flavorRef: name, imageRef, ...devices });
    world.servers.push({ id, pid: guestsOf(id)[0] });
  }
  await cloud.shoalOk('health', '--wait');
  // The host looks for its files every ten seconds, and misses only those that it has seen.
  await sleep(12 * secondMs);
  t.deepEqual(await findings(), []);
  world.watching = watchServers();
});

test('each file comes back or is named, and the servers run on', async (t) => {
  t.timeout(30 * minuteMs);
  const { dataDir } = world.host;
  const guardFolder = readlinkSync(`/proc/${findGuard(join(dataDir, 'machines'))}/cwd`);
  const networkFolder = openKernel(dataDir).folderOf('');
  const all = filesIn(dataDir);
  const isUnneeded = (path, start) => relative(dataDir, path).startsWith(start);
  for (const start of Object.keys(unneeded))
    t.true(
      all.some((path) => isUnneeded(path, start)),
      start,
    );
  const data = all.filter((path) => !Object.keys(unneeded).some((start) => isUnneeded(path, start)));
  // A sick host freezes its servers, so the store comes last.
  const rows = data.filter((path) => path.startsWith(join(dataDir, 'rows/')));
  const lanes = [
    data.filter((path) => !rows.includes(path)),
    filesIn(guardFolder),
    ...globSync(`${networkFolder}/*`).map(filesIn),
  ];
  t.true(lanes.every((paths) => paths.length > 0));

  const failures = [];
  const walk = async (paths, lane) => {
    // On the same file system, and outside what the host looks at.
    const spare = paths[0].startsWith(dataDir) ? `${dataDir}.spare` : `${guardFolder}.spare${lane}`;
    for (const path of paths) {
      // A log copy moves to a new file at each checkpoint, and a disk process that restarts creates its files one by one.
      if (path.includes('/disk-logs/') && !exists(path)) continue;
      await until(`${path} is there`, repairing, () => exists(path));
      await lose(path, spare).then(
        (outcome) => world.remedies.set(path, outcome),
        ({ message }) => failures.push(message),
      );
    }
  };
  // Different folders of the run directory have nothing in common, and wait for the same audit.
  await Promise.all(lanes.map(walk));
  await walk(rows);
  t.log(
    [...world.remedies].map(([path, outcome]) => `${path}: ${outcome.replace(/.*is gone/, '')}`).join('\n'),
  );
  t.deepEqual(failures, []);
  await until('health is green', async (saw) => (await findings()).map(saw).length === 0);
  t.deepEqual([...world.faults], []);
  for (const config of globSync(`${networkFolder}/*/dnsmasq.conf`))
    t.is(pidsWith(`--conf-file=${config}`).length, 1);
});

test('a restart of the agent brings back the files for which health advises it', async (t) => {
  t.timeout(10 * minuteMs);
  const { cloud, host, remedies } = world;
  const paths = [...remedies].flatMap(([path, outcome]) =>
    outcome.includes('which creates it again') && outcome.includes('Restart') ? path : [],
  );
  t.true(paths.length > 0);
  // No agent remembers these processes now.
  const pidFiles = world.servers.map(({ id }) => join(host.dataDir, 'machines', id, 'pid'));
  for (const path of paths) rmSync(path, { force: true });
  await cloud.shoalOk('dev', 'kill', host.name);
  for (const path of pidFiles) rmSync(path);
  await cloud.shoalOk('dev', 'start', host.name);
  const missing = () =>
    [...paths, ...pidFiles].filter((path) => globSync(path.replace(/\d{6}(?=(\.log)?$)/, '*')).length === 0);
  await until('they are back', repairing, (saw) => saw(missing()) || missing().length === 0);
  await until('health is green', async (saw) => (await findings()).map(saw).length === 0);
  t.deepEqual([...world.faults], []);
});
