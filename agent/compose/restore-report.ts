/** Ends the restore of a whole cloud: its report gets its result, and goes into a file and the journal. */
import { join } from 'node:path';
import { briefResult } from '../../proto/copy-result.ts';
import { type RestoreReport, restoreReportFile } from '../../proto/restore.ts';
import { reportResult } from '../../proto/restore-result.ts';
import type { Core } from './core.ts';
import { writeJson } from './found-cluster.ts';

export const fileReport = async (
  core: Core,
  draft: RestoreReport,
  accessNotes: readonly string[],
): Promise<Required<RestoreReport>> => {
  const result = reportResult(draft, accessNotes);
  const report = { ...draft, result };
  await writeJson(core, join(core.directory, restoreReportFile), report);
  core.journal.append({
    requestId: null,
    actor: null,
    action: 'backup.restored',
    target: report.clusterId,
    outcome: result.isComplete ? 'done' : 'failed',
    detail: { kind: 'cloud', backup: report.backupId, ...briefResult(result) },
  });
  return report;
};
