/** shoal dev up --from and --follow: the first host is made before any agent is started or stopped. */

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { makeFolderSync } from '../../agent/base/durable-path.ts';
import { requireComplete } from '../../proto/copy-result.ts';
import { ShoalError } from '../../proto/error.ts';
import {
  followedFile,
  type RestoreReport,
  type RestoreRequest,
  restoreReportFile,
} from '../../proto/restore.ts';
import { connectAdminSocket } from '../admin-socket.ts';
import { followAgain } from '../backup/follow-again.ts';
import { restoreEnv } from '../backup/restore-options.ts';
import { hostArguments, runAgentCommand } from './agent-process.ts';
import {
  belongs,
  devClusterIn,
  ensureRehearsal,
  forgetRehearsal,
  hostNamed,
  type Rehearsal,
} from './rehearsal.ts';

const occupied = (rehearsal: Rehearsal): ShoalError =>
  new ShoalError(
    'CONFLICT',
    `Cannot restore into ${rehearsal.directory}: it has a dev cluster. Delete it, or give another --data and --port`,
  );

/** Repeating the command that restored a dev cluster starts it again. */
const requireRestored = (rehearsal: Rehearsal, backup: string | undefined): string => {
  const first = hostNamed(rehearsal, 'shoal-1');
  const file = join(first.dataDir, restoreReportFile);
  if (belongs(first) && existsSync(file)) {
    const { backupId } = JSON.parse(readFileSync(file, 'utf8')) as RestoreReport;
    if (backupId === (backup ?? backupId)) return backupId;
  }
  throw occupied(rehearsal);
};

/** After an error the next attempt may choose other hosts and ports. */
export const restoreRehearsal = async (
  folder: string,
  wanted: Parameters<typeof ensureRehearsal>[1],
  request: RestoreRequest,
  say: (line: string) => void,
): Promise<Rehearsal> => {
  const { backup, follows } = request;
  const before = devClusterIn(folder);
  if (before?.hosts.some(belongs)) {
    if (!follows)
      say(
        `This dev cluster was restored from backup ${requireRestored(before, backup)} before, and keeps its data.`,
      );
    return ensureRehearsal(folder, wanted);
  }
  const rehearsal = ensureRehearsal(folder, wanted);
  const first = hostNamed(rehearsal, 'shoal-1');
  makeFolderSync(first.dataDir);
  say(`${follows ? 'Creating a standby' : 'Restoring the cloud'} on ${first.name} ...`);
  try {
    const printed = await runAgentCommand(['init', ...hostArguments(rehearsal, first)], restoreEnv(request));
    // The last line says how to start the agent.
    say(printed.trimEnd().split('\n').slice(0, -1).join('\n'));
    return rehearsal;
  } catch (error) {
    if (!before) forgetRehearsal(rehearsal);
    throw error;
  }
};

/** Throws if the restore that has made this dev cluster was incomplete. */
export const requireWholeRestore = (rehearsal: Rehearsal): void => {
  const file = join(hostNamed(rehearsal, 'shoal-1').dataDir, restoreReportFile);
  const { backupId, result = { isComplete: true } } = JSON.parse(readFileSync(file, 'utf8')) as RestoreReport;
  requireComplete(
    result,
    `The dev cluster runs, but with only a part of backup ${backupId}. ${file} names what is missing`,
  );
};

/** Once the hosts are up. Repeating the command that created a standby only starts it, also after its promotion. */
export const followOnceUp = async (rehearsal: Rehearsal, request: RestoreRequest): Promise<void> => {
  const { dataDir } = hostNamed(rehearsal, 'shoal-1');
  const operator = await connectAdminSocket(dataDir);
  await followAgain(operator, request).catch(async (error: unknown) => {
    const wasStandby = existsSync(join(dataDir, followedFile));
    if (!wasStandby || (await operator.call('GET /standby/hand-over')).handOver) throw error;
  });
};
