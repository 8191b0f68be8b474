/** A few seeds. `npm run sim:servers` runs any number, and `--trace` shows what happened in one. */
import { testSeeds } from './seed-tests.ts';

testSeeds(1, 4);
