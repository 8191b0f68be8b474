/** Planted bugs for the `failover` scenario. Each replaces parts of a host. */
import { instead } from '../instead.ts';

const withPermits = (change) => (parts) => {
  const { guard } = parts.hypervisor;
  const setPermits = (permits) => guard.setPermits(change(permits));
  return { ...parts, hypervisor: { ...parts.hypervisor, guard: { ...guard, setPermits } } };
};

const thawOldTerms = withPermits((permits) => ({
  ...permits,
  machines: Object.fromEntries(Object.keys(permits.machines).map((id) => [id, permits.term])),
}));

const freezeLate = withPermits((permits) => ({ ...permits, untilMs: permits.untilMs + 15_000 }));

const resumeSource = (parts) => {
  const { hypervisor } = parts;
  const power = async (id) => {
    if ((await hypervisor.power(id)) === 'migrated') await hypervisor.setPower(id, 'running');
    return hypervisor.power(id);
  };
  return { ...parts, hypervisor: { ...hypervisor, power } };
};

const revokeBlindly = (parts) => {
  const registers = (schema) => {
    const table = parts.tables.registers(schema);
    const change = (host, key, next) =>
      table.change(host, key, (lease) =>
        host === parts.rpc.self ? next(lease) : { ...next(lease), isRevoked: true },
      );
    return schema.name === 'host-lease' ? instead(table, { change }) : table;
  };
  return { ...parts, tables: instead(parts.tables, { registers }) };
};

const longIsolation = { faults: ['isolate'], everyMs: 25_000, lastMs: [45_000] };

export const failoverBugs = {
  'a stale epoch accepted by a host that returns': {
    plant: thawOldTerms,
    focus: { ...longIsolation, powerDelayMs: 4_000 },
  },
  'a guard that freezes 15 s late': { plant: freezeLate, focus: longIsolation },
  'a lease that is revoked although it was just renewed': { plant: revokeBlindly },
  'both sides resumed after a live migration': { plant: resumeSource },
};
