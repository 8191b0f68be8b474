/** `npm run sim:servers -- --from 1000 --seeds 300 [--trace]`: the model-based test of servers, for any seeds. */
import { parseArgs } from 'node:util';
import { runSeed } from './run.ts';

const { values } = parseArgs({
  options: {
    from: { type: 'string', default: '1' },
    seeds: { type: 'string', default: '100' },
    trace: { type: 'boolean' },
  },
});
const [from, count] = [Number(values.from), Number(values.seeds)];
if (!Number.isSafeInteger(from) || !Number.isSafeInteger(count) || count < 1)
  throw new Error('--from and --seeds take whole numbers');

const outcomes = {};
let failures = 0;
for (let seed = from; seed < from + count; seed += 1) {
  const { error, lines, requests } = await runSeed(seed);
  for (const { name, outcome } of requests) {
    outcomes[name] ??= { done: 0, failed: 0, refused: 0, unknown: 0 };
    outcomes[name][outcome] += 1;
  }
  if (values.trace && (error || count === 1)) console.log(lines.join('\n'));
  if (!error) continue;
  failures += 1;
  console.log(`Seed ${seed} failed: ${values.trace ? error.stack : error.message}`);
}
console.table(outcomes);
console.log(`${count - failures} of ${count} seeds passed.`);
process.exitCode = failures > 0 ? 1 : 0;
