/** The data plane of a host that runs as root: follows the records, plans, and applies the difference. */
import { isDeepStrictEqual } from 'node:util';
import { ShoalError } from '../../../proto/error.ts';
import { type CheckResult, hostFinding } from '../../../proto/finding.ts';
import type { HostId } from '../../../proto/ids.ts';
import { coalesce } from '../../base/coalesce.ts';
import type { Members } from '../../membership/port.ts';
import { onReachabilityChange } from '../../membership/reachability.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { startReconciler } from '../../runtime/reconciler.ts';
import type { PortRef, Topology, TopologySource } from '../topology.ts';
import { openFence } from './fence.ts';
import { openFollower } from './follower.ts';
import { openGuestServices } from './guest-services/guest-services.ts';
import { linkProblems } from './link-problems.ts';
import { Failures } from './plan/failures.ts';
import { type HostView, type LocalPort, type Tunnel, tapName } from './plan/host-view.ts';
import { withIndexes } from './plan/indexes.ts';
import { switchNamespace } from './plan/namespace-plan.ts';
import { type HostPlan, planHost } from './plan/plan-host.ts';
import type { Fabric } from './port.ts';
import { openState } from './state.ts';
import { type Namespace, pathOf } from './system/command.ts';
import { connectionTableProblems } from './system/connection-table.ts';
import { openKernel } from './system/kernel.ts';
import { type HostInterfaces, interfaceSummary, readHostInterfaces } from './system/probe.ts';

/** Changes are announced at once. This is for lost announcements, the host's interfaces and helper processes that died. */
const refreshPeriodMs = 5_000;
/** How often the kernel is compared with the plan even though the plan has not changed. */
export const auditPeriodMs = 60_000;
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
  /** The setting `network.mtu`, which may change while the agent runs. */
  mtu(): number;
  /** The host's interface for each physical network. */
  readonly providers: Readonly<Record<string, string>>;
  readonly resolvers: readonly string[];
  readonly guestPorts: readonly number[];
  readonly portConnections: number;
}

interface Applied {
  readonly namespaces: ReadonlyMap<string, Namespace>;
  readonly failures: Failures;
}

export interface RunningFabric extends Fabric {
  problems(): CheckResult[];
  /** Runs the periodic audit now. Resolves with the namespaces in which it found drift, once they are repaired. */
  audit(): Promise<string[]>;
  /** Packets, DHCP and local DNS go on. */
  stop(): Promise<void>;
}

const hostProblem = (text: string): CheckResult => hostFinding('NETWORK_PROBLEM', text);

/** What failed for other ports and networks does not concern a port, and its owner must not learn of it. */
const obstacleOf = ({ id, networkId }: PortRef, failures: Failures): string | undefined =>
  failures.get(`port ${id}`) ??
  failures.get(`network ${networkId}`) ??
  (failures.has('the switch') ? "the host's switch cannot be configured" : undefined);

export const openFabric = async (parts: FabricParts, settings: FabricSettings): Promise<RunningFabric> => {
  const { runtime, source, members } = parts;
  const { self } = members;
  const kernel = openKernel(settings.directory);
  const { state, save } = await openState(runtime.log, settings.directory);
  const follower = openFollower({ source, state, updated: () => replan() }, self);
  const localPorts = (): LocalPort[] =>
    Object.values(state.plugs).flatMap((plug) => {
      const port = follower.boundPort(plug);
      return port ? { ...port, device: plug.device, bandwidth: plug.bandwidth } : [];
    });
  const services = openGuestServices({ localPorts, resolvers: settings.resolvers });
  const fence = openFence(runtime, follower.merged);
  const readInterfaces = (): Promise<HostInterfaces> =>
    readHostInterfaces(settings.providers, settings.tunnel.address);
  let interfaces = await readInterfaces();
  let problems: CheckResult[] = [];
  const reporting = new Set<string>();
  let keepSwitchUntilMs = 0;
  let starts: AbortSignal[] = [];
  let crowded: string[] = [];
  /** What the last plan was made from, besides the records. Undefined if it must be made again, or has partly failed. */
  let settled: { readonly interfaces: HostInterfaces; readonly peers: HostView['peers'] } | undefined;
  let switched: Namespace | undefined;

  const replan = (): void => {
    settled = undefined;
    applying.poke();
  };

  const peers = (): HostView['peers'] =>
    new Map(
      state.hosts.flatMap(({ hostId, tunnel }) =>
        tunnel && hostId !== self && parts.isOnRoster(hostId) ? [[hostId, tunnel]] : [],
      ),
    );

  const viewWith = (indexOf: HostView['indexOf']): HostView => ({
    ...follower.merged(),
    ...interfaces,
    self,
    tunnel: settings.tunnel,
    peers: peers(),
    localPorts: localPorts(),
    snatPorts: state.snatPorts,
    guestPorts: settings.guestPorts,
    portConnections: settings.portConnections,
    forwardsDns: settings.resolvers.length > 0,
    isReachable: members.isReachable,
    indexOf,
  });

  const makePlan = async (failures: Failures): Promise<HostPlan> => {
    starts = starts.filter(({ aborted }) => !aborted);
    const isIdle =
      Object.keys(state.plugs).length === 0 &&
      starts.length === 0 &&
      runtime.clock.monotonicMs() >= keepSwitchUntilMs;
    if (!isIdle || interfaces.problems.length > 0) interfaces = await readInterfaces();
    if (isIdle) return { namespaces: [] };
    settled = { interfaces, peers: peers() };
    const { result, indexes } = withIndexes(state.indexes, (indexOf) =>
      planHost(viewWith(indexOf), failures),
    );
    state.indexes = indexes;
    return result;
  };

  const missingProviders = (networks: Topology['networks']): string[] =>
    networks.flatMap(({ id, segment }) =>
      segment.type === 'vxlan' || Object.hasOwn(settings.providers, segment.physicalNetwork)
        ? []
        : `Servers here need network ${id}, but network.providers lacks its physical network ${segment.physicalNetwork}`,
    );

  /** A port that had to be closed is DOWN until it works again. If that is not recorded, the next plan repeats it. */
  const reportStatuses = (planned: readonly LocalPort[], failures: Failures): void => {
    for (const port of planned) {
      const { id, hostId, isPlugged } = port;
      const isWrong = isPlugged
        ? failures.has(`port ${id}`)
        : isPlugged === false && !obstacleOf(port, failures);
      if (!isWrong || hostId !== self || !state.plugs[id] || reporting.has(id)) continue;
      reporting.add(id);
      const retry = (): void => {
        settled = undefined;
      };
      void source
        .setPlugged(port, self, !isPlugged)
        .catch(retry)
        .finally(() => reporting.delete(id));
    }
  };

  const store = coalesce<void, void>(save);
  const apply = coalesce<void, Applied>(async () => {
    settled = undefined;
    try {
      const failures = new Failures();
      const plan = await makePlan(failures);
      const planned = localPorts();
      // A full disk must not keep a rule change from taking effect.
      const unsaved = await store().then(
        () => [],
        (error: Error) => [error.message],
      );
      if (!plan.namespaces.some(({ name }) => name === switchNamespace)) await fence.follow(undefined);
      const namespaces = await kernel.apply(plan, failures);
      await fence.follow(namespaces.get(switchNamespace));
      await services.follow(plan, namespaces, failures);
      switched = namespaces.get(switchNamespace);
      problems = [...unsaved.map(hostProblem), ...failures.findings()];
      if (problems.length > 0) settled = undefined;
      crowded = switched ? await connectionTableProblems(switched) : [];
      reportStatuses(planned, failures);
      return { namespaces, failures };
    } catch (error) {
      settled = undefined;
      problems = [hostProblem(`Cannot configure the network: ${(error as Error).message}`)];
      throw error;
    }
  });

  const hostProblems = (): string[] => {
    const { networks } = follower.merged();
    const underlay = { mtu: settings.mtu(), address: settings.tunnel.address };
    return [
      ...interfaces.problems,
      ...missingProviders(networks),
      ...linkProblems(networks, interfaces, underlay),
    ];
  };

  let summary = '';
  /** Planning takes long on a host with many networks, so it is left out while nothing has changed. */
  const isUnchanged = async (): Promise<boolean> => {
    if (!settled || Object.keys(state.plugs).length === 0 || kernel.hasLostProcess()) return false;
    const before = summary;
    summary = interfaceSummary();
    // An operator who removes the cause of a problem should not have to wait for the audit.
    if (summary !== before || hostProblems().length > 0) interfaces = await readInterfaces();
    crowded = switched ? await connectionTableProblems(switched) : [];
    return isDeepStrictEqual({ interfaces, peers: peers() }, settled);
  };

  /** Runs beside `apply`, so no change waits for it. Only a repair takes a turn there. */
  const audit = coalesce<void, string[]>(async () => {
    interfaces = await readInterfaces();
    const drifted = await kernel.audit();
    if (drifted.length === 0) return drifted;
    runtime.log.info('Repairing the data plane', { namespaces: drifted });
    await apply();
    return drifted;
  });

  let logged = '';
  const applying = startReconciler(
    {
      runtime,
      async reconcile() {
        if (!(await isUnchanged())) await apply();
        // Not thrown: a failure of one port must not lengthen the period in which the others are repaired.
        const texts = problems.map(({ text }) => text).join('; ');
        if (texts && texts !== logged)
          runtime.log.warn('Cannot apply all of the data plane', { problems: texts });
        logged = texts;
      },
    },
    { name: 'data plane', periodMs: refreshPeriodMs },
  );
  const following = startReconciler(
    { runtime, reconcile: follower.refreshDue },
    { name: 'network records', periodMs: refreshPeriodMs },
  );
  const auditing = startReconciler(
    { runtime, reconcile: () => audit() },
    { name: 'data plane audit', periodMs: auditPeriodMs, firstAfterMs: auditPeriodMs, backoffPeriodsMax: 1 },
  );
  const subscriptions = [
    source.onChange(follower.changed),
    onReachabilityChange(members, () => {
      // A host may have died before it announced a change, or this one was cut off.
      follower.distrust();
      replan();
    }),
  ];

  return {
    async namespace(starting) {
      if (starting) starts.push(starting);
      for (;;) {
        keepSwitchUntilMs = runtime.clock.monotonicMs() + switchGraceMs;
        const { namespaces, failures } = await apply();
        const namespace = namespaces.get(switchNamespace);
        if (namespace) return pathOf(namespace);
        if (failures.has('the switch')) throw new Error(failures.get('the switch'));
      }
    },
    async plug({ id, networkId }, device, bandwidth) {
      state.plugs[id] = { id, networkId, device, ...(bandwidth && { bandwidth }) };
      // The port is wired up even if this call fails before it applies.
      settled = undefined;
      await follower.refresh(networkId);
      if (!state.plugs[id])
        throw new ShoalError('NOT_FOUND', `Cannot plug port ${id}: it is not bound to this host`);
      await store();
      const obstacle = obstacleOf({ id, networkId }, (await apply()).failures);
      if (obstacle) throw new ShoalError('INTERNAL', `Cannot plug port ${id}: ${obstacle}`);
      await source.setPlugged({ id, networkId }, self, true);
      return { linkName: tapName(id) };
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
    audit: () => audit(),
    problems: () => [
      ...[...hostProblems(), ...follower.problems(), ...crowded].map(hostProblem),
      ...problems,
    ],
    async stop() {
      for (const cancel of subscriptions) cancel();
      await Promise.all([following.stop(), applying.stop(), auditing.stop()]);
      services.close();
    },
  };
};
