import test from 'ava';
import { memoryKeyValue } from '../../../agent/store/memory-key-value.ts';
import { clocksScenario } from '../scenario/clocks.ts';
import { isCaught } from './search.ts';

const bugs = {
  "deleting by the host's own clock": { isDue: (clock, atMs) => atMs <= clock.own.wallMs() },
  "deleting by the majority's clocks after they have jumped": {
    isDue: (clock, atMs) => clock.known.hasMajority && atMs <= clock.wallMs(),
  },
  'stamping by clocks that are behind': { stamp: (clock) => clock.wallMs() },
  'forgetting the trusted time in a restart': { openStore: () => memoryKeyValue() },
};

for (const [bug, parts] of Object.entries(bugs))
  test.serial(bug, isCaught, {
    broken: clocksScenario(parts),
    sound: clocksScenario(),
    seen: /deleted early/,
  });
