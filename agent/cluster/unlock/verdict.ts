/** Whether a host would unlock, from what it has just tried. Pure. */
import { isDeepStrictEqual } from 'node:util';
import { nameList } from '../wording.ts';
import type { Bound } from './binding.ts';
import { addressOf, type Peer, type Sighting, thresholdOf } from './peers.ts';

export interface Verdict {
  /** Why it would stay locked after its own reboot. */
  readonly reboot: readonly string[];
  /** Further reasons, if all hosts start together. */
  readonly coldStart: readonly string[];
  /** What is wrong although it may unlock. */
  readonly risks: readonly string[];
}

export const allClear: Verdict = { reboot: [], coldStart: [], risks: [] };

/** `unreached` has the reasons by address. */
export const unreachedOf = (
  peers: readonly Peer[],
  unreached: ReadonlyMap<string, string>,
  nameOf: (hostId: string) => string,
): string[] =>
  [...Map.groupBy(peers, (peer) => unreached.get(addressOf(peer)))].flatMap(([why, some]) =>
    why ? `its initramfs would not reach ${nameList(some.map(({ hostId }) => nameOf(hostId)))}: ${why}` : [],
  );

export const judge = (
  { binding, isProved, unbound, full }: Bound,
  seen: readonly Sighting[],
  unreached: ReadonlyMap<string, string>,
  nameOf: (hostId: string) => string,
): Verdict => {
  const peers = binding?.peers ?? [];
  const threshold = thresholdOf(peers.length);
  const names = (some: readonly { readonly hostId: string }[]): string =>
    nameList(some.map(({ hostId }) => nameOf(hostId)));
  const reached = peers.filter((peer) => !unreached.has(addressOf(peer)));
  const serving = seen.filter(
    ({ peer, isServed }) => isServed && reached.some((one) => isDeepStrictEqual(one, peer)),
  );
  const waiting = serving.filter(({ needsOperator }) => needsOperator);
  const cutOff = unreachedOf(peers, unreached, nameOf);
  const isCutOff = serving.length < threshold;
  const reboot = isCutOff ? [...cutOff] : [];
  if (unbound.length > 0)
    reboot.push(
      `its binding does not open ${nameList(unbound.map(({ name }) => name))}. Run "shoal host unlock-with-peers" there`,
    );
  if (binding && !isProved)
    reboot.push(
      peers.length > 0
        ? `it needs ${threshold} of its peers (${names(peers)}), and fewer answer`
        : 'it has no peer left',
    );
  const waits = waiting.length > 0 ? [`these peers need an operator to boot: ${names(waiting)}`] : [];
  return {
    reboot,
    coldStart: serving.length - waiting.length < threshold ? waits : [],
    risks: [
      ...waits,
      ...(isCutOff ? [] : cutOff),
      ...full.map(({ name }) => `${name} has no free key slot for its next binding`),
      ...faultsOf(seen, nameOf),
    ],
  };
};

export const faultsOf = (seen: readonly Sighting[], nameOf: (hostId: string) => string): string[] =>
  seen.flatMap(({ hostId, fault }) => (fault ? `${nameOf(hostId)} cannot unlock it: ${fault}` : []));
