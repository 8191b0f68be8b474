/**
 * Keeps racing writers within a quota whose usage is not counted in the same step as the write. A writer queues what it
 * adds in the project's register, and goes on if the usage, the writers ahead of it and its own amounts fit together.
 * It leaves the queue once its write shows in the usage.
 */
import { hasCode, type ShoalError } from '../../proto/error.ts';
import { newUuid } from '../../proto/ids.ts';
import { secondMs } from '../../proto/units.ts';
import type { Runtime } from '../runtime/ports.ts';
import type { RegisterSchema, Tables } from '../table/port.ts';

/** The reservation of a host that died ends after this time. A write that holds one takes a few round trips. */
export const reservationMs = 60 * secondMs;
/** A writer ahead may fail, or be counted twice for a moment. So one that does not fit waits this long for them. */
const waitMsMax = 5 * secondMs;
const pollMs = 50;

export interface Amounts {
  readonly count: number;
  readonly bytes: number;
}

interface Reservation extends Amounts {
  readonly id: string;
  readonly atMs: number;
}

/** Reads the usage. The result gives the error for amounts that do not fit on top of it. */
export type ReadQuota = () => Promise<(added: Amounts) => ShoalError | undefined>;

/** Takes the write's error, if it failed. Never throws. */
export type EndReservation = (failure?: unknown) => Promise<void>;

/** Throws the quota's error, and holds nothing then. */
export type Reserve = (project: string, wanted: Amounts, readQuota: ReadQuota) => Promise<EndReservation>;

const plus = (a: Amounts, b: Amounts): Amounts => ({ count: a.count + b.count, bytes: a.bytes + b.bytes });

export const openReservations = (
  { runtime, tables }: { readonly runtime: Runtime; readonly tables: Tables },
  schema: RegisterSchema,
): Reserve => {
  const { clock, timers, log } = runtime;
  const queues = tables.registers<readonly Reservation[]>(schema);
  const key = 'queue';

  /** Also drops the expired ones. */
  const change = async (project: string, next: (queue: readonly Reservation[]) => readonly Reservation[]) => {
    const sinceMs = clock.wallMs() - reservationMs;
    const queue = await queues.change(project, key, (old = []) => {
      const changed = next(old.filter(({ atMs }) => atMs > sinceMs));
      return changed.length > 0 ? changed : undefined;
    });
    return queue ?? [];
  };

  const waitForRoom = async (project: string, own: Reservation, readQuota: ReadQuota): Promise<void> => {
    const isOwn = ({ id }: Reservation): boolean => id === own.id;
    let queue = await change(project, (old) => (old.some(isOwn) ? old : [...old, own]));
    for (let waitedMs = 0; ; waitedMs += pollMs) {
      const refusalOf = await readQuota();
      const refusal = refusalOf(queue.slice(0, queue.findIndex(isOwn)).reduce(plus, own));
      if (!refusal) return;
      if (refusalOf(own) || waitedMs >= waitMsMax) throw refusal;
      await timers.sleep(pollMs);
      queue = (await queues.get(project, key)) ?? [];
    }
  };

  return async (project, wanted, readQuota) => {
    const own = { ...wanted, id: newUuid(), atMs: clock.wallMs() };
    const end: EndReservation = async (failure) => {
      // The write may still take effect.
      if (hasCode(failure, 'QUORUM_MISSED')) return;
      await change(project, (queue) => queue.filter(({ id }) => id !== own.id)).catch((error: unknown) =>
        log.warn('quota reservation not ended, it will expire', { project, error: String(error) }),
      );
    };
    await waitForRoom(project, own, readQuota).catch(async (thrown: unknown) => {
      await end();
      throw thrown;
    });
    return end;
  };
};
