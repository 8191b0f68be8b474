/**
 * One disk exported on this host.
 *
 *     following --> opening --> serving <--> stalled, full
 *                      \___________\______________\______--> lost
 */
import { asShoalError, hasCode, ShoalError } from '../../../proto/error.ts';
import { orAbort } from '../../base/or-abort.ts';
import { within } from '../../runtime/within.ts';
import { logCallMs, stalledAfterMs } from '../limits.ts';
import type { EngineParts } from '../log/engine-parts.ts';
import type { Device } from '../nbd/port.ts';
import type { ExportRequest, ExportStatus } from '../port.ts';
import type { Holder } from '../record.ts';
import { canWaitOut, retry } from '../retry.ts';
import { takeOver } from '../takeover.ts';
import { type DiskWriter, openWriter } from '../writer.ts';
import { openDevice } from './device.ts';
import { keepDrained, readThroughWriter } from './follower.ts';

/** What the host remembers of an export across restarts. */
export interface SavedExport {
  readonly request: ExportRequest;
  readonly exportId: string;
  readonly sizeBytes: number;
  /** A guest may rely on writes that it has not flushed. */
  readonly hasServed: boolean;
}

export interface Export {
  readonly device: Device;
  saved(): SavedExport;
  holder(): Holder;
  /** Stores the request, and starts the takeover unless it follows. */
  update(request: ExportRequest): Promise<void>;
  /** Begins what the saved request asks for. */
  start(): void;
  status(): ExportStatus;
  /** Call it every second, for what time changes. */
  check(): void;
  /** Undefined before the takeover and after the end. */
  writer(): DiskWriter | undefined;
  /** Rejects if the export ends first. */
  ready(): Promise<DiskWriter>;
  /** Aborts when the export is lost or closed. */
  readonly ended: AbortSignal;
  /** Resolves when no takeover is under way any more. */
  close(reason: ShoalError): Promise<void>;
}

export const openExport = (
  parts: EngineParts,
  initial: SavedExport,
  hooks: { save(saved: SavedExport): Promise<void>; changed(status: ExportStatus): void },
): Export => {
  const { runtime, records } = parts;
  const { diskId } = initial.request;
  const life = new AbortController();
  const { signal } = life;
  const opened = Promise.withResolvers<DiskWriter>();
  opened.promise.catch(() => {});
  /** Requests that wait, oldest first. */
  const waits = new Set<{ readonly sinceMs: number }>();
  let saved = initial;
  let writer: DiskWriter | undefined;
  let taking: Promise<void> | undefined;
  let obstacle: ShoalError | undefined;
  let told: ExportStatus['state'] | undefined;

  const holder = (): Holder => ({
    ...saved.request.writer,
    hostId: parts.hosts.self,
    exportId: saved.exportId,
  });
  const state = (): Pick<ExportStatus, 'state' | 'reason'> => {
    if (signal.aborted) return { state: 'lost', reason: asShoalError(signal.reason).message };
    if (!writer && obstacle)
      return { state: obstacle.code === 'DISK_FULL' ? 'full' : 'stalled', reason: obstacle.message };
    if (!writer) return { state: saved.request.follow ? 'following' : 'opening' };
    const full = writer.whyFull();
    if (full) return { state: 'full', reason: `Disk ${diskId} takes no writes: ${full}` };
    const [oldest] = waits;
    if (!oldest || runtime.clock.monotonicMs() - oldest.sinceMs < stalledAfterMs) return { state: 'serving' };
    return {
      state: 'stalled',
      reason: writer.log.problem()?.message ?? `Disk ${diskId} waits for other hosts`,
    };
  };
  const status = (): ExportStatus => ({
    diskId,
    writer: saved.request.writer,
    socketPath: saved.request.socketPath,
    ...state(),
  });
  const tell = (): void => {
    const now = state().state;
    if (now === told) return;
    told = now;
    hooks.changed(status());
  };
  const save = async (change: Partial<SavedExport>): Promise<void> => {
    saved = { ...saved, ...change };
    await hooks.save(saved);
  };

  const shouldRetry = (error: unknown): boolean => {
    obstacle = asShoalError(error);
    tell();
    return canWaitOut(error) || hasCode(error, 'DISK_FULL', 'DAMAGED');
  };
  const take = async (): Promise<void> => {
    const record = await retry(runtime, { signal, shouldRetry }, async () => {
      const taken = await takeOver(parts, diskId, holder(), { isResumed: saved.hasServed, signal });
      signal.throwIfAborted();
      await save({ hasServed: true, sizeBytes: taken.sizeBytes });
      return taken;
    });
    signal.throwIfAborted();
    writer = openWriter(parts, record, life, tell);
    opened.resolve(writer);
    tell();
  };
  const start = (): void => {
    if (!saved.request.follow) taking ??= take().catch((error: unknown) => life.abort(error));
    else void keepDrained(parts, diskId, signal, () => taking === undefined);
    tell();
  };
  signal.addEventListener('abort', () => {
    opened.reject(signal.reason);
    // Sockets close first, so that no client sees its waiting requests fail.
    queueMicrotask(tell);
  });

  const sizeBytes = (): number => Math.max(saved.sizeBytes, writer?.log.latest().sizeBytes ?? 0);
  const lookUpSize = async (): Promise<number> => {
    const found = (await records.get(diskId))?.sizeBytes ?? 0;
    if (found > saved.sizeBytes && !signal.aborted) await save({ sizeBytes: found });
    return sizeBytes();
  };
  const readEarly = (block: number, into: Uint8Array): Promise<void> =>
    retry(runtime, { signal, shouldRetry: () => !writer }, async () => {
      if (taking) await opened.promise;
      if (writer) return writer.read(block, into);
      if (!(await readThroughWriter(parts, saved.request, block, into))) {
        life.abort(new ShoalError('GONE', `Disk ${diskId} has been given to another writer`));
        signal.throwIfAborted();
      }
    });
  const device = openDevice({
    sizeBytes,
    freshSizeBytes: () => within(runtime, logCallMs, lookUpSize().catch(sizeBytes), sizeBytes),
    writer: () => writer,
    ready: () => opened.promise,
    read: (block, into) =>
      writer?.read(block, into) ??
      orAbort(readEarly(block, into), signal).catch(async () => (await opened.promise).read(block, into)),
    async waitFor(work) {
      const wait = { sinceMs: runtime.clock.monotonicMs() };
      waits.add(wait);
      try {
        return await work;
      } finally {
        waits.delete(wait);
        if (told === 'stalled') tell();
      }
    },
  });

  return {
    device,
    holder,
    start,
    status,
    check() {
      // An export that has not started may still be refused, and is then no news.
      if (told === undefined || signal.aborted) return;
      tell();
      writer?.log.tick();
    },
    ended: signal,
    saved: () => saved,
    writer: () => (signal.aborted ? undefined : writer),
    ready: () => opened.promise,
    async update(request) {
      const before = saved.request;
      await save({ request }).catch((error: unknown) => {
        // Or the caller's next attempt would look like a repetition, and start nothing.
        saved = { ...saved, request: before };
        throw error;
      });
      if (!request.follow) start();
    },
    async close(reason) {
      life.abort(reason);
      await taking;
    },
  };
};

export const notServing = (diskId: string): ShoalError =>
  new ShoalError('BUSY', `This host does not serve disk ${diskId} now`);
