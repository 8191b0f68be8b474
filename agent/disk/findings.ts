/** What health says about the disks that this host serves. Pure. */
import { hostFinding } from '../../proto/finding.ts';
import { isMisplaced, type LogPlace } from './log/placement.ts';
import type { Hosts } from './parts.ts';
import type { DiskFinding, ExportStatus } from './port.ts';

const disksNamedMax = 5;

export const exportFindings = (exports: readonly ExportStatus[]): DiskFinding[] =>
  exports
    .filter(({ state }) => state === 'stalled' || state === 'full')
    .map(({ diskId, writer, state, reason }) => ({
      ...hostFinding(
        state === 'full' ? 'VOLUME_OUT_OF_SPACE' : 'VOLUME_STALLED',
        `disk ${diskId} of ${writer.id} is ${state === 'full' ? 'paused' : state}. ${reason}`,
      ),
      diskIds: [diskId],
    }));

/** The agent decides this, because a disk process hears a moment later that a host is back. */
export const logFindings = (hosts: Hosts, logs: readonly LogPlace[]): DiskFinding[] => {
  const misplaced = new Set(logs.filter((log) => isMisplaced(hosts, log)).map(({ diskId }) => diskId));
  if (misplaced.size === 0) return [];
  const diskIds = [...misplaced].slice(0, disksNamedMax);
  const others = misplaced.size > diskIds.length ? ` and ${misplaced.size - diskIds.length} more` : '';
  const names = diskIds.map((id) => `disk ${id}`).join(', ');
  return [
    {
      ...hostFinding(
        'LOGS_MOVING',
        `new writes are not yet copied to all the right hosts for ${names}${others}`,
      ),
      diskIds,
    },
  ];
};
