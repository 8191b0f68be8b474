/**
 * Backups, pins, holds and prunes at a target that lies, with wrong times on the backups. Steps run one after the other and
 * draw their faults beforehand, because compression takes real time.
 */
import { knownOf, openCatalogs } from '../../../agent/backup/archive/catalog.ts';
import { archiveIn } from '../../../agent/backup/archive/open-archive.ts';
import { pinBackup } from '../../../agent/backup/archive/pin-backup.ts';
import { type PruneParts, prune } from '../../../agent/backup/archive/prune.ts';
import { openSentIndexes } from '../../../agent/backup/archive/sent-index.ts';
import { openWriter } from '../../../agent/backup/archive/writer.ts';
import { chunkIdOf } from '../../../agent/chunk/chunk-name.ts';
import { gate } from '../../../agent/chunk/pacing/gate.ts';
import { fixedFormats } from '../../../agent/membership/formats.ts';
import { hasCode } from '../../../proto/error.ts';
import { dayMs, hourMs } from '../../../proto/units.ts';
import { fakeTables } from '../../fake/tables.ts';
import { backupTarget, lies } from '../backup-target.ts';
import type { Outcome, Scenario } from '../scenario.ts';
import type { World } from '../world.ts';

export type PruneBug = (parts: PruneParts) => PruneParts;

/** An hour each, so no hold expires before the end. */
const steps = 24;
const clusterId = 'c1';
const { signal } = new AbortController();

const run = async (world: World, plantBug: PruneBug): Promise<Outcome> => {
  const { random } = world;
  const runtime = { clock: { wallMs: world.nowMs, monotonicMs: world.nowMs } };
  const [tables, viewOf] = [fakeTables(), backupTarget(world)];
  const [index, catalog] = [openSentIndexes(tables)('t1'), openCatalogs(tables, fixedFormats())('t1')];
  const archive = archiveIn(runtime, viewOf());
  const retention = { last: 1 + random.int(4), daily: 0, weekly: 0, monthly: 0 };
  const [made, pinned, held] = [[], [], []];

  const backUp = async (id: string): Promise<void> => {
    const writer = openWriter(
      {
        store: viewOf(),
        index,
        clusterId,
        uploads: gate(1),
        pace: async () => {},
        nextLineage: async () => ({
          sequence: await catalog.nextSequence(0),
          role: 'production',
          ancestors: [],
        }),
        committed: (manifest) => catalog.add(knownOf(manifest)),
      },
      signal,
    );
    const part = writer.writePart({ kind: 'chunks' });
    for (const bytes of [id, `shared ${random.int(6)}`].map((text) => Buffer.from(text))) {
      const piece = { id: chunkIdOf(bytes), length: bytes.length };
      await part.add((await writer.findChunk(piece)) ?? (await writer.putChunk(piece, bytes)));
    }
    const startedAtMs = world.nowMs() + random.pick([0, 0, 40, -40]) * dayMs;
    await writer.commit({ id, startedAtMs, warnings: [] }, [await part.end()]);
    made.push(id);
  };
  const pruneAt = (store) =>
    prune(
      plantBug({
        runtime,
        store,
        index,
        clusterId,
        catalog,
        retention,
        damagedIds: [],
        newestId: made.at(-1),
        foundDamage: async () => {},
      }),
      { signal, mayDelete: async () => {} },
    );
  const kept = (): string[] => [...new Set([...made.slice(-retention.last), ...pinned, ...held])];
  const readBack = async (id: string): Promise<void> => {
    const uncached = archiveIn(runtime, viewOf());
    for await (const part of uncached.parts(await uncached.backup(clusterId, id)))
      for await (const chunk of uncached.readPart(clusterId, part)) await uncached.getChunk(clusterId, chunk);
  };

  await world.run(100 * dayMs);
  for (let step = 0; step < steps; step++) {
    await world.run(world.nowMs() + hourMs);
    const id = `b${step}`;
    await backUp(id);
    const read = () => archive.backup(clusterId, id);
    if (random.chance(0.05)) await pinBackup(catalog, read).then(() => pinned.push(id));
    if (random.chance(0.1))
      await archive.hold(await read(), { clusterId: 'c2', id }).then(() => held.push(id));
    const [drawn, victim] = [random.pick(lies), random.pick([...kept(), ...made.slice(-6)])];
    const lie = random.chance(0.7) && world.allows('fault') ? drawn : undefined;
    if (lie) world.fault(lie);
    const pruned = await pruneAt(viewOf(lie, victim)).catch((thrown) =>
      hasCode(thrown, 'UNREACHABLE') ? undefined : Promise.reject(thrown),
    );
    world.tell(
      'prune after',
      id,
      lie ? `with ${lie} (${victim})` : '',
      'removed',
      pruned?.removedBackups ?? 'some',
    );
    for (const each of kept())
      if (
        await readBack(each).catch(
          (thrown) => hasCode(thrown, 'DAMAGED', 'NOT_FOUND') || Promise.reject(thrown),
        )
      )
        return {
          operations: step,
          violation: `backup ${each} is lost after a prune with ${lie ?? 'no lie'}`,
        };
  }

  await world.run(world.nowMs() + 4 * dayMs);
  held.length = 0;
  const { warnings } = await pruneAt(viewOf());
  const left = (await archive.backups()).backups.map(({ id }) => id);
  const isTidy = warnings.length === 0 && left.sort().join() === kept().sort().join();
  return { operations: steps, ...(!isTidy && { violation: `an honest target keeps ${left}. ${warnings}` }) };
};

export const backupsScenario = (plantBug: PruneBug = (parts) => parts): Scenario => ({
  name: 'backups',
  run: (world) => run(world, plantBug),
});
