/**
 * What is said of an object after it was stored, by POST and by S3's settings of one object: kept in rows of their own.
 * A post names its upload. If another host replaces or deletes that upload meanwhile, the post counts as made just before.
 */

import { latestMs } from '../../runtime/deletion.ts';
import { type NewFacts, type ObjectFacts, type ObjectRow, withPost } from '../object-row.ts';
import type { Place } from '../place.ts';
import { postKey } from '../records.ts';
import { findNullVersion } from '../version/null-version.ts';
import type { ObjectParts, ObjectTurns } from './object-turn.ts';

/** The version that a change is for. */
export interface Meant {
  /** Absent: the current one. */
  readonly versionId?: string | undefined;
  /** The row on which the caller's permission depends. The change goes to this upload, and to no later one. */
  readonly judged?: ObjectRow | undefined;
}

const factsOf = (row: ObjectRow): ObjectFacts => ({
  contentType: row.contentType,
  kept: row.kept,
  metadata: row.metadata,
  metadataIsText: row.metadataIsText,
  deleteAtSeconds: row.deleteAtSeconds,
  changedAtMs: row.changedAtMs,
  owner: row.owner,
  grants: row.grants,
  grantsAreAll: row.grantsAreAll,
  tags: row.tags ?? {},
});

/** What a copy does not take from its source. */
const ofWriter = { owner: undefined, grants: undefined, grantsAreAll: undefined, metadataIsText: undefined };

export const openObjectPosts = (
  { runtime, records, containers }: Pick<ObjectParts, 'runtime' | 'records' | 'containers'>,
  { run, tell, expireLater }: Pick<ObjectTurns, 'run' | 'tell' | 'expireLater'>,
  /** Throws NOT_FOUND. */
  get: (place: Place, versionId?: string) => Promise<ObjectRow>,
) => {
  const { objects, posts } = records;

  /** An upload without a version's id is the current object, or has become the version `null`, or is gone. */
  const isGone = async ({ id, name }: Place, { upload, versionId }: ObjectRow): Promise<boolean> =>
    versionId === undefined &&
    (await objects.get(id, name))?.upload !== upload &&
    (await findNullVersion(records, id, name))?.row.upload !== upload;

  /** Replaces the facts that `change` returns. Throws NOT_FOUND. */
  const amend = (
    { isUnposted, ...place }: Place,
    { versionId, judged }: Meant,
    change: (old: ObjectRow) => Partial<ObjectFacts> | Promise<Partial<ObjectFacts>>,
  ): Promise<ObjectRow> =>
    run(place, async () => {
      // Before the post, so that whoever begins to read after it has ended looks for it.
      if (isUnposted) await containers.expectPosts(place.project, place.container, place.id);
      const old = judged
        ? withPost(judged, await posts.get(place.id, postKey(place.name, judged.upload)))
        : await get(place, versionId);
      const row = { ...old, ...(await change(old)) };
      const key = postKey(place.name, row.upload);
      if (row.deleteAtSeconds !== old.deleteAtSeconds) await expireLater(place, row);
      await posts.put(place.id, key, { ...factsOf(row), upload: row.upload });
      if (await isGone(place, row)) await posts.delete(place.id, key);
      return row;
    });

  /** A copy onto itself that changes facts alone. The bytes stay where they are, so none can come back. */
  const copyInPlace = async (place: Place, judged: ObjectRow, facts: NewFacts): Promise<ObjectRow> => {
    const row = await amend(place, { judged }, () => ({
      ...ofWriter,
      ...facts,
      changedAtMs: latestMs(runtime.clock),
    }));
    if (place.rules) {
      const held = await objects.getForPut(place.id, place.name);
      if (held.row?.upload === row.upload)
        await tell(place, { name: 'ObjectCreated:Copy', row }, held.stamp());
    }
    return row;
  };

  return { amend, copyInPlace };
};
