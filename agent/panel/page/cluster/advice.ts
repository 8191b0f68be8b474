/** The next step for each kind of health finding. The findings are sentences, so they are recognised by their words. */
import type { Link } from '../ui/page.ts';
import { href } from '../ui/router.ts';

const hosts: Link = { label: 'Hosts', href: href('hosts') };
const placement: Link = { label: 'Data placement', href: href('layout') };

/** The first match counts. */
const advice: readonly (readonly [RegExp, string, Link])[] = [
  [
    /no quorum|layout cannot change/,
    'Start the hosts that are down. If they are lost for good, remove them by force.',
    hosts,
  ],
  [
    / is (dead|stopped)$/,
    'Start the host. If it is lost, remove it, and the others restore its replicas.',
    hosts,
  ],
  [
    / is suspect$|did not answer/,
    'Wait a moment. If this lasts, check the load and the network of the host.',
    hosts,
  ],
  [/ is drained\b/, 'Remove the host, or undrain it when its maintenance is done.', hosts],
  [/ is draining$/, 'Wait until its servers and data have moved.', hosts],
  [/still waits for/, 'Start the host that the others are waiting for.', placement],
  [/layout is paused/, 'Resume the layout when you have finished changing hosts.', placement],
  [/but the hosts allow/, 'See what the next layout is waiting for.', placement],
  [
    /chunk directory .* failed/,
    'Replace the disk and restart the agent. Its data is copied back from the other replicas.',
    hosts,
  ],
  [/is full|little space/, 'Free space on the host, add a disk to it, or drain it.', hosts],
  [
    /no progress|overdue|unable to free/,
    'Start the hosts that are down, and check that this host has free space.',
    hosts,
  ],
  [/too few hosts|no room|has expired/, 'Invite another host.', hosts],
  [/clock|NTP/, 'Repair time synchronisation (NTP) on the host.', hosts],
  [/not upgraded|shut out/, 'Upgrade the host to the release that the others run.', hosts],
  [/Cannot move server/, 'Make room on another host, or migrate the server yourself.', hosts],
  [
    /Rebalancing|to copy|to repair|damaged|not yet synchronized|lost its|is at layout|not in the layout|not received a layout/,
    'This ends by itself. Change no other host until then.',
    placement,
  ],
];

export const adviceFor = (finding: string): { readonly step: string; readonly link: Link } => {
  const [, step, link] = advice.find(([pattern]) => pattern.test(finding)) ?? [];
  return {
    step: step ?? 'Run “shoal doctor” on the host, and read its log with “journalctl -u shoal”.',
    link: link ?? hosts,
  };
};
