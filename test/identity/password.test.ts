import test from 'ava';
import { openPasswords } from '../../agent/identity/password.ts';

test('a password is hashed with argon2id at 19 MiB and two passes', async (t) => {
  const passwords = await openPasswords();
  const stored = await passwords.hash('secret', 'p1');
  t.regex(stored, /^\$argon2id\$v=19\$m=19456,t=2,p=1\$/);
  t.true(await passwords.verify(stored, 'secret', 'p1'));
  t.false(await passwords.verify(stored, 'other', 'p1'));
});
