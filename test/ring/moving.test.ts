import test from 'ava';
import { paceSampleMs, paceSamplesMax } from '../../agent/ring/limits.ts';
import { moving } from '../../agent/ring/moving.ts';

const stepSeconds = paceSampleMs / 1_000;
const open = () => {
  let [nowMs, left] = [0, undefined];
  const move = moving({ monotonicMs: () => nowMs }, [{}, { progress: () => left }]);
  return (rows, bytes, copies = true) => {
    nowMs += paceSampleMs;
    left = { rows, bytes };
    move.look(copies);
    return move.now?.secondsLeft;
  };
};

test('moving: the slower of rows and bytes gives the time left', (t) => {
  for (const [rows, bytes, steps] of [
    [90, 50, 9],
    [50, 80, 4],
    [0, 0, 0],
    [100, 50, null],
    [50, 100, null],
  ]) {
    const step = open();
    t.is(step(100, 100), null);
    t.is(step(rows, bytes), steps && Math.ceil(steps * stepSeconds));
  }
});

test('moving: the pace is forgotten after a pause or a long stall', (t) => {
  const step = open();
  t.deepEqual([step(100, 0), step(90, 0, false), step(80, 0)], [null, undefined, null]);
  for (let steps = 1; steps < paceSamplesMax; steps++) t.is(step(40, 0), Math.ceil(steps * stepSeconds));
  t.is(step(40, 0), null);
});

test('moving: sizes are summed over the syncers that report them', (t) => {
  const syncer = { held: () => ({ rows: 1, bytes: 2 }), progress: () => ({ rows: 3, bytes: 4 }) };
  const [known, unknown] = [[syncer, {}, syncer], [{}]].map((all) => moving({ monotonicMs: () => 0 }, all));
  t.is(known.now, null);
  for (const move of [known, unknown]) move.look(true);
  t.deepEqual(known.held, { rows: 2, bytes: 4 });
  t.deepEqual([known.now, unknown.now], [{ rowsLeft: 6, bytesLeft: 8, secondsLeft: null }, null]);
});
