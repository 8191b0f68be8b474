import test from 'ava';
import type { ObjectRow } from '../../agent/object/object-row.ts';
import { openRecords, type Records } from '../../agent/object/records.ts';
import { keptVersions } from '../../agent/object/version/kept-versions.ts';
import { versionKey } from '../../agent/object/version/versions.ts';
import { openGuard } from '../../agent/object/write/guard.ts';
import { markerOf } from '../../agent/object/write/object-versions.ts';
import { newUuid } from '../../proto/ids.ts';
import { hourMs } from '../../proto/units.ts';
import { until } from '../until.ts';
import { cluster } from './cluster.ts';

const rowOf = (): ObjectRow => {
  const { isMarker: _, versionId: _id, ...row } = markerOf(newUuid(), Date.now());
  return row;
};
/** A host that dies when it has decided. */
const dying = (records: Records): Records => ({
  ...records,
  objects: { ...records.objects, putAt: () => Promise.reject(new Error('killed')) },
});

test('guard: a deletion that another host carries out leaves its marker, and the version that it hides', async (t) => {
  const { hosts } = await cluster(t);
  const [mine, theirs] = hosts.map(({ tables }) => openRecords(tables));
  if (!mine || !theirs) return t.fail();
  const place = { id: newUuid(), name: 'reef.jpg' };
  const row = rowOf();
  await mine.objects.put(place.id, place.name, row);
  const marker = markerOf(newUuid(), Date.now() + 1);
  const deletion = openGuard(dying(mine)).replace(
    place,
    (reading) => reading,
    async () => undefined,
    async ({ before }) => keptVersions(mine, place.name, [before, marker]),
    async () => ({ marker, keeps: true }),
  );
  await t.throwsAsync(deletion, { message: 'killed' });
  t.truthy(await theirs.objects.get(place.id, place.name), 'it was decided, not done');

  const next = rowOf();
  const done = await openGuard(theirs).replace(
    place,
    (reading) => reading,
    async () => next,
    async () => [],
    async () => undefined,
  );
  t.is(done.before, undefined, 'the deletion came first');
  const { entries } = await mine.versions.range(place.id, { limit: 10 });
  t.deepEqual(
    entries.map(({ row: { upload, isMarker } }) => [upload, isMarker ?? false]),
    [
      [marker.upload, true],
      [row.upload, false],
    ],
  );
  t.truthy(await mine.versions.get(place.id, versionKey(place.name, String(marker.versionId))));
  t.is((await mine.objects.get(place.id, place.name))?.upload, next.upload);
});

test('guard: a decision that nobody carried out for hours is stamped anew by who comes next', async (t) => {
  const { hosts } = await cluster(t);
  const [mine, theirs] = hosts.map(({ tables }) => openRecords(tables));
  if (!mine || !theirs) return t.fail();
  const place = { id: newUuid(), name: 'reef.jpg' };
  for (const host of hosts) host.skewMs = -2 * hourMs;
  const row = rowOf();
  const upload = openGuard(dying(mine)).replace(
    place,
    (reading) => reading,
    async () => row,
    async () => [],
    async () => undefined,
  );
  await t.throwsAsync(upload, { message: 'killed' });
  for (const host of hosts) host.skewMs = 0;
  let putMs = 0;
  const watched: Records = {
    ...theirs,
    objects: {
      ...theirs.objects,
      putAt(...words) {
        putMs ||= words[3].wallMs;
        return theirs.objects.putAt(...words);
      },
    },
  };
  const done = await openGuard(watched).replace(
    place,
    (reading) => reading,
    async () => undefined,
    async () => [],
    async () => undefined,
  );
  t.is(done.before?.upload, row.upload);
  t.true(Math.abs(Date.now() - putMs) < hourMs, 'owners may have collected what is older');
  await until(async () => (await mine.guards.get(place.id, place.name))?.isDone === true);
  t.is(await mine.objects.get(place.id, place.name), undefined);
});

test('guard: an older version that was to change is changed by whoever carries out the decision', async (t) => {
  const { hosts } = await cluster(t);
  const [mine, theirs] = hosts.map(({ tables }) => openRecords(tables));
  if (!mine || !theirs) return t.fail();
  const place = { id: newUuid(), name: 'reef.jpg' };
  const [old, moved, shown] = [markerOf(newUuid(), 1), newUuid(), rowOf()];
  const key = versionKey(place.name, old.versionId);
  await mine.versions.put(place.id, key, old);
  await mine.objects.put(place.id, place.name, shown);
  const move = openGuard(dying(mine)).replace(
    place,
    (reading) => reading,
    async (row) => row,
    async () => [],
    async () => undefined,
    async () => ({ id: old.versionId, row: { ...old, heldBy: moved } }),
  );
  await t.throwsAsync(move, { message: 'killed' });
  t.is((await theirs.versions.get(place.id, key))?.heldBy, undefined, 'it was decided, not done');
  const done = await openGuard(theirs).replace(
    place,
    (reading) => reading,
    async () => rowOf(),
    async () => [],
    async () => undefined,
  );
  t.is(done.before?.upload, shown.upload, 'what is shown stays');
  t.is((await mine.versions.get(place.id, key))?.heldBy, moved);
});
