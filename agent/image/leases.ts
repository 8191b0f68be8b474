/**
 * Long work on an image runs under a lease in its row, which the host renews. A host that dies stops renewing, and
 * another may then take over. A host that was only slow finds its lease gone, cannot commit, and deletes what it wrote.
 */
import { ShoalError } from '../../proto/error.ts';
import { newUuid, type Uuid } from '../../proto/ids.ts';
import { openLease } from '../flow/lease.ts';
import type { Runtime } from '../runtime/ports.ts';
import { startReconciler } from '../runtime/reconciler.ts';
import { noImage } from './access.ts';
import { keyOf, leasedBlobs, withoutLease } from './blobs.ts';
import type { Garbage } from './garbage.ts';
import { uploadRenewMs } from './limits.ts';
import type { ImageRow, Lease, LeaseName, UpdateRow } from './records.ts';

export interface LeaseRequest {
  readonly id: Uuid;
  readonly name: LeaseName;
  /** The stores that the work may write to. Default: the cluster's. */
  readonly stores?: readonly string[];
  /** Pure. Throws if the work may not begin. */
  begin(row: ImageRow): ImageRow;
  readonly signal: AbortSignal;
}

export interface Held {
  /** As it was when the lease was taken. */
  readonly row: ImageRow;
  /** The key to write under, in any of the lease's stores. */
  readonly key: string;
  /** Also aborts when the lease is lost. */
  readonly signal: AbortSignal;
  /** Applies a pure change and ends the lease. Throws GONE if the lease was lost. */
  commit(next: (row: ImageRow) => ImageRow): Promise<ImageRow>;
}

const lost = (id: Uuid): ShoalError =>
  new ShoalError(
    'GONE',
    `Image ${id} could not be found after upload. The image may have been deleted during the upload, cleaning up the chunks uploaded.`,
  );

/** `work` ends with a commit. Throws NOT_FOUND, and what `begin` and `work` throw. */
export const openLeases =
  ({ runtime, update, garbage }: Readonly<{ runtime: Runtime; update: UpdateRow; garbage: Garbage }>) =>
  async (request: LeaseRequest, work: (held: Held) => Promise<ImageRow>): Promise<ImageRow> => {
    const { id, name, stores } = request;
    const entry: Lease = { id: newUuid(), renewedAtMs: runtime.clock.wallMs(), ...(stores && { stores }) };
    const change = (next: (row: ImageRow) => ImageRow | undefined) => update(id, (old) => next(old) ?? old);
    const lease = openLease<ImageRow>(change, (row) => row?.[name]?.id, entry.id);
    const row = await change((old) => {
      if (old.status === 'deleted') throw noImage(id);
      return lease.holds(old) ? old : { ...request.begin(old), [name]: entry };
    });
    if (!row) throw noImage(id);

    const commit: Held['commit'] = async (next) => {
      // A change whose answer was lost runs again, and then finds the lease ended.
      const after = await lease.change((old) => ({
        ...next(old),
        [name]: null,
        committed: { ...old.committed, [name]: entry.id },
      }));
      if (after?.committed?.[name] !== entry.id) throw lost(id);
      await garbage.collect(after);
      return after;
    };
    const stop = new AbortController();
    const renew = async (): Promise<void> => {
      const renewed = { ...entry, renewedAtMs: runtime.clock.wallMs() };
      if (!lease.holds(await lease.change((old) => ({ ...old, [name]: renewed })))) stop.abort(lost(id));
    };
    const renewal = startReconciler(
      { runtime, reconcile: renew },
      { name: 'image lease', periodMs: uploadRenewMs, firstAfterMs: uploadRenewMs, backoffPeriodsMax: 1 },
    );
    const signal = AbortSignal.any([request.signal, stop.signal]);
    try {
      return await work({ row, key: keyOf(id, entry.id), signal, commit }).finally(() => {
        stop.abort(new ShoalError('ABORTED', 'The work on the image is over'));
        void renewal.stop();
      });
    } catch (thrown) {
      // After a missed quorum the commit may stand all the same, so only the register's answer frees any bytes.
      try {
        await garbage.collect(await lease.change((old) => withoutLease(old, name)), leasedBlobs(id, entry));
      } catch (error) {
        runtime.log.warn('lease not ended, it will expire', { part: 'image', id, error: String(error) });
      }
      throw thrown;
    }
  };

export type WithLease = ReturnType<typeof openLeases>;
