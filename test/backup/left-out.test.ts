/** What a backup says that it leaves out. */
import test from 'ava';
import { leftOutRows, noteLeftOut } from '../../agent/backup/records/left-out.ts';
import { selectRows } from '../../agent/backup/records/select-rows.ts';
import { noteText } from '../../agent/backup/restore/empty/report-text.ts';
import { ageNotes } from '../../agent/backup/restore/source/losses.ts';
import { warningsMax } from '../../agent/backup/run/commit-backup.ts';
import { describeResource } from '../../agent/backup/run/units.ts';
import { fakeRuntime } from '../fake/http.ts';
import { fakeTables } from '../fake/tables.ts';
import { signal } from './archive/rig.ts';

test("a backup names users' restore points, open uploads and forks, but nothing inside a sealed project", async (t) => {
  const [fake, opened, keys] = [fakeTables(), new Map(), new Map()];
  const tableOf = (name) => opened.get(name) ?? opened.set(name, fake.registers({ name })).get(name);
  const point = { kind: 'manual', state: 'ready' };
  for (const [name, key, sortKey, row] of [
    ['rewind-timeline', '1', 'server/s1/p', { points: [point] }],
    ['rewind-timeline', '1', 'server/s2/p', { points: [{ ...point, kind: 'backup' }] }],
    ['rewind-timeline', '1', 'server/s3/f', { points: [point] }],
    ['rewind-timeline', '2', 'volume/v1/p', { points: [point, { ...point, lockedUntilMs: 1 }] }],
    ['object-container', 'p', 'open', { id: 'c1' }],
    ['object-container', 'p', 'done', { id: 'c2' }],
    ['object-container', 'f', 'sealed', { id: 'c1' }],
    ['object-multipart', 'c1', 'large', {}],
    ['object-multipart', 'c2', 'large', { isAborted: true }],
  ]) {
    await tableOf(name).change(key, sortKey, () => row);
    keys.set(name, new Set(keys.get(name)).add(key));
  }
  const parts = {
    tables: { declared: (name) => ({ table: tableOf(name) }), partitionKeys: async () => keys },
    seals: async () => [
      { projectId: 'f', purpose: 'fork' },
      { projectId: 'd', purpose: 'drill' },
    ],
    projectName: async () => 'trial',
  };
  const draft = await selectRows(fakeRuntime(), leftOutRows(parts, signal), () => true);
  draft.set('server', 'p', 's1', { name: 'web' });
  noteLeftOut(draft);
  t.deepEqual(draft.notes.map(noteText).sort(), [
    'fork trial (f): No backup has a sealed project.',
    'multipart uploads in p/open: They are not complete, so no backup has them.',
    'restore points of v1: No backup has them, although some are locked.',
    'restore points of web (s1): No backup has them.',
  ]);
  t.deepEqual(draft.tableNames(), ['server']);
});

test('a restore calls an old record missed only if the backup may have missed it', (t) => {
  const items = [
    { kind: 'volume', atMs: 0, volume: { id: 'id-1' } },
    { kind: 'server', atMs: 0, server: { record: { id: 'id-1' } } },
  ];
  for (const item of items) {
    const missed = (id) => describeResource({ kind: item.kind, id, name: 'idle', projectId: 'p' });
    const noteCount = (warnings) => ageNotes({ manifest: { startedAtMs: 60_000, warnings } }, item).length;
    const cutShort = Array(warningsMax).fill(missed('id-2'));
    t.deepEqual([[], [missed('id-2')], [missed('id-1')], cutShort].map(noteCount), [0, 0, 1, 1]);
  }
});
