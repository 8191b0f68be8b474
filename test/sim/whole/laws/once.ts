/** The law Once at each step of a hypervisor, where `guests.ts` looks only every few seconds: no server runs twice, or from outdated memory. */
import type { Cloud } from '../cloud.ts';
import { runsOn } from '../guests.ts';

/** Call it before the agents start. */
export const watchMemory = (cloud: Cloud): void => {
  const fail = (text: string) => cloud.world.fail(new Error(`Once: ${text}`));
  /** By server: the machine that runs it now, and the memory that it last ran with. */
  const [running, latest] = [new Map(), new Map()];
  let runCount = 0;
  const look = () => {
    for (const id of new Set(cloud.boxes.flatMap(({ machines }) => [...machines.keys()]))) {
      const [first, second] = cloud.boxes.filter((box) => runsOn(box, id));
      if (second) fail(`server ${id} runs on ${first.name} and on ${second.name}`);
      const [machine, before] = [first?.machines.get(id), running.get(id)];
      running.set(id, machine);
      if (!machine || (machine === before && machine.memory === latest.get(id))) continue;
      if (machine.memory.startsWith('run') && machine.memory !== latest.get(id))
        fail(`server ${id} has resumed from outdated memory on ${first.name}`);
      // Every copy that was made until now is outdated.
      machine.memory = `run ${++runCount}`;
      latest.set(id, machine.memory);
    }
  };
  const watch = (part, name: string) => {
    const step = part[name];
    part[name] = (...given) => {
      look();
      return step(...given).finally(look);
    };
  };
  cloud.onHypervisor.push((hypervisor) => {
    watch(hypervisor, 'setPower');
    watch(hypervisor.guard, 'setPermits');
  });
};
