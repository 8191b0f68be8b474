/** Planted bugs for the `failover` scenario. Each replaces parts of a host. */

const withPermits = (change) => (parts) => {
  const { guard } = parts.hypervisor;
  const setPermits = (permits) => guard.setPermits(change(permits));
  return { ...parts, hypervisor: { ...parts.hypervisor, guard: { ...guard, setPermits } } };
};

export const failoverBugs = {
  'a stale epoch accepted: a returning host thaws the machines of a revoked term': withPermits((permits) => ({
    ...permits,
    machines: Object.fromEntries(Object.keys(permits.machines).map((id) => [id, permits.term])),
  })),
  'a guard that freezes 15 s late': withPermits((permits) => ({
    ...permits,
    untilMs: permits.untilMs + 15_000,
  })),
  'both sides resumed after a live migration': (parts) => {
    const { hypervisor } = parts;
    const power = async (id) => {
      if ((await hypervisor.power(id)) === 'migrated') await hypervisor.setPower(id, 'running');
      return hypervisor.power(id);
    };
    return { ...parts, hypervisor: { ...hypervisor, power } };
  },
};
