/** Makes each item of a restore once, and lists it with its outcome. An item that is listed is skipped by later attempts. */
import { isRevivedNote } from '../../../../proto/copy-result.ts';
import { ShoalError } from '../../../../proto/error.ts';
import { newUuid } from '../../../../proto/ids.ts';
import type { RestoredItem } from '../../../../proto/rest/cluster/backup-restore.ts';
import type { Outcome, Saved } from '../../../flow/restoring.ts';
import { type Failure, failureOf } from '../source/target-error.ts';
import { planAfter } from './attempt-plan.ts';
import type { HeldJob } from './held-job.ts';
import type { RestoreParts, Work } from './parts.ts';
import { copyKey, type ItemRow, isFork, itemKey, ownCopyKey, type Pending, type Restore } from './records.ts';
import { settle } from './settle.ts';

export interface ItemMaker extends Pick<Work, 'item' | 'build' | 'copyOf' | 'idFor'> {
  /** Keeps an item that was being built if it is complete, and removes it otherwise. */
  endPending(pending: Pending): Promise<void>;
}

type Writable<T> = { -readonly [Field in keyof T]: T[Field] };

const itemOf = (kind: string, { id, name }: Saved, outcome: Outcome): RestoredItem => ({
  kind,
  id,
  name: name ?? '',
  ...outcome,
});

export const openItemMaker = (parts: RestoreParts, restore: Restore, held: HeldJob): ItemMaker => {
  const { runtime } = parts;
  const { items, copies } = parts.records;
  const { id, projectId, backup } = restore;
  const { draft, signal, save } = held;

  let listedAtMs = 0;
  const list = async (made: RestoredItem, failure?: Failure): Promise<RestoredItem> => {
    // No outsider reaches a sealed copy, whatever its records allow.
    const item = restore.sealed
      ? { ...made, notes: made.notes.filter((note) => !isRevivedNote(note)) }
      : made;
    listedAtMs = Math.max(listedAtMs + 1, runtime.clock.wallMs());
    await items.put(id, itemKey(item), { ...item, atMs: listedAtMs, ...(failure && { failure }) });
    draft.failureCount = 0;
    return item;
  };
  const listFailed = (kind: string, saved: Saved, failure: Failure): Promise<RestoredItem> =>
    list(itemOf(kind, saved, { status: 'failed', newId: null, notes: [] }), failure);

  /** An item that was only interrupted is not listed, so it is made again. */
  const endPending = async (pending: Pending): Promise<void> => {
    const [first] = pending.items;
    if (await settle(parts, restore, pending, held.cleanUpSignal))
      for (const item of pending.items.toReversed()) await list(item);
    else if (first && pending.failure) await listFailed(first.kind, first, pending.failure);
    draft.unfinished.delete(pending);
    await save();
  };

  const remember = async (key: string, isKept: boolean): Promise<string> => {
    const fresh = { id: newUuid(), restoreId: id, backupId: backup.id };
    return (
      (await copies.change(projectId, key, (old) => (isKept && old?.restoreId === id ? old : fresh))) ?? fresh
    ).id;
  };

  /** A fork ends with its first item that fails. */
  const checked = (item: Omit<ItemRow, 'atMs'>): Outcome => {
    if (!item.failure || !isFork(restore)) return item;
    const { code, message } = item.failure;
    draft.failure ??= {
      ...item.failure,
      message: `Cannot fork ${item.kind} ${JSON.stringify(item.name || item.id)}: ${message}`,
    };
    throw new ShoalError(code, draft.failure.message);
  };

  const item: Work['item'] = async (kind, saved, make) => {
    signal.throwIfAborted();
    const listed = await items.get(id, itemKey({ kind, id: saved.id }));
    if (listed) return checked(listed);
    try {
      const outcome = await make();
      // What an earlier attempt made in one step, and did not live to list.
      const copy = outcome.status === 'exists' ? await copies.get(projectId, copyKey(saved.id)) : undefined;
      const isOwn = copy?.restoreId === id && copy.id === outcome.newId;
      return await list(itemOf(kind, saved, isOwn ? { ...outcome, status: 'restored' } : outcome));
    } catch (error) {
      if (planAfter(error, held.state()) !== 'skip') throw error;
      runtime.log.warn('Cannot restore a resource', { restore: id, kind, id: saved.id, error });
      return checked({ ...(await listFailed(kind, saved, failureOf(error))), failure: failureOf(error) });
    }
  };

  const build: Work['build'] = async (kind, saved, name, make) => {
    signal.throwIfAborted();
    const key = itemKey({ kind, id: saved.id });
    const listed = await items.get(id, key);
    if (listed) return checked(listed);
    const own: Writable<Pending> = { items: [], made: [], name, failure: null };
    const include = async (kind: string, saved: Saved): Promise<{ id: string; notes: string[] }> => {
      await save();
      const [newId, notes] = [await remember(ownCopyKey(restore, saved.id), false), []];
      own.items = [...own.items, itemOf(kind, saved, { status: 'restored', newId, notes })];
      return { id: newId, notes };
    };
    const making = async (made: Pending['made'][number]): Promise<void> => {
      own.made = [...own.made, made];
      await save();
      signal.throwIfAborted();
    };
    const first = await include(kind, saved);
    draft.unfinished.add(own);
    let thrown: unknown;
    try {
      await make({ ...first, making, include });
    } catch (error) {
      if (planAfter(error, held.state()) === 'retry') throw error;
      if (!signal.aborted)
        runtime.log.warn('Cannot restore a resource', { restore: id, kind, id: saved.id, error });
      thrown = signal.aborted ? signal.reason : error;
    }
    own.failure = failureOf(
      thrown ?? new ShoalError('CONFLICT', `The ${kind} was deleted while it was restored`),
    );
    Object.assign(draft.progress, { step: 'cleaning up', doneBytes: 0, totalBytes: 0 });
    await save();
    await endPending(own);
    if (thrown && (signal.aborted || planAfter(thrown, held.state()) === 'end')) throw thrown;
    return checked((await items.get(id, key)) as ItemRow);
  };

  return {
    item,
    build,
    endPending,
    copyOf: async (savedId) => (await copies.get(projectId, copyKey(savedId)))?.id,
    idFor: (savedId) => remember(copyKey(savedId), true),
  };
};
