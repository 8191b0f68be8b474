/** Each copy of a load balancer has loops of its own, so one that is slow or fails holds up no other. */
import { type CheckResult, hostFinding } from '../../../../proto/finding.ts';
import { hasHaproxy, missingHaproxy } from './haproxy/process.ts';
import type { Proxies, ProxyParts } from './proxies-port.ts';
import { type RunningCopy, startCopy } from './running-copy.ts';

export const openProxies = (parts: ProxyParts): Proxies => {
  const copies = new Map<string, RunningCopy>();
  let isStopped = false;

  const findingsOf = ([id, copy]: [string, RunningCopy]): CheckResult[] => {
    const problem = copy.programs()?.outcome()?.problem;
    const text = `Cannot configure load balancer ${id}: ${problem}`;
    return problem ? [hostFinding('NETWORK_RESOURCE_FAILED', text, { type: 'load balancer', id })] : [];
  };

  return {
    async retain(balancerIds) {
      const unwanted = [...copies].filter(([id]) => !balancerIds.has(id));
      for (const [id] of unwanted) copies.delete(id);
      await Promise.all(unwanted.map(([, copy]) => copy.end()));
    },
    run(wanted) {
      for (const copy of isStopped ? [] : wanted) {
        const known = copies.get(copy.spec.id);
        if (known) known.update(copy);
        else copies.set(copy.spec.id, startCopy(parts, copy));
      }
    },
    failedUdpMembers: (balancerId) => copies.get(balancerId)?.failedUdpMembers(),
    statistics: async (balancerId) => (await copies.get(balancerId)?.programs()?.statistics()) ?? {},
    problems: () => [
      ...(hasHaproxy()
        ? []
        : [
            hostFinding(
              'NETWORK_PROBLEM',
              `It cannot run load balancers: ${missingHaproxy}. Run "apt-get install haproxy"`,
            ),
          ]),
      ...[...copies].flatMap(findingsOf),
    ],
    async stop() {
      isStopped = true;
      await Promise.all([...copies.values()].map((copy) => copy.stop()));
    },
  };
};
