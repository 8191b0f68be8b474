/** Every program that servers need breaks in turn, on one host of three. See docs/design/simulator.md. */
import test from 'ava';
import { programsFor } from '../programs.ts';
import { listSeams, sweepAll, sweepSeam } from './run.ts';
import { eventNames } from './trio.ts';

const programs = (await listSeams()).used.filter((name) => name.startsWith('program '));

test('sweep: its events start every program of the model', (t) => {
  for (const name of [...Object.values(programsFor).flat(), 'ip', 'true'])
    t.true(programs.includes(`program ${name}`), name);
});

sweepAll(test, programs);

for (const name of ['program qemu', 'program nft', 'program disk process'])
  for (const event of eventNames)
    test.serial(
      `sweep: "${event}" finds that ${name} is broken, and the host recovers by itself`,
      async (t) => {
        for (const mode of ['fails', 'hangs'] as const)
          t.is((await sweepSeam(name, mode, { events: [event] })).violation, undefined, mode);
      },
    );
