/** Health findings. Programs match on the code, which never changes its meaning; the text is for people. */

import { type FindingCode, findingTable, type Severity } from './finding/codes.ts';
import { type FindingReason, reasonTable } from './finding/reasons.ts';

/** What a finding is about. `type` is cluster, layout, host, server, disk or project; the first two have no id. */
export interface Subject {
  readonly type: string;
  readonly id?: string;
  readonly name?: string;
  /** Which of a host's disks. */
  readonly directory?: string;
  /** The host that reports on something other than itself. */
  readonly hostId?: string;
}

export interface Finding {
  /** A key of `findingTable`, or of the table of a newer release. */
  readonly code: string;
  /** Which of several conditions under `code`: a key of `reasonTable`. Older agents send none. */
  readonly reason?: string;
  readonly severity: Severity;
  readonly subject: Subject;
  readonly text: string;
  readonly nextStep: string;
}

const isReason = (kind: string): kind is FindingReason => Object.hasOwn(reasonTable, kind);

export const finding = (
  kind: FindingCode | FindingReason,
  text: string,
  subject: Subject = { type: 'cluster' },
): Finding => {
  if (isReason(kind)) {
    const { code, nextStep } = reasonTable[kind];
    return { ...finding(code, text, subject), reason: kind, nextStep };
  }
  const { severity, nextStep } = findingTable[kind];
  return { code: kind, severity, subject, text, nextStep };
};

/** Health lists advice apart from its findings, and stays green. */
export const isAdvice = ({ code }: Finding): boolean =>
  [
    'BACKUP_NO_TARGET',
    'HOST_NOT_NATIVE',
    'KERNEL_OUTDATED',
    'OVERLAY_FRAGMENTED',
    'QEMU_OUTDATED',
    'STORAGE_LIMITED',
    'ZONE_NEEDED_FOR_QUORUM',
    'ZONE_NEEDED_TO_UNLOCK',
  ].includes(code);

/** False for a code of a newer release: the old one could not have reported it, so the condition may be old. */
export const rollsBack = ({ code }: Finding): boolean =>
  Object.hasOwn(findingTable, code) && findingTable[code as FindingCode].rollsBack;

export const hostSubject = (id: string, name: string): Subject => ({ type: 'host', id, name });

/** What a health check of one host returns. */
export interface CheckResult extends Finding {
  readonly isClusterWide: boolean;
}

/** Health shows it as "Host NAME: text". Its subject is the reporting host, unless another is given. */
export const hostFinding = (
  kind: FindingCode | FindingReason,
  text: string,
  subject: Subject = { type: 'host' },
): CheckResult => ({ ...finding(kind, text, subject), isClusterWide: false });

/** Health shows it once for each code and subject, however many hosts report it, and without a host's name. */
export const clusterFinding = (
  kind: FindingCode | FindingReason,
  text: string,
  subject?: Subject,
): CheckResult => ({
  ...finding(kind, text, subject),
  isClusterWide: true,
});

/** The findings of a health report. An older agent sends only sentences, of which a rolling upgrade must know one. */
export const findingsIn = (health: {
  readonly findings: readonly string[];
  readonly details?: readonly Finding[];
}): readonly Finding[] =>
  health.details ??
  health.findings.map((text) =>
    finding(text.includes('is not upgraded yet') ? 'HOST_NOT_UPGRADED' : 'HOST_PROBLEM', text),
  );
