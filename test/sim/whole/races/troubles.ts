/** The faults of the scenario `servers`: steps of the hypervisor that fail, calls to tables that get no answer, and one troubled host. */
import { ShoalError } from '../../../../proto/error.ts';
import { secondMs } from '../../../../proto/units.ts';
import type { Cloud } from '../cloud.ts';
import { harm } from '../faults.ts';
import { hostOf } from '../workload/servers.ts';

/** A deletion is never given up, so `destroy` is not among them. */
export const driverSteps = 'define running stopped paused attach detach fill export suspend twin send'.split(
  ' ',
);
/** Instance actions are the judge, so they lose nothing. */
const lossyTables = /^(server(?!-event)|compute-|block-storage|network\.|image|disk)/;

/** Call it before the agents start. The result's fields say what fails now. */
export const openTroubles = (cloud: Cloud) => {
  const { world } = cloud;
  const random = world.random.fork();
  const troubles = { stepFailureRate: 0, lossRate: 0, broken: undefined };
  cloud.onHypervisor.push((hypervisor) => {
    const { onStep } = hypervisor;
    hypervisor.onStep = async (step, id) => {
      await onStep(step, id);
      const isBroken = step === troubles.broken?.step;
      if (!isBroken && !random.chance(troubles.stepFailureRate)) return;
      world.fault('failed step');
      const code = isBroken ? troubles.broken.code : random.pick(['INTERNAL', 'INTERNAL', 'TIMEOUT']);
      throw new ShoalError(code, `Injected: cannot do "${step}" for ${id}`);
    };
  });
  /** The caller cannot know whether the call took effect. */
  const unreliably =
    (call) =>
    async (...given) => {
      if (troubles.lossRate === 0 || !random.chance(troubles.lossRate)) return call(...given);
      if (random.chance(0.5)) await call(...given);
      world.fault('lost answer of a table');
      throw new ShoalError('QUORUM_MISSED', 'Injected: no answer');
    };
  cloud.onAgent.push(({ agent }) => {
    for (const { schema, table } of agent.declaredTables())
      for (const name of ['get', 'put', 'delete', 'change', 'range'])
        if (lossyTables.test(schema.name) && table[name]) table[name] = unreliably(table[name]);
  });
  return troubles;
};

const slowDown = ({ ailments }) => {
  ailments.stepDelayMs = 8 * secondMs;
  return () => {
    ailments.stepDelayMs = 0;
  };
};

/** Half of the time, the host of that server. Resolves when the trouble has ended. */
export const troubleHost = async (cloud: Cloud, random, serverId: string): Promise<void> => {
  const { site } = cloud;
  const kind = random.pick(['none', 'slow', 'agent killed', 'agent restarted', 'power cut', 'power cut']);
  await cloud.sleep(random.between(0, 25 * secondMs));
  if (kind === 'none' || !cloud.world.allows('fault')) return;
  const box = (random.chance(0.5) && hostOf(cloud, serverId)) || random.pick(site.boxes);
  const end = kind === 'slow' ? slowDown(box) : harm(cloud, kind, box, random, site);
  await cloud.sleep(random.pick([random.between(0, 10), random.between(15, 45)]) * secondMs);
  end();
};
