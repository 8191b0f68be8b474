/**
 * Writes the rows of `saved-bucket.ts` under a new incarnation in a running cluster. The bytes are stored anew, under
 * this cluster's keys and with new upload ids, so the copy shares no reference with an original that still exists.
 */

import { createHash } from 'node:crypto';
import { Readable } from 'node:stream';
import { revivedNotes } from '../../../proto/copy-result.ts';
import { hasCode, ShoalError } from '../../../proto/error.ts';
import type { Uuid } from '../../../proto/ids.ts';
import { type Code, codeName } from '../../../proto/policy.ts';
import type { DataKeys } from '../../base/data-keys.ts';
import { mapLimit } from '../../base/map-limit.ts';
import { drawUuid } from '../../base/uuid.ts';
import { readSavedContent } from '../../chunk/content/saved-content.ts';
import { inlineBytesDefault } from '../../chunk/limits.ts';
import { type Claim, type Content, type ContentStore, contentLength } from '../../chunk/port.ts';
import type { ReadSavedChunk } from '../../flow/restoring.ts';
import { isAnyRecordDiskTight, requireRoom } from '../../membership/storage-room.ts';
import { earliestMs } from '../../runtime/deletion.ts';
import type { Runtime } from '../../runtime/ports.ts';
import type { Context } from '../context.ts';
import { partClaims, uploadClaims } from '../gc/claim.ts';
import { codeFor, diskClassFor } from '../model/policy.ts';
import { packParts, partsOf } from '../multipart/long-parts.ts';
import { joinContents, partContents } from '../multipart/part-contents.ts';
import { isExpired, type ObjectFacts, type ObjectPart, type ObjectRow, type PostRow } from '../object-row.ts';
import { chunkUser, type LifecycleRow, type LockRow, type PartRow, partKey, postKey } from '../records.ts';
import { type ReadObject, renameDynamic, renameStatic } from '../references.ts';
import { restoreBucketRow } from '../restore-bucket.ts';
import type { BucketRow } from '../saved-bucket.ts';
import { openSeals } from '../seal.ts';
import { nameOfVersionKey, versionKey } from '../version/versions.ts';
import { grantText } from './bucket-access.ts';
import { type BucketPlan, type SavedBucket, withoutGrants } from './publish-bucket.ts';

/** Objects that are copied side by side. Each holds a few chunks in memory. */
const objectsAtOnce = 4;

export interface ObjectParts {
  readonly objects: Context;
  readonly content: ContentStore;
}

export interface ObjectSource {
  readonly readChunk: ReadSavedChunk;
  /** Of the cluster that wrote the backup. */
  readonly dataKeys: DataKeys;
  readonly signal: AbortSignal;
  advance(bytes: number): void;
  /** Hears of each object that is left out because its data is damaged. `versionId` names one of its versions. */
  onLost(name: string, versionId: string | undefined): Promise<void>;
}

/** For the manifests of large objects, which have no parts and no customer's key. */
export const savedReader = (
  { chance }: Runtime,
  { readChunk, dataKeys }: Pick<ObjectSource, 'readChunk' | 'dataKeys'>,
): ReadObject => {
  const seals = openSeals(dataKeys, chance, () => false);
  return ({ content, seal }) =>
    readSavedContent(content, readChunk, seal && seals.open(seal, undefined).vault, () => {});
};

export const measureBucket = async (rows: AsyncIterable<BucketRow>): Promise<SavedBucket> => {
  let container: SavedBucket['container'] | undefined;
  const found = { hasS3Name: false, rules: [] as SavedBucket['rules'], count: 0, bytes: 0 };
  for await (const { table, row } of rows) {
    const { bytes, versionId } = row as ObjectRow;
    if (table === 'object-container') container = row as SavedBucket['container'];
    if (table === 'object-bucket') found.hasS3Name = true;
    if (table === 'object-lifecycle') found.rules = (row as LifecycleRow).rules;
    if (table === 'object') found.count++;
    if (table === 'object/version' || (table === 'object' && versionId === undefined)) found.bytes += bytes;
  }
  if (!container) throw new ShoalError('DAMAGED', 'The backup has no record of the bucket');
  return { ...found, container };
};

type Unit = BucketRow & { readonly partRows: readonly PartRow[] };

async function* withParts(rows: AsyncIterable<BucketRow>): AsyncGenerator<Unit, void> {
  const partRows: PartRow[] = [];
  for await (const row of rows)
    if (row.table === 'object-part') partRows.push(row.row as PartRow);
    else yield { ...row, partRows: partRows.splice(0) };
}

/** Table by table, because all versions must be there before their objects come. Read each to its end. */
async function* byTable(rows: AsyncIterable<BucketRow>): AsyncGenerator<AsyncIterable<Unit>, void> {
  const units = withParts(rows);
  let next = await units.next();
  async function* whileOf(table: string): AsyncGenerator<Unit, void> {
    for (; !next.done && next.value.table === table; next = await units.next()) yield next.value;
  }
  while (!next.done) yield whileOf(next.value.table);
}

/** Resolves with notes for the user. Throws DAMAGED if every object is. */
export const copyObjects = async (
  { objects: context, content }: ObjectParts,
  { from, to, container, keepsAccess, rename }: BucketPlan,
  rows: AsyncIterable<BucketRow>,
  { readChunk, dataKeys, signal, advance, onLost }: ObjectSource,
): Promise<string[]> => {
  const { runtime, records, seals } = context;
  const id = to.id as Uuid;
  const oldSeals = openSeals(dataKeys, runtime.chance, () => false);
  const counts = { expired: 0, copied: 0 };
  const granted = new Set<string>();
  let damage: ShoalError | undefined;
  const renamed = (upload: string): Uuid =>
    drawUuid({
      bytes: (length) =>
        createHash('sha256')
          .update(id + upload)
          .digest()
          .subarray(0, length),
    }) as Uuid;
  const movedFacts = <Facts extends ObjectFacts>(facts: Facts): Facts =>
    renameDynamic(keepsAccess ? facts : withoutGrants(facts), rename);
  const availableCode = (code: Code | undefined): Code | undefined =>
    code && content.codes().find((each) => codeName(each) === codeName(code));

  /** `stored` gets what it writes, by user. The claims name no container, because that does not exist yet. */
  const rewrite = async (
    name: string,
    old: ObjectRow,
    partRows: readonly PartRow[],
    stored: Map<string, Content>,
  ): Promise<ObjectRow> => {
    const { heldBy: _, ...row } = movedFacts(old);
    const upload = renamed(old.upload);
    const oldParts = partsOf(old);
    const managed = old.seal?.kind === 'managed' ? old.seal : undefined;
    const newSeal = managed && seals.make({ kind: 'managed', keyName: managed.keyName }, to.project);
    const oldVault = managed && oldSeals.open(managed, undefined).vault;
    const read = (saved: Content): AsyncIterable<Uint8Array> =>
      readSavedContent(saved, readChunk, oldVault, advance);
    // Its `md5` stays, because static links are fixed to that.
    const manifest = old.large && (await renameStatic(read(old.content), rename));
    // As in an upload. Without the customer's key, the bytes can only be kept as they are.
    const leavesRow =
      old.bytes > inlineBytesDefault &&
      old.seal?.kind !== 'customer' &&
      isAnyRecordDiskTight(context.members);
    const write = async (saved: Content, holder: Uuid, claim: Claim): Promise<Content> => {
      const bytesMax = manifest?.length ?? contentLength(saved);
      const written = await content.write(manifest ? Readable.from([manifest]) : read(saved), {
        ...{ user: chunkUser(holder), claim, bytesMax, digests: [], signal, wholeChunks: true },
        inlineBytesMax: saved.kind === 'inline' && !leavesRow ? bytesMax : 0,
        vault: newSeal && seals.open(newSeal, undefined).vault,
        code: availableCode(codeFor(container, old.storageClass)),
        diskClass: diskClassFor(container, old.storageClass),
      });
      stored.set(chunkUser(holder), written.content);
      return written.content;
    };
    const writePart = (number: number, part: { upload: Uuid; content: Content }): Promise<Content> =>
      write(part.content, renamed(part.upload), {
        of: partClaims,
        id: upload,
        name: partKey(number, renamed(part.upload)),
        more: { id, name },
      });

    // The keys of a customer's parts derive from the ids that they came with.
    const sealedParts = old.seal?.kind === 'customer' &&
      oldParts && {
        ...old.seal,
        parts: old.seal.parts ?? oldParts.map(({ upload, bytes }) => ({ upload, bytes })),
      };
    const seal = newSeal ?? sealedParts;
    const isInside = old.link?.project === from.project;
    const link = old.link &&
      isInside && {
        ...old.link,
        project: to.project,
        container: rename(old.link.container),
      };
    const base: ObjectRow = {
      ...row,
      upload,
      ...(seal && { seal }),
      ...(link && { link }),
      ...(manifest && { bytes: manifest.length }),
    };

    if (old.long && oldParts) {
      if (partRows.length !== oldParts.length)
        throw new ShoalError('DAMAGED', `The backup lacks parts of the object ${JSON.stringify(name)}`);
      for (const part of partRows) {
        const copy = { ...part, upload: renamed(part.upload), content: await writePart(part.number, part) };
        await records.parts.put(upload, partKey(part.number, copy.upload), copy);
      }
      return {
        ...base,
        long: packParts(
          upload,
          oldParts.map((part) => ({ ...part, upload: renamed(part.upload) })),
        ),
      };
    }
    if (old.parts && old.content.kind === 'chunks') {
      const [parts, contents] = [[] as ObjectPart[], [] as Content[]];
      for (const [index, saved] of [...partContents(old.content.chunks, old.parts)].entries()) {
        const part = old.parts[index] as ObjectPart;
        const written = joinContents([await writePart(part.number, saved)]);
        contents.push(written);
        parts.push({ ...part, upload: renamed(part.upload), chunks: written.chunks.length });
      }
      return { ...base, parts, content: joinContents(contents) };
    }
    // `read` counts only chunks.
    if (old.content.kind === 'inline') advance(old.bytes);
    if (old.content.kind === 'inline' && !managed && !manifest && !leavesRow) return base;
    const more = old.versionId === undefined ? {} : { versionId: old.versionId };
    return { ...base, content: await write(old.content, upload, { of: uploadClaims, id, name, more }) };
  };

  const put = (table: string, sortKey: string, row: unknown): Promise<void> =>
    restoreBucketRow({ records, retain: async () => {} }, to, { table, partitionKey: id, sortKey, row });

  const copyObject = async ({ table, sortKey, row, partRows }: Unit): Promise<void> => {
    const old = row as ObjectRow;
    const name = table === 'object' ? sortKey : nameOfVersionKey(sortKey);
    const isCurrentVersion = table === 'object' && old.versionId !== undefined;
    const version = isCurrentVersion
      ? await records.versions.get(id, versionKey(name, old.versionId))
      : undefined;
    if (table === 'object' && isExpired(old, earliestMs(runtime.clock))) counts.expired++;
    if (version?.upload === renamed(old.upload)) return put(table, sortKey, version);
    requireRoom(context.members, 'restore the bucket');
    const stored = new Map<string, Content>();
    try {
      const copy = await rewrite(name, old, partRows, stored).catch(async (error: unknown) => {
        for (const [user, written] of stored) await content.release(written, user);
        for (const part of partRows)
          await records.parts.delete(renamed(old.upload), partKey(part.number, renamed(part.upload)));
        throw error;
      });
      await put(table, sortKey, copy);
      for (const user of stored.keys()) await content.keep(user);
      counts.copied++;
    } catch (error) {
      if (!hasCode(error, 'DAMAGED')) throw error;
      damage = error;
      await onLost(name, table === 'object' ? undefined : old.versionId);
      // Reading records the damage, so that one run repairs all of it.
      for (const { content: saved } of [old, ...partRows])
        for (const piece of saved.kind === 'chunks' ? saved.chunks : [])
          await readChunk(piece).catch((thrown) => hasCode(thrown, 'DAMAGED') || Promise.reject(thrown));
    } finally {
      for (const user of stored.keys()) content.end(user);
    }
  };

  const copyRow = async (unit: Unit): Promise<void> => {
    const { table, sortKey, row } = unit;
    for (const grant of (keepsAccess && (row as Partial<ObjectFacts>).grants) || [])
      granted.add(grantText(grant));
    if (table === 'object' || table === 'object/version') return copyObject(unit);
    const name = nameOfVersionKey(sortKey);
    const upload = renamed(sortKey.slice(name.length + 1));
    if (table === 'object-post')
      return put(table, postKey(name, upload), { ...movedFacts(row as PostRow), upload });
    const { isSealed: _, ...lock } = row as LockRow;
    if (table === 'object-lock') return put(table, postKey(name, upload), lock);
  };

  for await (const units of byTable(rows)) await mapLimit(units, objectsAtOnce, copyRow, signal);
  if (damage && counts.copied === 0) throw damage;
  return [
    ...(counts.expired > 0 ? [`Objects whose expiry time has passed (${counts.expired}) stay expired.`] : []),
    ...revivedNotes('some of its objects have ACLs', [...granted]),
  ];
};
