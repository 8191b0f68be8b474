/** Finds the large objects and links of a restored bucket that cannot be read, before the bucket appears. */

import type { Rows } from '../../table/port.ts';
import { walkRows } from '../../table/rows/walk-rows.ts';
import type { Context } from '../context.ts';
import { listingPageRows } from '../limits.ts';
import type { ObjectFacts } from '../object-row.ts';
import { lostContainer, type Reference, referencesOf, renameDynamic } from '../references.ts';
import { nameOfVersionKey } from '../version/versions.ts';
import type { BucketPlan } from './publish-bucket.ts';

/** Yields their names. A dynamic large object among them is changed so that it fails, and does not read short. */
export async function* checkReferences(
  { records, objects }: Context,
  { to }: BucketPlan,
  isBroken: (reference: Reference) => Promise<boolean>,
  signal: AbortSignal,
): AsyncGenerator<string, void> {
  async function* check<Row extends ObjectFacts>(
    table: string,
    rows: Rows<Row>,
  ): AsyncGenerator<string, void> {
    for await (const { sortKey, row } of walkRows(rows, to.id, { limit: listingPageRows })) {
      signal.throwIfAborted();
      for (const reference of await referencesOf(to.project, { table, row }, (own) =>
        objects.read(own, {}, { signal }),
      )) {
        if (reference.project !== to.project || !(await isBroken(reference))) continue;
        if (reference.kind === 'dynamic')
          await rows.put(
            to.id,
            sortKey,
            renameDynamic(row, () => lostContainer),
          );
        // Clients delete the segments of old versions.
        if (table !== 'object/version') yield table === 'object' ? sortKey : nameOfVersionKey(sortKey);
        break;
      }
    }
  }
  yield* check('object/version', records.versions);
  yield* check('object', records.objects);
  yield* check('object-post', records.posts);
}
