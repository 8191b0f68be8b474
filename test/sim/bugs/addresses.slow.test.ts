import test from 'ava';
import { addressesScenario } from '../scenario/addresses.ts';
import { unvalidatedAddresses } from './addresses.ts';
import { isCaught } from './search.ts';

test.serial('an IP address claimed without validating the read', isCaught, {
  broken: addressesScenario(unvalidatedAddresses),
  sound: addressesScenario(),
  seen: /duplicate IP/,
});
