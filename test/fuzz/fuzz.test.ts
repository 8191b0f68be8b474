import test from 'ava';
import { fuzz, tryInput } from './run.ts';
import { search } from './search.ts';
import { type Target, valueTarget } from './target.ts';
import { openTargets } from './targets.ts';

// All are serial, because they measure this thread's memory and CPU time, and one changes Object.prototype.
test.serial('fuzz: every decoder takes its own samples', async (t) => {
  const targets = await openTargets();
  t.teardown(async () => {
    for (const target of targets) await target.close?.();
  });
  for (const target of targets)
    for (const sample of target.valid) await t.notThrowsAsync(async () => target.run(sample), target.name);
});

test.serial(
  "fuzz: what is bent is refused in the decoder's own words, in time, and leaves nothing behind",
  search(12_000),
);

let held: unknown[] = [];
const bad = (run: (value: unknown) => unknown, state?: () => string): Target =>
  valueTarget({ name: 'bad', refusals: ['BAD_REQUEST'], run, ...(state ? { state } : {}) }, [
    { a: [1, 2], b: 'x' },
  ]);

test.serial(
  'fuzz: a decoder that throws a foreign error, hangs, changes its world or a prototype is caught',
  async (t) => {
    let changes = 0;
    const planted: Readonly<Record<string, Target>> = {
      threw: bad((value) => (value as { a: { length: number } }).a.length),
      took: bad(() => {
        const start = process.threadCpuUsage().user;
        while (process.threadCpuUsage().user - start < 300_000);
      }),
      'changed something': bad(
        (value) => {
          changes++;
          return decodeURIComponent(String((value as { b?: unknown } | null)?.b ?? '%'));
        },
        () => String(changes),
      ),
      prototype: bad((value) => Object.assign(Object.prototype, value)),
    };
    for (const [word, target] of Object.entries(planted)) {
      let fault: string | undefined;
      for (let number = 0; number < 200 && fault === undefined; number++)
        fault = (await tryInput(target, number)).fault;
      for (const key of Object.keys(Object.prototype)) Reflect.deleteProperty(Object.prototype, key);
      t.regex(fault ?? 'none', word === 'changed something' ? /threw|changed something/ : new RegExp(word));
    }
  },
);

test.serial('fuzz: a decoder that keeps what it is given is caught', async (t) => {
  const leaky = bad(() => held.push(new Uint8Array(64 * 1024)));
  const { failures } = await fuzz([leaky], { from: 0, inputs: 2_000 });
  held = [];
  t.like(failures, [{ target: 'memory' }]);
});
