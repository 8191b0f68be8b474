/** Sends one unit, and then the buckets that it refers to. */
import type { ArchiveWriter, StoredChunk } from '../archive/port.ts';
import type { Target } from '../port.ts';
import type { Hold, Sending } from './chunk-sender.ts';
import { reliableBaseOf } from './commit-backup.ts';
import { knownChunks } from './known-chunks.ts';
import { collectNeeds } from './needs.ts';
import type { Attempt, TaskParts } from './parts.ts';
import { sendDisks, serverItem, snapshotItem, volumeItem } from './send-disks.ts';
import { sendRows } from './send-rows.ts';
import { atTarget } from './target-errors.ts';
import { keyOf, type Unit, type UnitResult } from './units.ts';

/** The claim of the references that an attempt takes. */
export const claimKind = 'backup-run';

/** What the units of one attempt share. */
interface Sender {
  readonly target: Target;
  readonly writer: ArchiveWriter;
  readonly hold: Hold;
  /** The keys of the units that it has begun, since buckets may refer to each other. */
  readonly begun: Set<string>;
}

const sendWith = async (parts: TaskParts, attempt: Attempt, sender: Sender, unit: Unit): Promise<void> => {
  const { targetId, signal } = attempt;
  const { target, writer, hold, begun } = sender;
  const { resource } = unit;
  const key = keyOf(resource);
  begun.add(key);
  const baseId = await reliableBaseOf(parts, attempt, target);
  const last = baseId ? (await parts.units.get({ targetId, runId: baseId }, key))?.result : undefined;
  const lastList = last?.parts.find(({ kind }) => kind === 'chunks');

  async function* lastChunks(): AsyncGenerator<StoredChunk, void> {
    if (lastList?.items)
      yield* (await parts.archives.open(target, signal)).readPart(parts.clusterId, lastList, signal);
  }
  const newSending = (): Sending => ({
    writer,
    signal,
    known: knownChunks(lastChunks()),
    onBatch: attempt.step,
  });
  const needs = collectNeeds(target, resource);
  const send = async (): Promise<UnitResult> => {
    if (resource.kind === 'records') {
      for await (const { id, projectId } of parts.sources.orphanedSnapshots(signal))
        needs.omit(`snapshot ${id} of project ${projectId}, whose volume is gone. Upgrade all hosts`);
      return sendRows(parts, newSending, resource, hold, needs.add);
    }
    const { kind, id, projectId } = resource;
    if (kind === 'bucket') return sendRows(parts, newSending, { kind, projectId, name: id }, hold, needs.add);
    if (kind === 'snapshot') return sendDisks(parts, newSending(), await snapshotItem(parts, id), last);
    const item = await (kind === 'server'
      ? serverItem(parts, attempt, id)
      : volumeItem(parts, attempt, id, unit.capturedWith));
    return sendDisks(parts, newSending(), item, last);
  };
  const result = await send().catch(async (error: unknown) => {
    // The next attempt then finds what this one has sent.
    await writer.flush().catch(() => {});
    throw error;
  });
  await atTarget(writer.flush());
  // Before this unit has its result, so that a later attempt finds them again.
  for (const [otherKey, bucket] of needs.buckets) {
    if (begun.has(otherKey)) continue;
    await parts.units.add(attempt, { resource: bucket, isReferred: true });
    // A unit that was added after the commit must get no result, which the next run would rely on.
    await attempt.requireHeld();
    const other = await parts.units.get(attempt, otherKey);
    if (other && !other.result) await sendWith(parts, attempt, sender, other);
  }
  await parts.units.finish(attempt, key, { ...result, omissions: [...needs.omissions] });
};

export const sendUnit = async (
  parts: TaskParts,
  attempt: Attempt,
  target: Target,
  unit: Unit,
): Promise<void> => {
  // A bucket's rows hold its small objects, which would double.
  const hasSpares = unit.resource.kind !== 'bucket';
  const writer = await atTarget(parts.archives.writer(target, attempt.signal, { hasSpares }));
  attempt.countBytes(() => writer.sentBytes());
  let batches = 0;
  const hold = {
    nextUser: () => `${claimKind}:${attempt.id}:${batches++}`,
    claim: { of: claimKind, id: attempt.job.id, name: attempt.id },
  };
  await sendWith(parts, attempt, { target, writer, hold, begun: new Set() }, unit);
};
