/** The recipe for two rooms and a third in docs/operate/sizing.md, with real agents, a real guest and the real CLI. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { minuteMs } from '../../proto/units.ts';
import { qemuMissing, run, shoalBin } from '../e2e/cloud.ts';
import { lacking, skipIf } from '../skip.ts';
import { namespacesMissing } from './network.ts';
import { openRig } from './rig.ts';
import { openGuests, servers } from './workloads/guests.ts';

const zones = ['a/rack1', 'a/rack2', 'b/rack1', 'b/rack2', 'c/rack1'];
/** Placed without regard to rooms, every second log would have two copies in its writer's. */
const volumes = ['v1', 'v2', 'v3', 'v4'];
const missing = (await namespacesMissing()) || qemuMissing() || lacking('qemu-utils');

const wordsOn = (host, words) => [shoalBin, ...words, '--data', host.dataDir];
const shoal = (host, ...words) => run(process.execPath, wordsOn(host, words));

/** Resolves with the way to run qemu-io on the volume, which tells whether its commands have succeeded in time. */
const serve = async (cleanup, host, volume) => {
  const socket = join(host.dataDir, '..', '..', `${volume}.${host.index}`);
  const child = spawn(process.execPath, wordsOn(host, ['volume', 'serve', volume, '--socket', socket]));
  cleanup.defer(() => void child.kill('SIGKILL'));
  const [said] = await once(child.stderr, 'data');
  if (!said.includes('Serving')) throw new Error(`${host.name} does not serve ${volume}: ${said}`);
  return async (seconds, ...commands) => {
    const words = ['-f', 'raw', `nbd+unix:///?socket=${socket}`, ...commands.flatMap((each) => ['-c', each])];
    return (await run('timeout', ['--signal=KILL', String(seconds), 'qemu-io', ...words])).status === 0;
  };
};

skipIf(test.serial, missing)('a room is cut off and destroyed, and no flushed write is lost', async (t) => {
  t.timeout(15 * minuteMs);
  await using cleanup = new AsyncDisposableStack();
  const directory = mkdtempSync(join(tmpdir(), 'shoal-room-'));
  cleanup.defer(() => rmSync(directory, { recursive: true, force: true }));
  const rig = await openRig(cleanup, directory, { seed: 1, hosts: zones.length, zones });
  const { api, town, network } = rig;
  const small = town.hosts.at(-1);
  await api.call('PUT', '/compute/v2.1/os-services/disable', { host: small.name, binary: 'nova-compute' });

  const guests = await openGuests(rig);
  const [guest] = guests.all;
  const hostOfGuest = async () => {
    const { server } = await api.call('GET', `${servers}/${guest.id}`);
    return town.hosts.find(({ name }) => name === server['OS-EXT-SRV-ATTR:host']);
  };
  const writer = await hostOfGuest();
  const { inside, outside } = Object.groupBy(town.hosts, ({ index }) =>
    zones[index - 1][0] === zones[writer.index - 1][0] ? 'inside' : 'outside',
  );
  const untilFree = () =>
    api.waitFor('the volumes are available', async () =>
      (await api.call('GET', '/volume/v3/volumes/detail')).volumes.every(
        ({ status }) => status === 'available',
      ),
    );
  for (const name of volumes) await api.create('/volume/v3/volumes', 'volume', { name, size: 1 });
  await untilFree();
  const writers = await Promise.all(volumes.map((volume) => serve(cleanup, writer, volume)));
  for (const io of writers) t.true(await io(300, 'write -P 1 0 64k', 'flush'));
  await town.untilHealthy(3 * minuteMs);
  t.like(await shoal(small, 'health'), { status: 0 });

  for (const { index } of inside)
    for (const other of outside)
      await Promise.all([network.cut(index, other.index), network.cut(other.index, index)]);
  const flushed = await Promise.all(writers.map((io) => io(5, 'write -P 2 1M 64k', 'flush')));
  t.false(flushed.includes(true), 'one room alone has confirmed a flush');
  await Promise.all(inside.map((host) => host.cutPower()));
  guest.read();
  for (const host of inside) {
    rmSync(host.dataDir, { recursive: true });
    town.hosts.splice(town.hosts.indexOf(host), 1);
  }

  await guest.waitFor('boots in another room', () => guest.boots().length > 1);
  await guest.writes();
  t.deepEqual(guest.losses(), []);
  t.not(await hostOfGuest(), small);
  await untilFree();
  const readers = await Promise.all(volumes.map((volume) => serve(cleanup, outside[0], volume)));
  for (const io of readers) t.true(await io(300, 'read -P 1 0 64k'));

  await (await town.grow()).start();
  for (const { name } of inside)
    await api.waitFor(`${name} is removed`, async (note) => {
      const { status, err } = await shoal(small, 'host', 'remove', name);
      note(err);
      return status === 0;
    });
  await town.untilHealthy(3 * minuteMs);
  t.deepEqual(rig.violations, []);
});
