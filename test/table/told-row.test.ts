import test from 'ava';
import { isRegister, lwwFrom, registerFrom } from '../../agent/table/recovery/told-row.ts';
import { a, b, ballot, c, register, written } from './owner-rig.ts';

const hosts = [a, b, c];
const told = (states, cutoff = 0) =>
  new Map(states.map((state, at) => [hosts[at], { row: state && { state }, cutoff }]));

test('told row: the newest copy counts, unless it was collected and its group does not grow', (t) => {
  const [old, row, tombstone] = [written(4), written(5), written(5, null)];
  for (const [states, theirs, own, expected] of [
    [[row, old], 5, 5, row],
    [[old, row], 0, 0, row],
    [[row, undefined], 4, 0, row],
    [[row, undefined], 5, 0, null],
    [[tombstone, old], 0, 4, tombstone],
    [[tombstone, old], 0, 5, null],
  ]) {
    const from = (grows) => lwwFrom(told(states, theirs), { cutoff: own }, () => grows);
    t.deepEqual([from(false), from(true)], [expected, expected ?? states[0]]);
    t.false(isRegister(told(states)));
  }
});

test('told row: a register keeps its ballot only if a quorum holds it', (t) => {
  const isQuorum = (holds) => hosts.filter(holds).length >= 2;
  for (const [states, expected] of [
    [[register(2), register(2), undefined], register(2, 9)],
    [[register(1), register(2, 2, 7), register(1)], register(9, 9, 7)],
    [[register(0, 1), undefined], null],
  ]) {
    t.true(isRegister(told(states)));
    t.deepEqual(registerFrom(told(states), {}, ballot(9), isQuorum), expected);
  }
});
