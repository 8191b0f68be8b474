/** The captures of a run. All have the same point id, so asking for one again gives the same instant. */
import { ShoalError } from '../../../proto/error.ts';
import type { SnapshotRef } from '../../disk/port.ts';
import type { CaptureRef, ServerCapture } from '../../rewind/port.ts';
import type { SavedVolume } from '../../volume/port.ts';
import { captureKeepMs } from './limits.ts';
import type { Attempt, TaskParts } from './parts.ts';
import { states } from './records.ts';
import type { Unit } from './units.ts';

const pointIdOf = (runId: string): string => `backup-${runId}`;

export const captureOf = ({ runId, resource }: Unit): CaptureRef | undefined =>
  resource.kind === 'server' || resource.kind === 'volume'
    ? {
        subject: { kind: resource.kind, id: resource.id, projectId: resource.projectId },
        pointId: pointIdOf(runId),
      }
    : undefined;

/** An attempt that was presumed dead may take a capture after its run has cleaned up. */
const unlessLate = async <Capture extends CaptureRef>(
  { store, captures }: TaskParts,
  { targetId, runId }: Attempt,
  capture: Capture,
): Promise<Capture> => {
  const state = await states.get(store.reader(), targetId);
  if (state?.current?.id === runId && state.current.phase !== 'cleanup') return capture;
  if (state?.base?.id !== runId && state?.failedRunId !== runId) await captures.release(capture);
  throw new ShoalError('ABORTED', `Backup ${runId} has ended`);
};

export const captureServer = async (
  parts: TaskParts,
  attempt: Attempt,
  serverId: string,
): Promise<ServerCapture> => {
  const options = { quiesce: true, keepMs: captureKeepMs, signal: attempt.signal };
  return unlessLate(
    parts,
    attempt,
    await parts.captures.captureServer(serverId, pointIdOf(attempt.runId), options),
  );
};

export interface VolumeState {
  readonly atMs: number;
  readonly isQuiesced: boolean;
  readonly serverId: string | null;
  readonly volume: SavedVolume;
  readonly ref: SnapshotRef;
}

/** From the capture of `serverId`, if that has it. */
export const captureVolume = async (
  parts: TaskParts,
  attempt: Attempt,
  volumeId: string,
  serverId: string | undefined,
): Promise<VolumeState> => {
  if (serverId !== undefined)
    try {
      const { atMs, isQuiesced, server, disks } = await captureServer(parts, attempt, serverId);
      const volume = server.volumes.find(({ id }) => id === volumeId);
      const entry = server.record.disks?.find(
        (disk) => disk.storage === 'volume' && disk.volumeId === volumeId,
      );
      const ref = entry && disks[entry.id];
      if (volume && ref) return { atMs, isQuiesced, serverId, volume, ref };
    } catch (error) {
      if (await parts.sources.hasData({ kind: 'server', id: serverId })) throw error;
    }
  const options = { keepMs: captureKeepMs, signal: attempt.signal };
  const capture = await parts.captures.captureVolume(volumeId, pointIdOf(attempt.runId), options);
  const { atMs, volume, disk } = await unlessLate(parts, attempt, capture);
  return { atMs, isQuiesced: false, serverId: null, volume, ref: disk };
};
