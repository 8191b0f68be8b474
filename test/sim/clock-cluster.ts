/** Hosts that run only the agreement on time. Every host counts as reachable, so one that is down times out. */
import { startClockWatch } from '../../agent/membership/clock/clock-watch.ts';
import { clusterClock } from '../../agent/membership/clock/cluster-clock.ts';
import { fakeCluster } from '../fake/members.ts';
import { hostId } from '../membership/fake-network.ts';
import { simKeyValue } from './key-value.ts';
import { fairWeather, network } from './network.ts';
import { node } from './node.ts';
import { simPeer } from './peer.ts';
import { shellRuntime } from './shell-runtime.ts';

/** The last `older` hosts answer as 0.9.0 does. */
export const clockCluster = (world, size, { openStore = simKeyValue, older = 0, drift = 0 } = {}) => {
  const net = network(world, fairWeather);
  const ids = Array.from({ length: size }, (_, index) => hostId(index));
  const list = ids.map((id) => ({ hostId: id }));
  const sent = { requests: 0 };
  const boot = (host) => {
    const { rpc, handleMessage } = simPeer(host, ids);
    if (ids.indexOf(host.id) >= size - older) {
      rpc.handle('cluster.state', () => ({ wallMs: host.wallMs(), rowsToHeal: 0 }));
      return { handleMessage };
    }
    const runtime = shellRuntime(host);
    const clock = clusterClock(runtime.clock);
    const request = (...args) => {
      sent.requests++;
      return rpc.request(...args);
    };
    const members = { ...fakeCluster(ids).membersOf(host.id), list: () => list };
    const watch = startClockWatch({
      runtime,
      clock,
      members,
      rpc: { ...rpc, request },
      keyValue: openStore(host),
    });
    world.wake();
    return { handleMessage, clock, watch };
  };
  const nodes = ids.map((id) =>
    node({ world, network: net }, id, boot, { clockRate: world.random.between(1 - drift, 1 + drift) }),
  );
  for (const each of nodes) each.start();
  return { network: net, nodes, sent, pass: (ms) => world.run(world.nowMs() + ms) };
};
