/** Planted bugs for the `failover` scenario. Each changes a part of every agent. */
import { aroundLeases } from '../whole/late-renewal.ts';

const withPermits = (change) => (cloud) =>
  cloud.onHypervisor.push(({ guard }) => {
    const { setPermits } = guard;
    guard.setPermits = (permits) => setPermits(change(permits));
  });

const thawOldTerms = withPermits((permits) => ({
  ...permits,
  machines: Object.fromEntries(Object.keys(permits.machines).map((id) => [id, permits.term])),
}));

const freezeLate = withPermits((permits) => ({ ...permits, untilMs: permits.untilMs + 15_000 }));

const resumeSource = (cloud) =>
  cloud.onHypervisor.push((hypervisor) => {
    const { power } = hypervisor;
    hypervisor.power = async (id) => {
      if ((await power(id)) === 'migrated') await hypervisor.setPower(id, 'running');
      return power(id);
    };
  });

const revokeBlindly = (cloud) =>
  cloud.onAgent.push((box) =>
    aroundLeases(box, (change, host, key, next) =>
      change(host, key, (lease) => (host === box.hostId ? next(lease) : { ...next(lease), isRevoked: true })),
    ),
  );

export const failoverBugs = {
  'a stale epoch accepted by a host that returns': { plant: thawOldTerms, opening: 'long isolation' },
  'a guard that freezes 15 s late': { plant: freezeLate, opening: 'long isolation' },
  'a lease that is revoked although it was just renewed': { plant: revokeBlindly, opening: 'late renewal' },
  'both sides resumed after a live migration': { plant: resumeSource, opening: 'nothing' },
};
