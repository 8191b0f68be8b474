/** Prune after a host has died, and beside a target whose answers are incomplete. */
import test from 'ava';
import { openCatalogs } from '../../../agent/backup/archive/catalog.ts';
import { pruneBatchObjects } from '../../../agent/backup/archive/limits.ts';
import { manifestCodec } from '../../../agent/backup/archive/manifests.ts';
import { manifestName } from '../../../agent/backup/archive/names.ts';
import { prune } from '../../../agent/backup/archive/prune.ts';
import { openSentIndexes } from '../../../agent/backup/archive/sent-index.ts';
import { fixedFormats } from '../../../agent/membership/formats.ts';
import { fakeRuntime } from '../../fake/http.ts';
import { fakeTables } from '../../fake/tables.ts';
import { backupTarget } from '../../sim/backup-target.ts';
import { alone } from './rig.ts';

/** Two empty backups, of which one is to be kept. */
const open = async () => {
  const [view, tables] = [backupTarget({ nowMs: () => 1 }), fakeTables()];
  const parts = {
    runtime: fakeRuntime(),
    store: view(),
    index: openSentIndexes(tables)('t'),
    catalog: openCatalogs(tables, fixedFormats())('t'),
    clusterId: 'c',
    retention: { last: 1, daily: 0, weekly: 0, monthly: 0 },
    damagedIds: [],
    newestId: 'new',
  };
  for (const [startedAtMs, id] of ['old', 'new'].entries())
    await view().put(manifestName('c', id), [
      manifestCodec.encode({ id, startedAtMs, warnings: [], parts: { items: 0, blobs: [] } }),
    ]);
  return {
    ...parts,
    run: (options, ...lie) => prune({ ...parts, store: view(...lie) }, { ...alone, ...options }),
  };
};

test('unused objects and unfinished uploads go in batches, each after a check, and foreign files stay', async (t) => {
  const { store, run } = await open();
  const objects = Array.from({ length: pruneBatchObjects }, (_, at) => `${at}`.padStart(32, 'a'));
  const upload = `${objects[0]}.${crypto.randomUUID()}.tmp`;
  for (const name of [...objects, upload, `x${upload}`, `${upload}x`])
    await store.put(`clusters/c/data/aa/${name}`, [Buffer.of(1)]);
  await store.put('clusters/c/backups/next.tmp', []);
  const events = [];
  const hooks = { mayDelete: () => events.push('check'), onRemoved: (id) => events.push(id) };
  t.like(await run({ ...hooks, keepsData: true }), { removedBackups: 1, removedObjects: 0 });
  t.deepEqual(await run(hooks), { removedBackups: 0, removedObjects: 257, freedBytes: 257, warnings: [] });
  await run(hooks);
  t.deepEqual(events, ['check', 'old', 'check', 'check']);
});

test('an interrupted expiry is finished, or taken back if the backup is to stay', async (t) => {
  const { catalog, run } = await open();
  await t.throwsAsync(run({}, 'unanswered delete'), { code: 'UNREACHABLE' });
  t.like(await catalog.get('old'), { isExpiring: true });
  await catalog.setExpiring('new', true).then(run);
  t.like(await catalog.all(), [{ id: 'new', isExpiring: false }, undefined]);
});

test('a target that hides a backup stops prune, until a lost one is given up', async (t) => {
  const { catalog, run, store } = await open();
  await run({}, 'refused delete');
  t.like(await catalog.get('old'), { isExpiring: false });
  t.regex((await run({}, 'omitted manifest', 'old')).heldBy, /backup old, although it has it/);
  t.regex((await run({}, 'denied manifest', 'new')).heldBy, /is listed, but cannot be fetched/);
  await store.delete({ name: manifestName('c', 'new') });
  t.like(await run({ forgetIds: ['new'] }), { removedBackups: 0, heldBy: undefined });
  t.like(await catalog.all(), [{ id: 'old' }, undefined]);
});
