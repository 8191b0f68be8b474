/** The soak's verdicts, on made-up samples. */
import test from 'ava';
import { minuteMs } from '../../proto/units.ts';
import { gauges, judgeLevels, overdueCounter } from './levels.ts';
import { parseOptions } from './options.ts';
import { renderReport } from './report.ts';
import { newResult, verdictOf } from './result.ts';

const sample = (minutes, phase, second = {}) => ({
  atMs: minutes * minuteMs,
  phase,
  hosts: Object.fromEntries(Object.keys(gauges).map((name) => [name, [100, second[name] ?? 100]])),
  cores: 0.5,
  cpuPressure: 0.1,
});
const resultOf = ({ rest = {}, end = {}, minutes = [10, 80, 110], ...more } = {}) => {
  const samples = [
    sample(0, 'empty'),
    ...minutes.map((at) => sample(at, 'rest', rest)),
    sample(120, 'empty', end),
  ];
  return {
    ...newResult({ hours: 2, seed: 1 }),
    state: 'ended',
    samples,
    levels: judgeLevels(samples),
    ...more,
  };
};
const verdict = (settings) => verdictOf(resultOf(settings));

test('a run that ends at its levels passes', (t) => {
  t.deepEqual(verdict(), { status: 0, text: 'Passed: 0 violations' });
});

test('any gauge that has doubled on one host fails the run', (t) => {
  for (const [name, { title }] of Object.entries(gauges)) {
    const { status, text } = verdict({ end: { [name]: 200 } });
    t.is(status, 1);
    t.true(text.endsWith(`level: ${title.toLowerCase()}`));
  }
});

test('memory may warm up in the first round, but one link that stays is a leak', (t) => {
  t.is(verdict({ rest: { memory: 200 }, end: { memory: 200 } }).status, 0);
  t.is(verdict({ rest: { links: 101 }, end: { links: 101 } }).status, 1);
});

test('a deleted row is overdue when it has stayed for 90 minutes, however many others come', (t) => {
  const count = overdueCounter();
  t.is(count(['stays', 'goes'], 0), 0);
  t.is(count(['stays', 'new'], 89 * minuteMs), 0);
  t.is(count(['stays', 'new', 'goes'], 90 * minuteMs), 1);
});

test('a run that ends soon after its first rest says what it could not judge', (t) => {
  t.regex(verdict({ minutes: [31, 80] }).text, /too short to judge overdue deleted rows$/);
});

test('an interrupted run is no pass, and has a report even without a sample', (t) => {
  const result = resultOf({ state: 'interrupted', samples: [], levels: [] });
  t.is(verdictOf(result).status, 130);
  t.regex(renderReport(result), /Interrupted: 0 violations/);
});

test('a violation fails the run, and is shown as text', (t) => {
  const result = resultOf({ violations: [{ atMs: 0, about: 'image', what: '<h1>503' }] });
  t.is(verdictOf(result).status, 1);
  t.true(renderReport(result).includes('image: &#60;h1&#62;503'));
});

test('hours may be a fraction, and bad arguments are refused by name', (t) => {
  t.like(parseOptions(['--hours', '0.25', '--seed', '7']), { hours: 0.25, seed: 7 });
  for (const hours of ['', '0', '-1', '2h', 'Infinity', '25'])
    t.throws(() => parseOptions([`--hours=${hours}`]), { message: /^--hours takes/ });
  t.throws(() => parseOptions([]), { message: /^--hours takes/ });
  t.throws(() => parseOptions(['--hours=1', '--seed=1.5']), { message: /^--seed takes/ });
  t.throws(() => parseOptions(['--minutes=1']), { message: /--minutes/ });
});
