/** Storing an object for a caller: access, quotas, what its container does with old versions, then the upload. */

import { ShoalError } from '../../../proto/error.ts';
import { bytes as sizeText } from '../../../proto/size-text.ts';
import { isKeptAs } from '../../chunk/content/kept-as.ts';
import { isAnyRecordDiskTight } from '../../membership/storage-room.ts';
import type { Caller } from '../access/access-list.ts';
import { type Context, openPlace } from '../context.ts';
import { aheadBytesMax, inRowBytesMax, objectBytesMax } from '../limits.ts';
import { codeFor } from '../model/policy.ts';
import type { ObjectPath } from '../name.ts';
import type { NewFacts, ObjectRow } from '../object-row.ts';
import type { CopyOptions, Upload } from '../objects.ts';
import type { Place } from '../place.ts';
import { type AccountRow, accountKey, type ContainerRow } from '../records.ts';
import type { ManagedWish, Opener, Seal, SealWish } from '../seal.ts';
import type { Check } from '../write/object-turn.ts';
import { changedMeanwhile } from '../write/object-versions.ts';
import type { Ahead } from '../write/read-ahead.ts';
import { archiveObject } from './archive.ts';
import { withRoom } from './room.ts';

export interface Store extends Omit<Upload, 'bytesMax' | 'inlineBytesMax' | 'opener' | 'code' | 'ahead'> {
  /** How to encrypt it. Default what its container says. */
  readonly wish?: SealWish | undefined;
  /** Beside the quotas. Default `objectBytesMax`. */
  readonly bytesMax?: number;
}

/** A container that may be written to, and what is there now. */
export interface Target {
  readonly place: Place;
  readonly container: ContainerRow;
  readonly account: AccountRow | undefined;
  /** What a small object is about to replace. */
  readonly ahead?: Ahead | undefined;
}

/** Begins to read what an object of so many announced bytes is about to replace, where it is small. */
export const aheadOf = (
  { objects }: Pick<Context, 'objects'>,
  path: ObjectPath,
  bytes: number | undefined,
): Ahead | undefined => (bytes !== undefined && bytes <= aheadBytesMax ? objects.readAhead(path) : undefined);

/** `bytes`: what is announced of a new object. */
export const openTarget = async (
  context: Context,
  path: ObjectPath,
  caller: Caller,
  bytes?: number,
): Promise<Target> => {
  const ahead = aheadOf(context, path, bytes);
  const [{ place, container }, account] = await Promise.all([
    openPlace(context, 'writeObject', path, caller),
    context.records.accounts.get(path.project, accountKey),
  ]);
  return { place, container, account, ahead };
};

/** Of new content where nobody says more. */
const sealDefault = ({ seals }: Pick<Context, 'seals'>, { bucket }: ContainerRow): ManagedWish | undefined =>
  seals.sealAll || bucket?.isSealed ? { kind: 'managed', keyName: bucket?.sealKey } : undefined;

/** Vaults without a name are one to whoever asks for none; names are those of a project. */
const isSealedBy = (seal: Seal | undefined, { keyName }: ManagedWish, project: string): boolean =>
  seal?.kind === 'managed' && seal.keyName === keyName && (keyName === undefined || seal.project === project);

/** What encrypts new content of the container; undefined: nothing. */
export const openerFor = (
  context: Pick<Context, 'seals'>,
  { place, container }: Target,
  wish: SealWish | undefined = sealDefault(context, container),
): Opener | undefined => {
  if (!wish) return undefined;
  const seal = context.seals.make(wish, place.project);
  return context.seals.open(seal, wish.kind === 'customer' ? wish.key : undefined);
};

/** Not with versions: the current one has two rows, so its bytes would be stored twice. */
const mayUseLargeRow = ({ formats, members }: Context, { versions }: Place, bytes = 0): boolean =>
  bytes <= inRowBytesMax &&
  versions !== 'enabled' &&
  formats.has('rowBodies') &&
  !isAnyRecordDiskTight(members);

/** Throws what `objects.put` throws, and PRECONDITION_FAILED when old versions have nowhere to go. */
export const storeInto = async (context: Context, target: Target, store: Store): Promise<ObjectRow> => {
  const { place, container, ahead } = target;
  return withRoom(context, target, store.bytes, async (room) => {
    if (container.archive) await archiveObject(context, place, container.archive);
    return context.objects.put(place, {
      ...store,
      source: room.pass(store.source),
      ahead,
      inlineBytesMax: mayUseLargeRow(context, place, store.bytes) ? inRowBytesMax : undefined,
      // What a manifest or a link says is no content.
      code: codeFor(container, store.storageClass),
      opener: store.kind?.large || store.kind?.link ? undefined : openerFor(context, target, store.wish),
      bytesMax: Math.min(room.bytesMax, store.bytesMax ?? objectBytesMax),
    });
  });
};

/** `storeInto` for a caller that has only a path. */
export const storeObject = async (
  context: Context,
  path: ObjectPath,
  caller: Caller,
  store: Store,
): Promise<ObjectRow> => storeInto(context, await openTarget(context, path, caller), store);

export interface CopySource {
  readonly place: Place;
  readonly row: ObjectRow;
  /** As the request names it. */
  readonly versionId?: string | undefined;
}

const isItself = ({ place, versionId }: CopySource, to: Place): boolean =>
  versionId === undefined && place.id === to.id && place.name === to.name;

/** A copy onto itself is a conditional write: else it would undo an overwrite or a deletion. Its check throws CONTENDED. */
export const copyCheck = (from: CopySource, to: Place, asked: Check | undefined): Check | undefined => {
  if (!isItself(from, to)) return asked;
  return (current) => {
    asked?.(current);
    if (current?.upload !== from.row.upload) throw changedMeanwhile(to.name);
  };
};

interface CopyWishes extends Omit<CopyOptions, 'judged'> {
  readonly wish?: ManagedWish | undefined;
  /** Gives the copy its checksum, if the bytes are stored anew. */
  sum?(source: AsyncIterable<Uint8Array>): Pick<Store, 'source' | 'checksum'>;
  /** They are stored anew in any case. */
  readonly mustRead?: boolean;
}

/**
 * Shares the source's chunks and what encrypts them; no byte moves, unless it is to be encrypted, or kept otherwise, where
 * it goes.
 */
export const copyInto = async (
  context: Context,
  from: CopySource,
  target: Target,
  factsOf: (source: ObjectRow) => NewFacts,
  { sum = (source) => ({ source }), mustRead, ...options }: CopyWishes = {},
): Promise<{ source: ObjectRow; row: ObjectRow }> => {
  const { place, container } = target;
  const { row } = from;
  // Without the customer's key its bytes cannot be written anew.
  const isBytes = !row.large && !row.link && row.seal?.kind !== 'customer';
  const wish = options.wish ?? sealDefault(context, container);
  const isOtherKey = wish !== undefined && !isSealedBy(row.seal, wish, place.project);
  if (
    isBytes &&
    (mustRead || isOtherKey || !isKeptAs(row.content, codeFor(container, options.storageClass)))
  ) {
    const { signal } = new AbortController();
    const { check, lock, storageClass } = options;
    const stored = await storeInto(context, target, {
      ...sum(context.objects.read(row, {}, { signal })),
      facts: factsOf(row),
      signal,
      storageClass,
      wish:
        wish ?? (row.seal?.kind === 'managed' ? { kind: 'managed', keyName: row.seal.keyName } : undefined),
      how: 'ObjectCreated:Copy',
      ...(check && { check }),
      ...(lock && { kind: { lock } }),
    });
    return { source: row, row: stored };
  }
  const { wish: _met, ...rest } = options;
  // This spares the container the cost of conditional writes.
  const isInPlace =
    isItself(from, place) &&
    place.versions !== 'enabled' &&
    row.versionId === undefined &&
    !row.link &&
    !rest.lock &&
    rest.storageClass === row.storageClass;
  return withRoom(context, target, row.bytes, async (room) => {
    if (row.bytes > objectBytesMax)
      throw new ShoalError('TOO_LARGE', `Cannot copy more than ${sizeText(objectBytesMax)} in one piece`);
    await room.take();
    if (container.archive) await archiveObject(context, place, container.archive);
    if (!isInPlace) return context.objects.copy(from.place, place, factsOf, { ...rest, judged: row });
    rest.check?.(row);
    return { source: row, row: await context.objects.copyInPlace(place, row, factsOf(row)) };
  });
};
