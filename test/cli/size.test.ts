import test from 'ava';
import { decimalNote } from '../../cli/server/size.ts';

test('a size in powers of 1000 says what it gives, and how to get the round number', (t) => {
  t.regex(decimalNote('ram', '4GB'), /gives 3815 MiB. For 4096 MiB, write 4G$/);
  t.regex(decimalNote('disk', '100 gb'), /gives 94 GiB. For 100 GiB, write 100 g$/);
  for (const text of ['4G', '4GiB', '4096']) t.is(decimalNote('ram', text), undefined);
  t.is(decimalNote('disk', '4GB'), undefined);
});
