/** A load balancer's statistics, summed over the copies on all hosts when somebody asks. */
import type { HostId } from '../../../../proto/ids.ts';
import { BalancerStatisticsAnswer, BalancerStatisticsRequest } from '../../../../proto/message/balancer.ts';
import { secondMs } from '../../../../proto/units.ts';
import { coalesce } from '../../../base/coalesce.ts';
import type { Members } from '../../../membership/port.ts';
import { checker } from '../../../peer/check.ts';
import type { Rpc } from '../../../peer/port.ts';
import type { StatisticsByListener } from './proxies-port.ts';
import { sumStatistics } from './statistics.ts';

const method = 'network.balancerStatistics';
const timeoutMs = 5 * secondMs;
const checkRequest = checker('a request for statistics', BalancerStatisticsRequest);
const checkAnswer = checker("a load balancer's statistics", BalancerStatisticsAnswer);

export type ReadStatistics = (balancerId: string) => Promise<StatisticsByListener>;

interface StatisticsParts {
  readonly rpc: Pick<Rpc, 'handle' | 'request'>;
  readonly members: Pick<Members, 'list' | 'isReachable'>;
  /** Undefined on a host without a data plane. */
  readonly local: ReadStatistics | undefined;
}

/** A host that is down, does not answer or runs an older release counts as zero. */
export const openClusterStatistics = ({ rpc, members, local }: StatisticsParts): ReadStatistics => {
  const readLocal = coalesce(async (balancerId: string) => (await local?.(balancerId)) ?? {});
  rpc.handle(method, (_from, body) => readLocal(checkRequest(body).balancerId));
  const ask = (hostId: HostId, balancerId: string): Promise<StatisticsByListener> =>
    rpc
      .request(hostId, method, { balancerId }, { timeoutMs })
      .then(checkAnswer)
      .catch(() => ({}));
  return coalesce(async (balancerId: string) => {
    const hosts = members.list().filter(({ hostId }) => members.isReachable(hostId));
    return sumStatistics(await Promise.all(hosts.map(({ hostId }) => ask(hostId, balancerId))));
  });
};
