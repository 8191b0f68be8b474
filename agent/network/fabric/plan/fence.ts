/**
 * The network fence: ports pass traffic only while they are in a set whose elements time out. The kernel keeps the
 * time, so the fence closes even if the agent is dead. Its table in the switch is not part of the switch's plan.
 */
import { tapName } from './host-view.ts';
import { dropTable, hookChain, table, withSet } from './nftables.ts';

const name = 'bridge fence';

/** One nftables transaction. Adding an element again does not refresh its timeout, so the sets are flushed first. */
export const fenceCommands = (
  portIds: readonly string[],
  floatingIps: readonly string[],
  remainingMs: number,
): string[] => {
  if (portIds.length === 0) return dropTable(name);
  const taps = portIds.map((id) => `"${tapName(id)}"`);
  // A timeout of 0 would mean none.
  const leased = (elements: readonly string[]): string[] =>
    remainingMs >= 1 ? elements.map((element) => `${element} timeout ${Math.floor(remainingMs)}ms`) : [];
  return [
    table(name, [
      'set taps { type ifname; flags timeout; }',
      'set addresses { type ipv4_addr; flags timeout; }',
    ]),
    `flush table ${name}`,
    `flush set ${name} taps`,
    `flush set ${name} addresses`,
    table(name, [
      hookChain('filter', 'prerouting', -400, [
        withSet('iifname', taps, 'iifname != @taps drop'),
        // The host that takes over must be the only one to answer for a floating IP.
        withSet('iifname "ed*" arp saddr ip', floatingIps, 'arp saddr ip != @addresses drop'),
      ]),
      hookChain('filter', 'postrouting', 0, [withSet('oifname', taps, 'oifname != @taps drop')]),
    ]),
    withSet(`add element ${name} taps`, leased(taps)) || '',
    withSet(`add element ${name} addresses`, leased(floatingIps)) || '',
  ];
};
