import test from 'ava';
import { openGuesses } from '../../agent/identity/guesses.ts';
import { parseBase32, totpCode } from '../../agent/identity/totp.ts';
import { openTurns } from '../../agent/identity/turns.ts';
import { addMember, openHost, passwordAuth } from './world.ts';

const open = () => {
  const clock = { nowMs: 0, monotonicMs: () => clock.nowMs };
  const guess = openGuesses(clock, () => 3);
  const attempt = (address, subject, isRight) =>
    guess({ address, subject }, async () => isRight).catch(({ details }) => details.retryAfterSeconds);
  return { clock, attempt };
};

test('guesses: a pair is refused at the bound until its minute ends, also with the right password', async (t) => {
  const { clock, attempt } = open();
  for (let count = 0; count < 3; count++) t.false(await attempt('192.0.2.1', 'ann', false));
  clock.nowMs = 20_000;
  t.is(await attempt('192.0.2.1', 'ann', true), 40);
  t.true(await attempt('192.0.2.2', 'ann', true));
  t.true(await attempt('192.0.2.1', 'bob', true));
  clock.nowMs = 60_000;
  t.true(await attempt('192.0.2.1', 'ann', true));
});

test('guesses: of many at once only the bound is checked, and right ones are never refused', async (t) => {
  const { attempt } = open();
  const many = (subject, isRight) =>
    Promise.all(Array.from({ length: 300 }, () => attempt('2001:db8::1', subject, isRight)));
  t.is((await many('ann', false)).filter((answer) => answer === false).length, 4);
  t.true((await many('bob', true)).every((answer) => answer === true));
});

test('guesses: an address that tries many users keeps out only those who have never logged in from it', async (t) => {
  const { attempt } = open();
  await attempt('192.0.2.1', 'ann', true);
  for (let count = 0; count < 30; count++) t.false(await attempt('192.0.2.1', `user${count}`, false));
  t.is(await attempt('192.0.2.1', 'bob', true), 60);
  t.true(await attempt('192.0.2.1', 'ann', true));
});

test('guesses: many addresses against one user get one guess each, and the user still logs in', async (t) => {
  const { attempt } = open();
  for (let count = 0; count < 40; count++) t.false(await attempt(`192.0.2.${count}`, 'ann', false));
  t.is(await attempt('192.0.2.39', 'ann', false), 60);
  t.true(await attempt('198.51.100.1', 'ann', true));
});

test("guesses: another user at a guesser's address does not wait for its queue", async (t) => {
  const guess = openGuesses({ monotonicMs: () => 0 }, () => 30);
  const order = [];
  await Promise.all(
    [...'aaaaaaaab'].map((subject) =>
      guess({ address: '192.0.2.1', subject }, async () => order.push(subject)),
    ),
  );
  t.is(order.indexOf('b'), 2);
});

test('turns: a long queue of one owner does not delay another, and has a bound', async (t) => {
  const inTurn = openTurns({ runningMax: 1, runningPerOwnerMax: 1, waitingPerOwnerMax: 4 });
  const order = [];
  const outcomes = await Promise.allSettled(
    [...'aaaaaab'].map((owner) => inTurn(owner, async () => order.push(owner))),
  );
  t.is(order.join(''), 'aabaaa');
  t.like(outcomes[5], { reason: { code: 'RATE_LIMITED' } });
});

test('guesses: every route that checks a password, a code or a secret is bounded', async (t) => {
  const opened = await openHost(t, { guessesPerMinute: 3 });
  const { host, asAdmin, as } = opened;
  const [ann] = [await addMember(opened, 'ann'), await addMember(opened, 'bob')];
  const seed = 'JBSWY3DPEHPK3PXP';
  await asAdmin('POST', '/v3/credentials', { credential: { type: 'totp', user_id: ann.userId, blob: seed } });
  const made = await as(await host.login('ann', 'secret', 'ann-project'))(
    'POST',
    `/v3/users/${ann.userId}/application_credentials`,
    {
      application_credential: { name: 'ci' },
    },
  );
  const { id, secret } = made.body.application_credential;
  const post = (from, path, body) => host.call('POST', path, { body, headers: { 'x-forwarded-for': from } });
  const login = (from, body) => post(from, '/v3/auth/tokens', body);
  const withCode = (name, passcode) => ({
    auth: {
      identity: {
        ...passwordAuth(name, 'secret').auth.identity,
        methods: ['password', 'totp'],
        totp: { user: { id: ann.userId, passcode } },
      },
    },
  });
  const code = totpCode(parseBase32(seed), Date.now());
  const ways = [
    [3, 'secret', (from, text) => login(from, passwordAuth('ann', text))],
    [
      3,
      secret,
      (from, text) =>
        login(from, {
          auth: {
            identity: { methods: ['application_credential'], application_credential: { id, secret: text } },
          },
        }),
    ],
    [1, code, (from, text) => login(from, withCode('ann', text))],
    [
      3,
      'secret',
      (from, text) =>
        post(from, `/v3/users/${ann.userId}/password`, {
          user: { original_password: text, password: 'secret' },
        }),
    ],
  ];
  for (const [index, [allowed, right, send]] of ways.entries()) {
    const from = `192.0.2.${index}`;
    for (let count = 0; count < allowed; count++) t.is((await send(from, 'wrong')).status, 401);
    const refused = await send(from, right);
    t.like(refused, { status: 429, body: { error: { code: 429 } } });
    t.true(Number(refused.headers.get('retry-after')) > 1);
    t.true((await send('198.51.100.1', right)).status < 300);
  }
  const swift = host.identity.signIn(
    'req',
    { project: 'ann-project', user: 'ann', password: 'secret' },
    '192.0.2.0',
  );
  await t.throwsAsync(swift, { code: 'RATE_LIMITED' });

  // A name that does not exist answers alike, and another user's password uses up none of Ann's codes.
  for (const status of [401, 401, 401, 429])
    t.is((await login('192.0.2.8', passwordAuth('nobody', 'x'))).status, status);
  t.is((await login('192.0.2.9', withCode('bob', 'wrong'))).status, 401);
  t.is((await login('192.0.2.9', withCode('ann', totpCode(parseBase32(seed), Date.now())))).status, 201);
});

test('guesses: those at a locked account count too', async (t) => {
  const { host } = await openHost(t, { guessesPerMinute: 3, lockoutFailures: 1 });
  for (const status of [401, 401, 401, 429])
    t.is(
      (await host.call('POST', '/v3/auth/tokens', { body: passwordAuth('admin', 'wrong') })).status,
      status,
    );
});
