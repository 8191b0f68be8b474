/**
 * Members' health in the format of haproxy's `show servers state`. A new process reads it from a file, which is made
 * from the spec: an old process's own output would also bring back its addresses and weights.
 */
import type { BalancerSpec, MemberSpec, MonitorSpec } from '../../../balancer/spec.ts';
import type { HealthByMember, MemberHealth } from '../monitors/monitored-pools.ts';
import { checkedPools, listenerBackend, monitorBackend, proxiedListeners } from './config.ts';

const formatVersion = '1';
const operationalState = { stopped: 0, running: 2 };
const checkResult = { unknown: 0, failed: 2, passed: 3 };
const checkStatus = { connected: 6, refused: 8 };
const checkState = { none: 0, enabled: 6 };

/** haproxy counts from 0, which is down, to rise + fall - 1, which is up. */
const counterOf = ({ isUp, streak }: MemberHealth, { rise, fall }: MonitorSpec): number =>
  isUp ? Math.max(rise, rise + fall - 1 - streak) : Math.min(rise - 1, streak);

export const parseServerStates = (output: string, spec: BalancerSpec): HealthByMember => {
  const monitors = new Map(checkedPools(spec).map(({ id, monitor }) => [monitorBackend(id), monitor]));
  const health: Record<string, MemberHealth> = {};
  for (const line of output.split('\n')) {
    const [, backend = '', , memberId = '', , state, , , , , , result, counter] = line.split(' ', 13);
    const monitor = monitors.get(backend);
    const isUp = Number(state) !== operationalState.stopped;
    const isUnchecked = isUp && Number(result) === checkResult.unknown && Number(counter) === monitor?.rise;
    if (!monitor || isUnchecked) continue;
    const streak = isUp ? monitor.rise + monitor.fall - 1 - Number(counter) : Number(counter);
    health[memberId] = { isUp, streak: Math.max(0, streak || 0) };
  }
  return health;
};

export const serverStatesFile = (spec: BalancerSpec, health: HealthByMember): string => {
  const lines = checkedPools(spec).flatMap(({ id: poolId, members, monitor }) => {
    const backends = proxiedListeners(spec).flatMap((listener) =>
      listener.poolId === poolId ? listenerBackend(listener.id) : [],
    );
    const linesOf = ({ id, weight }: MemberSpec): string[] => {
      const known = health[id];
      if (!known) return [];
      const state = known.isUp ? operationalState.running : operationalState.stopped;
      const last = known.isUp
        ? `${checkStatus.connected} ${checkResult.passed}`
        : `${checkStatus.refused} ${checkResult.failed}`;
      const line = (backend: string, ownWeight: number, check: number): string =>
        `0 ${backend} 0 ${id} - ${state} 0 ${ownWeight} ${ownWeight} 0 ${last} ${counterOf(known, monitor)} ${check} 0 0 0`;
      return [
        line(monitorBackend(poolId), 1, checkState.enabled),
        ...backends.map((backend) => line(backend, weight, checkState.none)),
      ];
    };
    return members.flatMap(linesOf);
  });
  return [formatVersion, ...lines, ''].join('\n');
};
