/** Collects what the copies of a load balancer on all hosts have counted. */
import type { HostId } from '../../../proto/ids.ts';
import { BalancerStatisticsAnswer, BalancerStatisticsRequest } from '../../../proto/message/balancer.ts';
import { secondMs } from '../../../proto/units.ts';
import { coalesce } from '../../base/coalesce.ts';
import type { Members } from '../../membership/port.ts';
import { checker } from '../../peer/check.ts';
import type { Rpc } from '../../peer/port.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { reportUnexpected } from '../../runtime/unexpected.ts';
import type { CopyCounts, HostCounts } from '../spec/balancer-spec.ts';

const method = 'network.balancerStatistics';
const timeoutMs = 5 * secondMs;
const checkRequest = checker('a request for statistics', BalancerStatisticsRequest);
const checkAnswer = checker("a load balancer's statistics", BalancerStatisticsAnswer);

export type ReadStatistics = (balancerId: string) => Promise<HostCounts[]>;

interface StatisticsParts {
  readonly runtime: Runtime;
  readonly rpc: Pick<Rpc, 'handle' | 'request'>;
  readonly members: Pick<Members, 'list' | 'isReachable'>;
  /** Undefined on a host without a data plane. */
  readonly local: ((balancerId: string) => Promise<CopyCounts | undefined>) | undefined;
}

/** A host that is down, does not answer or runs an older release is left out. */
export const openClusterStatistics = ({ runtime, rpc, members, local }: StatisticsParts): ReadStatistics => {
  const readLocal = coalesce(async (balancerId: string) => {
    const copy = await local?.(balancerId);
    return copy ? { copy } : {};
  });
  rpc.handle(method, (_from, body) => readLocal(checkRequest(body).balancerId));
  const ask = (hostId: HostId, balancerId: string): Promise<HostCounts[]> =>
    rpc
      .request(hostId, method, { balancerId }, { timeoutMs })
      .then(checkAnswer)
      .then(({ copy }) => (copy ? [{ ...copy, hostId }] : []))
      .catch(reportUnexpected(runtime, 'get the statistics of a load balancer', 'NOT_IMPLEMENTED'))
      .then((counts) => counts ?? []);
  return coalesce(async (balancerId: string) => {
    const hosts = members.list().filter(({ hostId }) => members.isReachable(hostId));
    return (await Promise.all(hosts.map(({ hostId }) => ask(hostId, balancerId)))).flat();
  });
};
