/** QEMU's NBD client on real hosts that are killed, stopped and drained while it writes. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { GiB, MiB } from '../../proto/units.ts';
import { lacking, skipIf } from '../skip.ts';
import { canMount, diskOf } from '../small-disk.ts';
import { until } from '../until.ts';
import { startAgents } from './agents.ts';
import { startWriter, verify } from './qemu-writer.ts';
import { runProgram } from './rig.ts';

const qemuTest = skipIf(test.serial, lacking('qemu-utils'));
const logsOf = (agent) => readdirSync(join(agent.dataDir, 'disk-logs'));

qemuTest(
  'disks: no write is lost when hosts are killed, and no flushed one when the disk moves',
  async (t) => {
    await using cluster = await startAgents(3);
    const [a, b, c] = cluster.agents;
    await b.call('create', { id: 'd', projectId: 'p', sizeBytes: 1024 * GiB });
    const uri = await a.attach('d');
    let writer = startWriter(t, a.socketOf('d'));
    await writer.advances();

    for (const victims of [[a], [b], [b, c], [a, b, c]]) {
      await Promise.all(victims.map((agent) => agent.cutPower()));
      if (victims.length === 1 && victims[0] !== a) await writer.advances();
      if (victims.length === 2) {
        await until('the export stalls', async () => (await a.stateOf('d')) === 'stalled');
        t.regex((await a.call('findings')).join(), /disk d of server is stalled/);
      }
      await Promise.all(victims.map((agent) => agent.start()));
      await writer.advances();
    }
    writer.stop();
    await verify(t, uri, writer.written);

    writer = startWriter(t, a.socketOf('d'), writer.written);
    await writer.advances();
    a.pause();
    const moved = await b.attach('d', 2);
    a.resume();
    await until('the old export is lost', async () => (await a.stateOf('d')) === 'lost');
    writer.stop();
    await verify(t, moved, writer.flushed);
    await a.call('release', 'd');
    await t.throwsAsync(a.attach('d', 1), { code: 'CONFLICT' });

    writer = startWriter(t, b.socketOf('d'), writer.flushed);
    await writer.advances();
    await b.cutPower();
    writer.stop();
    await verify(t, await c.attach('d', 3), writer.flushed);

    await c.call('delete', 'd');
    // A repair also collects the packs that were released while this host was down. They would otherwise stay for an hour.
    await c.call('repair');
    await until('the space is given back', async () => (await c.call('usedBytes')) < 8 * MiB);
  },
);

qemuTest('disks: a log leaves a host that is drained before the layout settles', async (t) => {
  await using cluster = await startAgents(4);
  const [a, ...others] = cluster.agents;
  await a.call('create', { id: 'd', projectId: 'p', sizeBytes: GiB });
  const uri = await a.attach('d');
  const writer = startWriter(t, a.socketOf('d'));
  await writer.advances();
  const drained = others.find((agent) => logsOf(agent).length > 0);
  await a.call('drain', drained.hostId);
  await until('the layout has settled', () => a.call('isSettled', 3));
  await until('its copy is dropped', () => logsOf(drained).length === 0);
  await drained.cutPower();
  await writer.advances();
  t.true(others.every((agent) => agent === drained || logsOf(agent).length > 0));
  writer.stop();
  await verify(t, uri, writer.written);
});

skipIf(test.serial, lacking('qemu-utils') || (!canMount && 'it cannot mount'))(
  'disks: a full host refuses writes with ENOSPC, says so, and resumes when a disk is deleted',
  async (t) => {
    // Chunks leave 1 GiB free, but can overshoot that, because free space is measured only once a second.
    // So deleting `other` must free the overshoot, and 32 MiB each for the stuck log segment and its packs.
    await using disk = await diskOf(1024 + 256);
    await using cluster = await startAgents(1, disk.path);
    const [a] = cluster.agents;
    const io = (uri, command) =>
      runProgram('qemu-io', '-f', 'raw', '-c', command, uri).catch(({ stdout }) => stdout);
    for (const id of ['other', 'd']) await a.call('create', { id, projectId: 'p', sizeBytes: GiB });
    t.is(await io(await a.attach('other'), 'write -q -P 1 0 112M'), '');
    await a.call('release', 'other');
    const uri = await a.attach('d');
    let written = 0;
    while (!/No space left/.test(await io(uri, `write -q -P 2 ${written}M 4M`))) {
      written += 4;
      if (written % 32 === 0)
        await a.call('snapshot', { diskId: 'd', snapshotId: `s${written}` }).catch(() => {});
    }
    t.is(await a.stateOf('d'), 'full');
    t.regex((await a.call('findings')).join(), /disk d of server is paused.*no room/);
    await a.call('delete', 'other');
    await until('it serves again', async () => (await a.stateOf('d')) === 'serving');
    t.is(await io(uri, `write -q -P 2 ${written}M 4M`), '');
    t.is(await io(uri, `read -q -P 2 0 ${written + 4}M`), '');
  },
);
