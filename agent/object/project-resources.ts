/** What a project owns in the object store: its containers with all that is in them, and its account. */
import { hasCode } from '../../proto/error.ts';
import { mapLimit } from '../base/map-limit.ts';
import { type ProjectResources, type Purge, projectSetting } from '../flow/project-resources.ts';
import type { LedKeys, Rows } from '../table/port.ts';
import { walkRows } from '../table/rows/walk-rows.ts';
import { wideName } from '../table/storage/keys.ts';
import { quotasOf } from './access/quota.ts';
import { type Context, placeOf } from './context.ts';
import { listingPageRows, purgesInFlightMax } from './limits.ts';
import type { ObjectRow } from './object-row.ts';
import type { Place } from './place.ts';
import { accountKey, accountKind } from './records.ts';
import { removeContainer } from './use-case/remove-container.ts';
import { nameOfVersionKey, shownVersionId } from './version/versions.ts';

const unlessGone = (thrown: unknown): void => {
  if (!hasCode(thrown, 'NOT_FOUND')) throw thrown;
};

/** Retention, also in compliance mode, and legal holds bind a project's users. They end with the project. */
const deleteVersion = async ({ objects }: Context, place: Place, version: ObjectRow): Promise<void> => {
  const id = shownVersionId(version);
  if (place.locking && !version.isMarker)
    await objects.changeLock(place, { versionId: id }, () => ({})).catch(unlessGone);
  await objects.deleteVersion(place, id, { promotes: false });
};

const purgeContainer = async (context: Context, container: string, purge: Purge): Promise<void> => {
  const { containers, records, objects, multiparts } = context;
  const { projectId: project, signal } = purge;
  const row = await containers.find(project, container);
  if (!row) return;
  const empty = (table: Rows<ObjectRow>, remove: (key: string, object: ObjectRow) => Promise<unknown>) =>
    mapLimit(
      walkRows(table, row.id, { limit: listingPageRows }),
      purgesInFlightMax,
      (entry) => remove(entry.sortKey, entry.row).then(purge.progressed, unlessGone),
      signal,
    );
  // Without the bucket's settings, so that no event is queued.
  const at = (object: string): Place => {
    const { rules: _rules, ...place } = placeOf({ project, container, object }, row);
    return place;
  };
  await empty(records.versions, (key, version) => deleteVersion(context, at(nameOfVersionKey(key)), version));
  await empty(records.objects, (name, object) =>
    object.versionId === undefined && row.versions !== undefined
      ? deleteVersion(context, at(name), object)
      : objects.remove(at(name), () => {}),
  );
  // While the container stands, a later pass can find what an interrupted one has left.
  await multiparts.clear(row.id);
  await removeContainer(context, { project, container });
};

export const objectResources = (context: Context, tables: LedKeys): ProjectResources => {
  const { containers, records } = context;
  return {
    kinds: [
      {
        kind: 'container',
        list: (projectId) => Array.fromAsync(containers.walk(projectId), ({ name }) => ({ id: name })),
        remove: (name, purge) => purgeContainer(context, name, purge),
      },
      projectSetting(
        accountKind.noun,
        (projectId) => records.accounts.get(projectId, accountKey),
        (projectId) => records.accounts.change(projectId, accountKey, () => undefined),
      ),
    ],
    // Accounts have no common sum, so a sharer gets no room where its payer's is limited.
    async shareQuota(projectId, payerId) {
      const payer = payerId && (await records.accounts.get(payerId, accountKey));
      if (!payer || Object.keys(quotasOf(payer)).length === 0) return;
      const closed = {
        createdAtMs: context.runtime.clock.wallMs(),
        metadata: { 'quota-bytes': '0' },
        quotas: { 'quota-count': '0' },
      };
      await records.accounts.change(projectId, accountKey, (old) => old ?? closed);
    },
    owners: () => tables.keysLed(wideName('object-container')),
  };
};
