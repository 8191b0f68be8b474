/**
 * Whose clock is wrong? Nobody knows the time, but most hosts have it: the middle of all clocks as they were told
 * within the last second or two. An agent works around a wrong clock (`membership/clock/`), guests and logs do not.
 */

import { type CheckResult, clusterFinding, type Finding, finding, hostSubject } from '../../proto/finding.ts';
import type { HostId } from '../../proto/ids.ts';
import type { Hold } from '../membership/clock/clock-watch.ts';
import type { HostStates } from './host-state.ts';
import { clockDifferenceMsMax } from './limits.ts';
import { spanText } from './wording.ts';

const secondsApart = (a: number, b: number): number => Math.round(Math.abs(a - b) / 1_000);

export const clockFindings = (states: HostStates, nameOf: (host: HostId) => string): Finding[] => {
  const clocks = [...states]
    .flatMap(([host, state]) => (state ? [{ host, wallMs: state.wallMs }] : []))
    .toSorted((a, b) => a.wallMs - b.wallMs);
  const middle = clocks[Math.floor((clocks.length - 1) / 2)];
  if (!middle) return [];
  return clocks.flatMap(({ host, wallMs }) => {
    const seconds = secondsApart(wallMs, middle.wallMs);
    if (seconds * 1_000 <= clockDifferenceMsMax) return [];
    const wrong = (text: string): Finding => finding('CLOCK_WRONG', text, hostSubject(host, nameOf(host)));
    if (clocks.length === 2)
      return [
        wrong(`The clocks of ${nameOf(middle.host)} and ${nameOf(host)} are ${seconds} s apart. Check NTP`),
      ];
    const side = wallMs > middle.wallMs ? 'ahead of' : 'behind';
    return [wrong(`The clock of ${nameOf(host)} is ${seconds} s ${side} most others. Check NTP`)];
  });
};

export const holdFindings = (hold: Hold | undefined): CheckResult[] => {
  if (!hold) return [];
  const cause =
    hold.kind === 'jump'
      ? `the clocks have jumped ${hold.sizeMs > 0 ? 'ahead' : 'back'} by ${spanText(Math.abs(hold.sizeMs))}. ` +
        'Correct them, or run "shoal clock accept" if they are right'
      : 'no majority of hosts agrees on the time. Start the hosts that are down, and check NTP';
  return [clusterFinding('DELETION_HELD', `Nothing expires, because ${cause}`)];
};
