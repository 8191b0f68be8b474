/** A LAN beside the hosts' own network, with the external network and the one address on it. Only ARP is modelled. */
import type { FindLan } from '../../../agent/cluster/api-address/lan.ts';
import { secondMs } from '../../../proto/units.ts';
import type { Host } from '../node.ts';
import { mayFail, pause } from './ailments.ts';
import type { Box } from './box.ts';
import type { Cloud } from './cloud.ts';

export const [lanCidr, apiAddress] = ['198.18.0.0/24', '198.18.0.250'];
const gateway = '198.18.0.1';
const link = 'eth1';

/** From 200 up to the one address, and then from 2. */
const addressOf = (box: Box): string => `198.18.0.${2 + ((198 + box.cloud.boxes.indexOf(box)) % 248)}`;
const hasCarrier = ({ ailments }: Box): boolean => ailments.lan !== 'pulled cable';
export const isHeard = (box: Box): boolean =>
  box.isOn && hasCarrier(box) && box.ailments.lan !== 'wrong VLAN';

/** The hosts whose kernel answers ARP for the one address. */
export const holdersOf = ({ boxes, world }: Cloud): Box[] =>
  boxes.filter(({ isOn, node }) => {
    const { untilMs = 0, isSilent } = node.shared.get('api address') ?? {};
    return isOn && untilMs > world.nowMs() && !isSilent;
  });

/** Each silent address takes a second. */
const firstToAnswer = async (host: Host, box: Box, addresses: readonly string[], isBlocked = false) => {
  mayFail(host, box.ailments, 'program', 'arping');
  for (const address of addresses) {
    const isThere =
      address === gateway || box.cloud.boxes.some((other) => addressOf(other) === address && isHeard(other));
    if (isThere && isHeard(box) && !isBlocked) return address;
    await pause(host, secondMs);
  }
  return undefined;
};

/** The law Once for the one address. */
export const simFindLan =
  (host: Host, box: Box): FindLan =>
  (address) => {
    if (!box.cloud.hasLan || !hasCarrier(box)) return 'it is on no LAN with that address';
    const rivals = () => holdersOf(box.cloud).filter((other) => other !== box);
    const set = async (fields) => {
      mayFail(host, box.ailments, 'program', 'ip');
      host.shared.set('api address', { ...host.shared.get('api address'), ...fields });
      const [rival] = rivals();
      if (rival && holdersOf(box.cloud).includes(box))
        host.world.fail(new Error(`Once: ${box.name} and ${rival.name} both answer at ${address}`));
    };
    return {
      link,
      ownAddress: addressOf(box),
      contains: (other) => other.startsWith('198.18.0.'),
      reaches: async (others) => (await firstToAnswer(host, box, others)) !== undefined,
      async probe(waitMs) {
        await pause(host, waitMs);
        return address === apiAddress && isHeard(box) ? rivals().find(isHeard)?.name : undefined;
      },
      raise: (lifeMs) => set({ untilMs: host.world.nowMs() + Math.round(lifeMs / secondMs) * secondMs }),
      lower: () => set({ untilMs: 0 }),
      silence: () => set({ isSilent: true }),
      clearRules: () => set({ isSilent: false }),
      announce: async () => {},
      pass: async () => {},
      clients: async () => [],
    };
  };

/** Gives the data plane of `network` an interface on the LAN. */
export const withLan = (host: Host, box: Box, network) => {
  if (!box.cloud.hasLan) return network;
  const addresses = [box.address, addressOf(box)];
  const uplink = { hostInterface: link, ifindex: 3, isBridge: true, mtu: 1500 };
  return {
    ...network,
    readHostInterfaces: async () => ({
      ...(await network.readHostInterfaces()),
      ownAddresses: addresses,
      uplinks: new Map([[lanCidr, uplink]]),
    }),
    readHostAddresses: async () => ({
      ...(await network.readHostAddresses()),
      addresses,
      gateways: [gateway],
      lans: [lanCidr],
    }),
    hasCarrier: async () => hasCarrier(box),
    async isDroppedOnBridge() {
      mayFail(host, box.ailments, 'program', 'nft');
      return ['firewall on the bridge', 'forward chain'].includes(box.ailments.lan);
    },
    // With `enter` it asks from behind the bridge.
    firstToAnswer: (_link, asked, enter) =>
      firstToAnswer(host, box, asked, enter && box.ailments.lan === 'firewall on the bridge'),
  };
};
