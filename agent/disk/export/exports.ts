/** This host's exports, with their sockets. The agent saves them, and a new disk process resumes them. */
import { isDeepStrictEqual } from 'node:util';
import { asShoalError, ShoalError } from '../../../proto/error.ts';
import { toHex } from '../../base/bytes.ts';
import { keyedSerial } from '../../base/serial.ts';
import { reportUnexpected } from '../../runtime/unexpected.ts';
import { within } from '../../runtime/within.ts';
import { callWaitMs, logCallMs } from '../limits.ts';
import type { EngineParts } from '../log/engine-parts.ts';
import { recoverLog } from '../log/recover.ts';
import type { Listen, Listener } from '../nbd/port.ts';
import type { DiskExports, ExportRequest, ExportStatus } from '../port.ts';
import { requireReady } from '../record.ts';
import { evict, withHolder } from '../takeover.ts';
import type { DiskWriter } from '../writer.ts';
import { type Export, notServing, openExport, type SavedExport } from './export.ts';
import { watchExports } from './watch.ts';

export interface Exports extends DiskExports {
  writers(): DiskWriter[];
  /** Leaves the claims in place, for the next start. */
  stop(): Promise<void>;
}

interface ExportsWorld {
  readonly saved: readonly SavedExport[];
  readonly listen: Listen;
  save(saved: SavedExport): Promise<void>;
  forget(diskId: string): Promise<void>;
  released(diskId: string): void;
}

export const openExports = async (parts: EngineParts, world: ExportsWorld): Promise<Exports> => {
  const { runtime, records, calls } = parts;
  const { listen, released } = world;
  const exported = new Map<string, Export>();
  const sockets = new Map<Export, Listener>();
  const listeners = new Set<(status: ExportStatus) => void>();
  /** Those that the caller is giving up, whose end is no news. */
  const closing = new WeakSet<Export>();
  const locks = keyedSerial('the export of disk', 64);

  const bind = async (each: Export, { socketPath, owner }: ExportRequest): Promise<void> => {
    const old = sockets.get(each);
    if (await old?.isAt(socketPath, owner)) return;
    old?.close();
    sockets.delete(each);
    const socket = await listen(socketPath, owner, each.device);
    if (each.ended.aborted) socket.close();
    else sockets.set(each, socket);
  };
  const add = (saved: SavedExport): Export => {
    const each: Export = openExport(parts, saved, {
      save: world.save,
      changed(status) {
        if (closing.has(each)) return;
        runtime.log.info('disk export', { disk: status.diskId, state: status.state, reason: status.reason });
        for (const listener of listeners) listener(status);
      },
    });
    each.ended.addEventListener('abort', () => {
      sockets.get(each)?.close();
      sockets.delete(each);
    });
    exported.set(saved.request.diskId, each);
    return each;
  };
  const close = async (each: Export, why: string): Promise<void> => {
    closing.add(each);
    sockets.get(each)?.close();
    const flushed = each.writer()?.flush();
    if (flushed)
      await within(runtime, logCallMs, flushed, () => {}).catch(
        reportUnexpected(runtime, 'flush a disk before it is released', 'GONE'),
      );
    await each.close(new ShoalError('ABORTED', why));
  };
  const forget = async (diskId: string): Promise<void> => {
    await world.forget(diskId);
    exported.delete(diskId);
  };

  const create = async (request: ExportRequest): Promise<Export> => {
    const { diskId, writer } = request;
    const record = requireReady(diskId, await records.get(diskId));
    const exportId = toHex(runtime.chance.bytes(12));
    if (!request.follow) withHolder(diskId, record, { ...writer, hostId: parts.hosts.self, exportId }, false);
    const each = add({ request, exportId, sizeBytes: record.sizeBytes, hasServed: false });
    try {
      await bind(each, request);
      await each.update(request);
    } catch (error) {
      await close(each, 'The export could not be opened');
      exported.delete(diskId);
      throw error;
    }
    if (request.follow) each.start();
    return each;
  };
  const renew = async (each: Export, request: ExportRequest): Promise<Export> => {
    const { diskId, writer } = request;
    const before = each.saved().request;
    const refuse = (why: string | undefined): never => {
      throw new ShoalError('CONFLICT', `Cannot export disk ${diskId} for ${writer.id}: ${why}`);
    };
    if (each.ended.aborted)
      refuse(`its export on this host is lost and must be released. ${each.status().reason}`);
    if (before.writer.id !== writer.id) refuse(`${before.writer.id} is using it`);
    if (!before.follow && writer.epoch < before.writer.epoch)
      refuse(`epoch ${before.writer.epoch} has replaced it`);
    await bind(each, request);
    // A repeated request to follow does not undo the promotion.
    const next = { ...request, follow: Boolean(request.follow && before.follow) };
    if (!before.follow && writer.epoch > before.writer.epoch) {
      if (!each.writer()) throw notServing(diskId);
      await records.change(diskId, (record) =>
        withHolder(diskId, record, { ...each.holder(), ...writer }, true),
      );
    }
    if (!isDeepStrictEqual(next, before)) await each.update(next);
    return each;
  };

  const writerOf = (diskId: string): DiskWriter => {
    const writer = exported.get(diskId)?.writer();
    if (!writer) throw notServing(diskId);
    return writer;
  };
  /** To another host, a writer that has ended is one that is not here. */
  const asWriter = async <T>(diskId: string, work: (writer: DiskWriter) => Promise<T>): Promise<T> =>
    work(writerOf(diskId)).catch((error: unknown) => {
      writerOf(diskId);
      throw error;
    });
  const refuseIfFull = (diskId: string, writer: DiskWriter): void => {
    const full = writer.whyFull();
    if (full) throw new ShoalError('DISK_FULL', `Cannot take a snapshot of disk ${diskId}: ${full}`);
  };
  calls.answer('checkpoint', ({ diskId }) =>
    asWriter(diskId, async (writer) => {
      refuseIfFull(diskId, writer);
      await writer.log.checkpoint(false, () => refuseIfFull(diskId, writer));
      return null;
    }),
  );
  calls.answer('hold', ({ diskId, cut, forMs }) => {
    const writer = writerOf(diskId);
    refuseIfFull(diskId, writer);
    if (cut !== null) writer.holds.begin(cut, forMs);
    return { mark: writer.mark() };
  });
  calls.answer('cut', ({ diskId, cut, mark }) => {
    const writer = writerOf(diskId);
    writer.holds.end(cut);
    if (mark !== null && mark !== writer.mark())
      throw new ShoalError('BUSY', `Cannot take a restore point of disk ${diskId}: its hosts were too slow`);
    writer.log.active().cut(cut);
    writer.log.appended();
    return null;
  });
  calls.answer('resume', ({ diskId, cut }) => {
    exported.get(diskId)?.writer()?.holds.end(cut);
    return null;
  });
  calls.answer('read', ({ diskId, offset, length }) =>
    asWriter(diskId, async () => ({
      bytes: await (exported.get(diskId) as Export).device.read(offset, length),
    })),
  );

  for (const saved of world.saved) {
    const each = add(saved);
    await bind(each, saved.request).catch((error: unknown) => each.close(asShoalError(error)));
    each.start();
  }
  const watches = watchExports(parts, () => exported.values());

  return {
    async export({ diskId, writer: { id, epoch }, socketPath, owner, follow = false }) {
      if (!Number.isSafeInteger(epoch) || epoch < 0)
        throw new ShoalError('BAD_REQUEST', `Cannot export disk ${diskId}: ${epoch} is not an epoch`);
      const request = { diskId, writer: { id, epoch }, socketPath, follow, ...(owner && { owner }) };
      const each = await locks.run(diskId, () => {
        const known = exported.get(diskId);
        return known ? renew(known, request) : create(request);
      });
      if (each.saved().request.follow) return;
      try {
        await within(runtime, callWaitMs, each.ready(), () => {
          throw new ShoalError('BUSY', each.status().reason ?? `Disk ${diskId} is still being opened`);
        });
      } catch (error) {
        // A refusal leaves nothing behind, unless a guest may be connected already.
        const isRefused = each.ended.aborted && !closing.has(each) && !each.saved().hasServed;
        if (isRefused)
          await locks.run(diskId, () => (exported.get(diskId) === each ? forget(diskId) : undefined));
        throw error;
      }
    },
    release: (diskId) =>
      locks.run(diskId, async () => {
        const each = exported.get(diskId);
        if (!each) return;
        await close(each, `Disk ${diskId} is being released`);
        const { exportId, request } = each.saved();
        const record = request.follow
          ? undefined
          : await evict(parts, diskId, (holder) => holder.exportId === exportId);
        await forget(diskId);
        // If this fails, the next writer or the janitor does it.
        if (record && !record.holder)
          await recoverLog(parts, record).catch(reportUnexpected(runtime, 'recover the log of a disk'));
        released(diskId);
      }),
    exports: () => [...exported.values()].map((each) => each.status()),
    writers: () => [...exported.values()].flatMap((each) => each.writer() ?? []),
    onChange(listener) {
      listeners.add(listener);
      return () => void listeners.delete(listener);
    },
    async stop() {
      await Promise.all([...exported.values()].map((each) => close(each, 'The disk process is stopping')));
      await Promise.all(watches.map((watch) => watch.stop()));
    },
  };
};
