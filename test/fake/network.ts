/** A kernel without networking: it takes every plan of the data plane, and keeps the last one. */
import type { NetworkSystem } from '../../agent/fabric/network-system.ts';
import { switchNamespace } from '../../agent/fabric/plan/namespace-plan.ts';

const nothing = () => {};

/** `kernel` outlives the agent. `call` comes before each program that the real one would start, and may throw. So may `need`, for a group of helpers. */
export const fakeNetwork = (
  files: NetworkSystem['files'],
  address: string,
  kernel = {},
  call = async (_what: string) => {},
  need = async (_what: string) => {},
): NetworkSystem => {
  const names = (): string[] => kernel.plan?.namespaces.map(({ name }) => name) ?? [];
  const apply = async (plan) => {
    await call('ip');
    if (plan.namespaces.length > 0) await need('switch').then(() => call('nft'));
    if (plan.namespaces.some(({ dnsmasq }) => dnsmasq)) await call('dnsmasq');
    kernel.plan = plan;
    kernel.onPlan?.();
    return new Map(names().map((name) => [name, { pid: 1, inode: name }]));
  };
  return {
    files,
    async probeKernel() {
      try {
        await need('namespace');
        for (const program of ['dnsmasq', 'nft', 'ip']) await call(program);
        return { supportsVlan: true };
      } catch ({ message }) {
        return { refusal: message };
      }
    },
    openKernel: () => ({
      apply,
      clear: async () => void (await apply({ namespaces: [] })),
      isBuilt: async () => names().includes(switchNamespace),
      folderOf: (name) => `/run/${name}`,
      hasLostProcess: () => false,
      wasFlushed: async () => false,
      audit: async () => [],
    }),
    openGuestServices: () => ({
      follow: async () => {},
      serveMetadata(handler) {
        kernel.metadata = handler;
      },
      probe: async () => true,
      close: nothing,
    }),
    openBalancers: () => ({
      retain: async () => {},
      follow: nothing,
      failedUdpMembers: () => new Set(),
      statistics: async () => undefined,
      memoryBytes: () => 0,
      problems: () => [],
      stop: async () => {},
    }),
    hasHaproxy: () => true,
    async readHostInterfaces() {
      await call('ip');
      const tunnelLink = { name: 'eth0', mtu: 1500 };
      return { ownAddresses: [address], tunnelLink, uplinks: new Map(), problems: [] };
    },
    interfaceSummary: () => address,
    async readHostAddresses() {
      await call('ip');
      return { addresses: [address], gateways: [], macAddresses: [], lans: [] };
    },
    addressSummary: async () => address,
    watchNeighborTables: () => ({ check: async () => {}, problems: () => [] }),
    connectionTableProblems: async () => [],
    openDatagrams: async () => ({ send: nothing, close: nothing }),
    openInnerSocket: () => ({ follow: async () => {}, listen: nothing, send: nothing, close: nothing }),
    wireguardRefusal: async () => undefined,
    hasCarrier: async () => true,
    isDroppedOnBridge: async () => false,
    firstToAnswer: async () => undefined,
    run: async () => call('nft').then(() => ''),
    resolvers: () => [],
  };
};
