/** Advice about updates that are installed on this host but not in use: a kernel, and QEMU. */

import { type CheckResult, clusterFinding, hostSubject } from '../../proto/finding.ts';
import type { HostServer } from '../../proto/rest/cluster/host.ts';
import { minuteMs } from '../../proto/units.ts';
import type { Formats } from '../membership/formats.ts';
import type { Members } from '../membership/port.ts';
import type { Runtime } from '../runtime/ports.ts';
import { startReconciler } from '../runtime/reconciler.ts';
import { reportUnexpected } from '../runtime/unexpected.ts';
import type { UnusedUpdates } from './unused-updates.ts';
import { plural, shortList } from './wording.ts';

const periodMs = minuteMs;

interface OldVersionParts {
  readonly runtime: Runtime;
  findUpdates(): Promise<UnusedUpdates>;
  readonly members: Pick<Members, 'self' | 'get'>;
  readonly formats: Pick<Formats, 'has'>;
  ownServers(): Promise<readonly HostServer[]>;
}

export const watchOldVersions = (
  parts: OldVersionParts,
): { findings(): CheckResult[]; stop(): Promise<void> } => {
  const { runtime, members } = parts;
  let findings: CheckResult[] = [];

  const reconcile = async (): Promise<void> => {
    const name = members.get(members.self)?.name ?? members.self;
    const subject = hostSubject(members.self, name);
    const { runningKernel, newerKernel: kernel, machinesOnOldQemu: ids } = await parts.findUpdates();
    const servers =
      ids.length > 0
        ? ((await parts.ownServers().catch(reportUnexpected(runtime, 'list the servers of this host'))) ?? [])
        : [];
    const names = ids.map((id) => JSON.stringify(servers.find((server) => server.id === id)?.name ?? id));
    findings = [
      kernel !== undefined &&
        clusterFinding(
          'KERNEL_OUTDATED',
          `Host ${name} runs kernel ${runningKernel}, and ${kernel} is installed`,
          subject,
        ),
      ids.length > 0 &&
        clusterFinding(
          'QEMU_OUTDATED',
          `Host ${name} has ${plural(ids.length, 'server')} on a QEMU that has been replaced: ${shortList(names)}`,
          subject,
        ),
    ].filter((found) => found !== false);
  };

  const { stop } = startReconciler({ runtime, reconcile }, { name: 'old versions', periodMs });
  return { findings: () => (parts.formats.has('oldVersionAdvice') ? findings : []), stop };
};
