/** Every seam below an agent breaks in turn, on one host of three. See docs/design/simulator.md. */
import test from 'ava';
import { listSeams, sweepSeam } from './run.ts';
import { eventNames } from './trio.ts';

const seams = await listSeams();

test('sweep: it finds members at every depth, and the programs', (t) => {
  for (const name of ['download', 'files.write', 'hypervisor.buses.find', 'program qemu', 'program nft'])
    t.true(seams.includes(name), name);
});

for (const [index, name] of seams.entries())
  test.serial(`sweep: servers run although ${name} fails or hangs on one host`, async (t) => {
    // Only the first event meets a host that does not know of its fault, so the seams begin with different ones.
    const all = ['create', 'live migration', 'failover'];
    const events = [...all.slice(index % all.length), ...all.slice(0, index % all.length)];
    const plan = { events, restarts: true, seed: 1 + index };
    const { violation, wasAwaited } = await sweepSeam(name, 'fails', plan);
    t.is(violation, undefined);
    // Otherwise the run would be the same again.
    if (wasAwaited) t.is((await sweepSeam(name, 'hangs', plan)).violation, undefined);
  });

for (const name of ['program qemu', 'program nft', 'program disk process'])
  for (const event of eventNames)
    test.serial(
      `sweep: "${event}" finds that ${name} is broken, and the host recovers by itself`,
      async (t) => {
        for (const mode of ['fails', 'hangs'] as const)
          t.is((await sweepSeam(name, mode, { events: [event] })).violation, undefined, mode);
      },
    );
