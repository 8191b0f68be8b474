import { testSeeds } from './seed-tests.ts';

testSeeds(5, 10);
