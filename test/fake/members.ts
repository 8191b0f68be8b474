/** The members of a cluster in which every host knows at once who is down and how fit the others are. */
import type { Members } from '../../agent/membership/port.ts';
import { formatHostVersion, newestFormat } from '../../proto/format.ts';

export const fakeCluster = (hostIds) => {
  const cluster = { down: [], older: [], fitness: {} };
  const get = (hostId) => {
    const reads = cluster.older.includes(hostId) ? 10 : newestFormat;
    return {
      hostId,
      name: hostId,
      state: cluster.down.includes(hostId) ? 'dead' : 'alive',
      card: { version: formatHostVersion({ release: '1.0.0', reads, writes: 10 }) },
      fitness: cluster.fitness[hostId],
    };
  };
  const tell = (host, change) => {
    const before = cluster.fitness[host] ?? { isUnfit: false, passes: {} };
    cluster.fitness[host] = { ...before, ...change, passes: { ...before.passes, ...change.passes } };
  };
  const membersOf = (self): Members => ({
    self,
    get,
    list: () => hostIds.map(get),
    isReachable: (host) => !cluster.down.includes(host),
    onChange: () => () => {},
    setPasses: (duty, passes) => tell(self, { passes: { [duty]: passes } }),
    setUnfit: (isUnfit) => tell(self, { isUnfit }),
  });
  return Object.assign(cluster, { membersOf });
};
