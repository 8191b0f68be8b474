import test from 'ava';
import { openInviteBook } from '../../agent/cluster/invite-book.ts';
import { fakeTables } from '../fake/tables.ts';
import { hostId } from '../membership/fake-network.ts';

const clock = { wallMs: () => 1_000_000 };
const invite = { token: '', inviteId: 'AAAAAAAAAAAAAAAA', expiresAtMs: 2_000_000 };

test('invites: two newcomers that show one invite to two hosts at once are one guest', async (t) => {
  const tables = fakeTables();
  // The register is one, whichever host asks it.
  const registers = tables.registers.bind(tables);
  const opened = registers({ name: 'invite' });
  const book = () => openInviteBook({ tables: { registers: () => opened as never }, clock });
  const [a, b] = [book(), book()];
  await a.add(invite);
  for (let round = 0; round < 20; round++) {
    const outcomes = await Promise.allSettled([
      a.consume(invite.inviteId, hostId(1)),
      b.consume(invite.inviteId, hostId(2)),
    ]);
    const lucky = outcomes.filter(({ status }) => status === 'fulfilled');
    t.is(lucky.length, 1);
    for (const outcome of outcomes)
      if (outcome.status === 'rejected') t.like(outcome.reason, { code: 'INVITE_REFUSED' });
  }
});

test('invites: one that nobody issued lets nobody in; one for a time says when it ends', async (t) => {
  const book = openInviteBook({ tables: fakeTables(), clock });
  await t.throwsAsync(book.consume(invite.inviteId, hostId(1)), { code: 'INVITE_REFUSED' });
  await book.add(invite, { hostLifeMs: 5_000 });
  t.deepEqual(await book.consume(invite.inviteId, hostId(1)), { expiresAtMs: 1_005_000 });
  t.deepEqual(await book.consume(invite.inviteId, hostId(1)), { expiresAtMs: 1_005_000 }, 'and again');
});

test('invites: racing hosts get exactly the allowed uses, and a retry costs none', async (t) => {
  const book = openInviteBook({ tables: fakeTables(), clock });
  await book.add(invite, { uses: 3 });
  const outcomes = await Promise.allSettled(
    [1, 1, 2, 3, 2, 4, 5].map((n) => book.consume(invite.inviteId, hostId(n))),
  );
  t.is(outcomes.filter(({ status }) => status === 'rejected').length, 2);
  t.like(await book.list(), [{ uses: 3, usedBy: [hostId(1), hostId(2), hostId(3)] }]);
});

test('invites: a revoked invite admits nobody, not even a host that used it before', async (t) => {
  const book = openInviteBook({ tables: fakeTables(), clock });
  const { id } = await book.add(invite, { uses: 3 });
  await book.consume(invite.inviteId, hostId(1));
  for (const wrong of ['', 'index', `${id}0`]) await t.throwsAsync(book.revoke(wrong), { code: 'NOT_FOUND' });
  await book.revoke(id);
  for (const n of [1, 2])
    await t.throwsAsync(book.consume(invite.inviteId, hostId(n)), { message: /revoked/ });
  t.deepEqual(await book.list(), []);
});

test('invites: a list of several pages is complete and drops the expired ones', async (t) => {
  const book = openInviteBook({ tables: fakeTables(), clock });
  for (let n = 0; n < 600; n++)
    await book.add({ ...invite, inviteId: String(n).padStart(16, '0'), expiresAtMs: clock.wallMs() + n });
  t.is((await book.list()).length, 599);
  await t.throwsAsync(book.consume('0'.repeat(16), hostId(1)), { code: 'INVITE_REFUSED' });
});

test('invites: a record of format 1 admits one host, and stays readable as format 1', async (t) => {
  const rows = fakeTables().registers({ name: 'invite' });
  const old = { expiresAtMs: invite.expiresAtMs, usedBy: null, hostLifeMs: null };
  await rows.change(invite.inviteId, '', () => old);
  const book = openInviteBook({ tables: { registers: () => rows }, clock });
  await book.consume(invite.inviteId, hostId(1));
  await t.throwsAsync(book.consume(invite.inviteId, hostId(2)), { message: /used up/ });
  t.deepEqual(await rows.get(invite.inviteId, ''), { ...old, usedBy: hostId(1) });
});
