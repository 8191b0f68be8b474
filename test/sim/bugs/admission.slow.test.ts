import test from 'ava';
import { admissionScenario } from '../scenario/admission.ts';
import { checkThenCount, readThenPlace } from './admission.ts';
import { isCaught } from './search.ts';

test.serial('a quota checked before the server is counted', isCaught, {
  broken: admissionScenario(checkThenCount),
  sound: admissionScenario(),
  seen: /exceed the quota/,
});

test.serial('a host chosen from a read of the server group', isCaught, {
  broken: admissionScenario(readThenPlace),
  sound: admissionScenario(),
  seen: /affinity group/,
});
