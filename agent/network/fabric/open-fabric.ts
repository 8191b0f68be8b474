/** The data plane of a host that runs as root: follows the records, plans, and applies the difference. */
import { ShoalError } from '../../../proto/error.ts';
import type { HostId } from '../../../proto/ids.ts';
import { coalesce } from '../../base/coalesce.ts';
import { startReconciler } from '../../flow/reconciler.ts';
import type { Members } from '../../membership/port.ts';
import { onReachabilityChange } from '../../membership/reachability.ts';
import type { Runtime } from '../../runtime/ports.ts';
import type { TopologySource } from '../topology.ts';
import { openFence } from './fence.ts';
import { openFollower } from './follower.ts';
import { openGuestServices } from './guest-services/guest-services.ts';
import { type HostView, type LocalPort, type Tunnel, tapName } from './plan/host-view.ts';
import { withIndexes } from './plan/indexes.ts';
import { switchNamespace } from './plan/namespace-plan.ts';
import { type HostPlan, planHost } from './plan/plan-host.ts';
import { servicesNamespace } from './plan/services.ts';
import type { Fabric } from './port.ts';
import { openState } from './state.ts';
import { pathOf } from './system/command.ts';
import { type Applied, openKernel } from './system/kernel.ts';
import { readLinks } from './system/links.ts';
import { readHostInterfaces } from './system/probe.ts';

/** Changes are announced at once. This bounds the delay after a lost announcement, or a helper process that died. */
const refreshPeriodMs = 5_000;
/** How often the kernel is compared with the plan even though the plan has not changed. */
const auditPeriodMs = 60_000;
/** How long a switch without ports is kept for a machine that is about to start in it. */
const switchGraceMs = 5_000;

export interface FabricParts {
  readonly runtime: Runtime;
  readonly source: TopologySource;
  readonly members: Pick<Members, 'self' | 'isReachable' | 'onChange'>;
  isOnRoster(hostId: HostId): boolean;
}

export interface FabricSettings {
  readonly directory: string;
  readonly tunnel: Tunnel;
  /** The host's interface for each physical network. */
  readonly providers: Readonly<Record<string, string>>;
  readonly resolvers: readonly string[];
  readonly guestPorts: readonly number[];
}

export interface RunningFabric extends Fabric {
  problems(): string[];
  /** Packets, DHCP and local DNS go on. */
  stop(): Promise<void>;
}

export const openFabric = async (parts: FabricParts, settings: FabricSettings): Promise<RunningFabric> => {
  const { runtime, source, members } = parts;
  const { self } = members;
  const kernel = openKernel(settings.directory);
  const { state, save } = await openState(runtime.log, settings.directory);
  const follower = openFollower({ source, state, updated: () => applying.poke() }, self);
  const localPorts = (): LocalPort[] =>
    Object.values(state.plugs).flatMap((plug) => {
      const port = follower.boundPort(plug);
      return port ? { ...port, device: plug.device } : [];
    });
  const services = openGuestServices({ localPorts, resolvers: settings.resolvers });
  const fence = openFence(runtime, follower.merged);
  let interfaces = await readHostInterfaces(settings.providers);
  let failures: string[] = [];
  let keepSwitchUntilMs = 0;
  let auditedMs = runtime.clock.monotonicMs();

  const viewWith = (indexOf: HostView['indexOf']): HostView => ({
    ...follower.merged(),
    ...interfaces,
    self,
    tunnel: settings.tunnel,
    peers: new Map(
      state.hosts.flatMap(({ hostId, tunnel }) =>
        tunnel && hostId !== self && parts.isOnRoster(hostId) ? [[hostId, tunnel]] : [],
      ),
    ),
    localPorts: localPorts(),
    snatPorts: state.snatPorts,
    guestPorts: settings.guestPorts,
    forwardsDns: settings.resolvers.length > 0,
    isReachable: members.isReachable,
    indexOf,
  });

  const makePlan = async (): Promise<HostPlan> => {
    const isIdle = Object.keys(state.plugs).length === 0 && runtime.clock.monotonicMs() >= keepSwitchUntilMs;
    if (!isIdle || interfaces.problems.length > 0) interfaces = await readHostInterfaces(settings.providers);
    if (isIdle) return { namespaces: [] };
    const { result, indexes } = withIndexes(state.indexes, (indexOf) => planHost(viewWith(indexOf)));
    state.indexes = indexes;
    return result;
  };

  const missingProviders = (): string[] =>
    follower
      .merged()
      .networks.flatMap(({ id, segment }) =>
        segment.type === 'vxlan' || Object.hasOwn(settings.providers, segment.physicalNetwork)
          ? []
          : `Servers here need network ${id}, but network.providers lacks its physical network ${segment.physicalNetwork}`,
      );

  const store = coalesce<void, void>(save);
  const apply = coalesce<void, Applied>(async () => {
    if (runtime.clock.monotonicMs() - auditedMs > auditPeriodMs) {
      auditedMs = runtime.clock.monotonicMs();
      kernel.forget();
    }
    try {
      const plan = await makePlan();
      // A full disk must not keep a rule change from taking effect.
      const unsaved = await store().then(
        () => [],
        (error: Error) => [error.message],
      );
      if (!plan.namespaces.some(({ name }) => name === switchNamespace)) await fence.follow(undefined);
      const applied = await kernel.apply(plan);
      failures = [
        ...unsaved,
        ...[...applied.failures].map(([name, [first]]) => `Cannot configure ${name}: ${first}`),
      ];
      await fence.follow(applied.namespaces.get(switchNamespace));
      await services.follow(plan, applied.namespaces);
      return applied;
    } catch (error) {
      failures = [`Cannot configure the network: ${(error as Error).message}`];
      throw error;
    }
  });

  const applying = startReconciler(
    {
      runtime,
      async reconcile() {
        await apply();
        if (failures.length > 0) throw new Error(failures.join('; '));
      },
    },
    { name: 'data plane', periodMs: refreshPeriodMs },
  );
  const following = startReconciler(
    { runtime, reconcile: follower.refreshAll },
    { name: 'network records', periodMs: refreshPeriodMs },
  );
  const subscriptions = [
    source.onChange(follower.changed),
    onReachabilityChange(members, () => applying.poke()),
  ];

  return {
    async namespace() {
      for (;;) {
        keepSwitchUntilMs = runtime.clock.monotonicMs() + switchGraceMs;
        const namespace = (await apply()).namespaces.get(switchNamespace);
        if (namespace) return pathOf(namespace);
      }
    },
    async plug({ id, networkId }, device) {
      state.plugs[id] = { id, networkId, device };
      await follower.refresh(networkId);
      if (!state.plugs[id])
        throw new ShoalError('NOT_FOUND', `Cannot plug port ${id}: it is not bound to this host`);
      await store();
      const applied = await apply();
      const linkName = tapName(id);
      const namespace = applied.namespaces.get(switchNamespace);
      // What failed for other networks does not concern this port.
      const isWired =
        namespace && (await readLinks(namespace)).some(({ ifname, master }) => ifname === linkName && master);
      if (!isWired || applied.failures.has(servicesNamespace(networkId)))
        throw new ShoalError('INTERNAL', `Cannot plug port ${id}: ${failures.join('; ')}`);
      await source.setPlugged({ id, networkId }, self, true);
      return { linkName };
    },
    async unplug(portId) {
      const plug = state.plugs[portId];
      if (!plug) return;
      delete state.plugs[portId];
      follower.changed([plug.networkId]);
      await apply();
      await source.setPlugged(plug, self, false);
    },
    fence: fence.renew,
    serveMetadata: services.serveMetadata,
    problems: () => [...interfaces.problems, ...missingProviders(), ...follower.problems(), ...failures],
    async stop() {
      for (const cancel of subscriptions) cancel();
      await Promise.all([following.stop(), applying.stop()]);
      services.close();
    },
  };
};
