/** What the table says of a finding's code, and the next steps that several codes share. */

/** critical: health is red. warning: yellow until an operator acts. info: yellow, and ends by itself or was asked for. */
export type Severity = 'critical' | 'warning' | 'info';

export interface FindingKind {
  readonly severity: Severity;
  readonly meaning: string;
  readonly nextStep: string;
  /** A host that newly reports it after its restart in an upgrade goes back to its old release. It also stops a rolling reboot. */
  readonly rollsBack: boolean;
}

const kind =
  (severity: Severity, rollsBack = false) =>
  (meaning: string, nextStep: string): FindingKind => ({ severity, meaning, nextStep, rollsBack });
export const [critical, warning, info] = [kind('critical'), kind('warning'), kind('info')];
/** A warning of what a release or a boot can break. Others, such as a disk that fills up, are no reason to go back. */
export const breakage = kind('warning', true);

export const endsByItself = 'This ends by itself. Change no other host until then.';
/** Takes the place of `endsByItself` while a host is down. */
export const waitsForHosts = 'This may wait for the hosts that are down. See to those first.';
/** Takes its place while hosts wait for each other's metadata. */
export const waitsForQuorum = 'This may wait for a quorum. See to QUORUM_LOST first.';
export const runDoctor = 'Run "shoal doctor" on the host, and read its log with "journalctl -u shoal".';
export const upgradeHost = 'Upgrade the host to the release that the others run.';
