import { createCipheriv, hkdfSync } from 'node:crypto';
import test from 'ava';
import { openCipher } from '../../../agent/disk/cipher.ts';
import { openSessions } from '../../../agent/object/s3/sts/session.ts';
import { isOneVault, openSeals } from '../../../agent/object/seal.ts';
import { drawKeys, heldKeysOf, secretId, wrapKeys } from '../../../agent/peer/keys/key-set.ts';
import {
  dataKeyOf,
  hasDataKeys,
  portableKeys,
  restoredKeys,
} from '../../../agent/peer/keys/portable-keys.ts';
import { systemChance as chance } from '../../../agent/runtime/system/chance.ts';
import { hostFinding } from '../../../proto/finding.ts';
import { formerSecretsMax, generationMax } from '../../../proto/message/keys.ts';
import { hourMs, minuteMs, secondMs } from '../../../proto/units.ts';
import { fakeSigner } from '../../fake/signer.ts';
import { foundingSecret, issueAt, openRig } from './rig.ts';

const rotate = (rig, host, overlapMs) => rig.run(host.keys.rotate(overlapMs).then(host.keys.status));
const secretsOf = (host) => host.keyring.accepted().map(({ secret }) => secret);

test('keys: the old ones count until the overlap ends, and old data stays readable', async (t) => {
  const rig = openRig(3);
  const [a, b] = rig.hosts;
  const old = await issueAt(a);
  const status = await rotate(rig, a, minuteMs);
  t.like(status, { state: 'overlap', generation: 1, overlapEndsAtMs: status.rotatedAtMs + minuteMs });
  t.is(rig.revocations, 1);
  const fresh = await issueAt(a);
  t.deepEqual([old.key, fresh.key], ['project', 'project/1']);
  await rig.pass(status.overlapEndsAtMs - rig.nowMs() - 1);
  t.true(await old.isAcceptedAt(b));
  // The end needs neither a quorum nor another host.
  b.isCutOff = true;
  await rig.pass(1);
  t.deepEqual([await old.isAcceptedAt(b), await fresh.isAcceptedAt(b)], [false, true]);
  t.true(old.isReadAt(b) && fresh.isReadAt(b));
  t.like(await rig.run(a.keys.status()), { state: 'settled', overlapEndsAtMs: status.overlapEndsAtMs });
  t.false(JSON.stringify(a.disk).includes(foundingSecret));
  t.false(JSON.stringify(await rig.register.get('keys', '')).includes(a.disk.secret), 'rows hold no secret');
});

const crashes = {
  'dies for good': (rig, host) => rig.kill(host),
  restarts(rig, host) {
    rig.kill(host);
    rig.boot(host);
  },
  'loses power with all others'(rig) {
    for (const host of rig.hosts) crashes.restarts(rig, host);
  },
};
for (const [what, crash] of Object.entries(crashes))
  test(`keys: at each step, the host that takes it ${what}`, async (t) => {
    const generations = new Set();
    for (let crashAt = 1, where = 'start'; where; crashAt++) {
      const rig = openRig(3);
      const up = () => rig.hosts.filter((host) => host.handlers);
      const issued = [];
      let steps = 0;
      where = '';
      rig.onStep = (host, name) => {
        if (name === 'after save') issued.push(issueAt(host));
        if (++steps !== crashAt) return;
        where = `${host.name} ${name}`;
        crash(rig, host);
      };
      const outcome = await rotate(rig, rig.hosts[0], hourMs).catch(() => undefined);
      await rig.pass(minuteMs);
      const { current, next } = up()[0].keyring.held();
      generations.add(current.generation);
      t.is(next, undefined, where);
      t.true(!outcome || current.generation > 0, where);
      for (const host of up()) t.deepEqual(heldKeysOf(host.disk), up()[0].keyring.held(), where);

      rig.onStep = () => {};
      for (const host of rig.hosts) if (!host.handlers) rig.boot(host);
      await rotate(rig, rig.hosts[1], hourMs);
      for (const each of await Promise.all(issued))
        for (const host of rig.hosts) t.true(each.isReadAt(host) && (await each.isAcceptedAt(host)), where);
    }
    t.deepEqual([...generations].sort(), [0, 1, 2], 'not begun, finished, and drawn again');
  });

test('keys: no host uses new keys before every host that is up accepts them', async (t) => {
  const rig = openRig(5);
  const [slow] = rig.hosts.slice(-1);
  const startMs = rig.nowMs();
  rig.onStep = (host, name) => {
    if (host === slow && name === 'before keys.fetch' && rig.nowMs() < startMs + 2_500)
      throw new Error('overloaded');
    const newest = Math.max(...rig.hosts.map(({ keyring }) => keyring.held().current.generation));
    for (const { keyring } of rig.hosts) t.true(keyring.accepted().at(-1).generation >= newest);
  };
  t.like(await rotate(rig, rig.hosts[0], 0), { generation: 1 });
});

test('keys: two operators at once both succeed, and the shorter overlap wins', async (t) => {
  const rig = openRig(3);
  const [a, b, c] = rig.hosts;
  const old = await issueAt(c);
  await rig.run(Promise.all([a.keys.rotate(0), b.keys.rotate(hourMs), a.keys.rotate(hourMs)]));
  const { state, hosts } = await rig.run(c.keys.status());
  t.deepEqual([state, ...hosts.map(({ keys }) => keys)], ['settled', 'current', 'current', 'current']);
  for (const host of rig.hosts) t.deepEqual(secretsOf(host), [a.disk.secret]);
  t.true(old.isReadAt(a));
});

test('keys: overlaps run side by side up to a limit, and none outlasts a later one', async (t) => {
  const rig = openRig(3);
  const [a, b] = rig.hosts;
  const issued = [];
  while (issued.length < formerSecretsMax) {
    issued.push(await issueAt(a));
    await rotate(rig, a, issued.length < formerSecretsMax ? hourMs : minuteMs);
  }
  await t.throwsAsync(rotate(rig, a, hourMs), { code: 'CONFLICT', message: /--end-overlap/ });
  for (const each of issued) t.true(await each.isAcceptedAt(b));
  await rig.pass(minuteMs);
  for (const each of issued) t.deepEqual([await each.isAcceptedAt(b), each.isReadAt(b)], [false, true]);
});

test('keys: an overlap that is ended is over also where the clock is behind', async (t) => {
  const rig = openRig(3);
  const [a, b] = rig.hosts;
  b.skewMs = -hourMs;
  await rotate(rig, a, hourMs);
  t.like(await rig.run(a.keys.endOverlap().then(a.keys.status)), { overlapEndsAtMs: rig.nowMs() });
  t.deepEqual(secretsOf(b), [a.disk.secret]);
  await rotate(rig, a, 0);
  t.deepEqual(secretsOf(b), [a.disk.secret]);
});

test('keys: a host that missed two rotations accepts no old token, not even as its first request', async (t) => {
  const rig = openRig(3);
  const [a, , c] = rig.hosts;
  const old = await issueAt(a);
  rig.kill(c);
  await rotate(rig, a, 0);
  const between = await issueAt(a);
  t.is((await rotate(rig, a, hourMs)).hosts[2].keys, 'down');
  rig.boot(c);
  t.throws(() => between.isReadAt(c), { code: 'BUSY' });
  t.false(await old.isAcceptedAt(c));
  t.true((await between.isAcceptedAt(c)) && between.isReadAt(c) && old.isReadAt(c));
});

test('keys: hosts that are cut off, or join with the old keys at any step, catch up', async (t) => {
  for (let joinAt = 1; joinAt < 40; joinAt += 3) {
    const rig = openRig(5);
    const [a, b] = rig.hosts;
    let steps = 0;
    b.isCutOff = true;
    rig.onStep = () => ++steps === joinAt && rig.add({ secret: foundingSecret });
    await rotate(rig, a, hourMs);
    b.isCutOff = false;
    await rig.pass(10 * secondMs);
    t.is(rig.hosts.length, 6);
    for (const host of rig.hosts) t.deepEqual(host.disk, a.disk);
  }
});

test('keys: a host that missed a removal neither gets nor draws keys that it could pass on', async (t) => {
  const rig = openRig(4);
  const [a, b, stale, removed] = rig.hosts;
  rig.kill(stale);
  rig.setRoster([a, b, stale]);
  await rotate(rig, a, 0);
  rig.boot(stale);
  await rig.pass(10 * secondMs);
  const fetched = await removed.request(stale.hostId, 'keys.fetch', { version: 99, digest: null });
  t.is(fetched.current.secret, foundingSecret);
  t.is((await rig.run(a.keys.status())).hosts[2].keys, 'behind');
  t.regex(stale.keys.problems()[0].text, /Cannot get the rotated keys/);
  t.like(stale.keys.problems(), [{ code: 'KEYS_PROBLEM', reason: 'KEYS_NOT_FETCHED' }]);
  rig.learnRoster(stale, a);
  await rig.pass(10 * secondMs);
  t.deepEqual([stale.disk, stale.keys.problems()], [a.disk, []]);

  const other = openRig(4);
  other.kill(other.hosts[2]);
  other.setRoster(other.hosts.slice(0, 3));
  other.boot(other.hosts[2]);
  await t.throwsAsync(rotate(other, other.hosts[2], 0), { message: /roster of this host is out of date/ });
});

test('keys: a proposal that a removed host has left is replaced, not finished', async (t) => {
  const rig = openRig(4);
  const [a, b, c, removed] = rig.hosts;
  rig.onStep = (host, name) => name === 'before revoke' && host === removed && rig.kill(removed);
  await t.throwsAsync(rotate(rig, removed, hourMs));
  rig.setRoster([a, b, c]);
  await rotate(rig, a, 0);
  t.false(secretsOf(removed).includes(a.disk.secret));
  t.is(a.keyring.held().current.generation, 2, 'and its number is not used again');
});

test('keys: keys that the record does not name, or that drop a data key, are refused', async (t) => {
  const rig = openRig(3);
  const [a, b, liar] = rig.hosts;
  rig.kill(b);
  await rotate(rig, a, 0);
  const keys = { current: drawKeys(chance, heldKeysOf(b.disk).current, 1), former: [] };
  rig.kill(a);
  rig.boot(b);
  for (const answer of [keys, null, { current: 1 }]) {
    liar.handlers.set('keys.fetch', () => answer);
    await t.throwsAsync(b.keys.sync(), { code: 'UNREACHABLE' });
  }
  const current = wrapKeys(keys.current.secret, chance.bytes(64));
  liar.handlers.set('keys.fetch', () => ({ current, former: [] }));
  await rig.register.change('keys', '', (row) => ({
    ...row,
    current: { generation: 1, id: secretId(current.secret) },
  }));
  await t.throwsAsync(b.keys.sync(), { code: 'DAMAGED' });
  t.deepEqual(secretsOf(b), [foundingSecret]);
});

test('keys: a full disk does not keep the old keys alive, but a majority must store the new ones', async (t) => {
  const rig = openRig(3);
  const [a, b, c] = rig.hosts;
  c.isFull = true;
  t.is((await rotate(rig, a, 0)).hosts[2].keys, 'behind');
  t.deepEqual(
    [secretsOf(c), c.keys.problems()],
    [[a.disk.secret], [hostFinding('KEYS_NOT_STORED', 'The disk is full')]],
  );
  b.isFull = true;
  await t.throwsAsync(rotate(rig, a, 0), { message: /finishes by itself/ });
  t.is(a.keyring.held().current.generation, 1);
  [b.isFull, c.isFull] = [false, false];
  await rig.pass(minuteMs);
  for (const host of rig.hosts) t.is(host.disk.keys.current.generation, 2);
});

test('keys: a hung disk neither keeps the old keys alive nor holds up rotations', async (t) => {
  const rig = openRig(3);
  const [a, , c] = rig.hosts;
  const before = await rig.run(issueAt(a));
  c.isHung = true;
  const twice = a.keys.rotate(0).then(() => a.keys.rotate(0));
  await rig.pass(35_000);
  t.false(await rig.run(before.isAcceptedAt(c)));
  t.is(c.keyring.held().current.generation, 2);
  await twice;
  t.is((await rig.run(a.keys.status())).hosts[2].keys, 'behind');
  t.like(c.keys.problems(), [
    hostFinding('KEYS_NOT_STORED', 'Cannot store the keys: the disk does not answer'),
  ]);
  c.isHung = false;
  await rig.pass(minuteMs);
  t.deepEqual([c.disk, c.keys.problems()], [a.disk, []]);
});

test('keys: nothing changes during an upgrade, without a majority, or past the last generation', async (t) => {
  const old = openRig(3, { level: 6 });
  await t.throwsAsync(rotate(old, old.hosts[0], 0), { code: 'CONFLICT', message: /every host is upgraded/ });
  const rig = openRig(4);
  for (const host of rig.hosts.slice(2)) rig.kill(host);
  await t.throwsAsync(rotate(rig, rig.hosts[0], 0), { code: 'QUORUM_MISSED' });
  for (const each of [old, rig]) t.is(await each.register.get('keys', ''), undefined);

  const current = drawKeys(chance, heldKeysOf({ secret: foundingSecret }).current, generationMax - 1);
  const aged = openRig(3, { facts: { secret: current.secret, keys: { current, former: [] } } });
  t.like(await rotate(aged, aged.hosts[0], 0), { generation: generationMax });
  t.deepEqual(aged.hosts[1].disk, aged.hosts[0].disk);
  await t.throwsAsync(rotate(aged, aged.hosts[0], 0), { code: 'CONFLICT' });
});

test('keys: backups from before and after a rotation restore, and a restored cluster rotates', async (t) => {
  const rig = openRig(1);
  const [a] = rig.hosts;
  const [old, first] = [await issueAt(a), portableKeys(a.disk)];
  await rotate(rig, a, hourMs);
  const [fresh, second] = [await issueAt(a), portableKeys(a.disk)];
  t.deepEqual([hasDataKeys(second, first), hasDataKeys(first, second)], [true, false]);
  t.true(fresh.isReadAt({ cipher: openCipher(dataKeyOf(second), chance, () => true) }));
  for (const [keys, data, secrets] of [
    [first, [old], [foundingSecret]],
    [second, [old, fresh], secretsOf(a)],
  ]) {
    const restored = openRig(1, { facts: restoredKeys(keys) });
    const [host] = restored.hosts;
    await restored.pass(10 * secondMs);
    t.deepEqual(secretsOf(host), secrets);
    await rotate(restored, host, 0);
    for (const each of data) t.true(each.isReadAt(host));
    t.false(hasDataKeys(portableKeys(host.disk), second) && keys === first, 'the two have parted');
  }
});

test('keys: objects get the new data key, and S3 sessions last until the overlap ends', async (t) => {
  const rig = openRig(1);
  const [a] = rig.hosts;
  const seals = openSeals(a.keyring.dataKeys, chance, () => true);
  const holder = { secret: 'secret', principal: { user: { id: 'user' }, scope: { id: 'project' } } };
  const sessions = openSessions(
    { clock: { wallMs: rig.nowMs }, chance, secretOf: async () => holder },
    a.keyring,
  );
  const issue = () => ({
    seal: seals.make({ kind: 'managed' }, 'project'),
    ...sessions.make('access', holder, 900),
  });
  const old = issue();
  t.deepEqual(old.seal, { kind: 'managed', project: 'project' }, 'as earlier releases wrote it');
  const key = hkdfSync('sha256', Buffer.from(foundingSecret, 'base64url'), '', 'shoal temporary keys', 32);
  const cipher = createCipheriv('aes-256-gcm', new Uint8Array(key), Buffer.alloc(12));
  const session = { access: 'bare', secret: 'own', madeWith: 'access', endsAtMs: rig.nowMs() + hourMs };
  const sealed = [cipher.update(JSON.stringify(session)), cipher.final()];
  const bare = Buffer.concat([Buffer.alloc(12), cipher.getAuthTag(), ...sealed]).toString('base64url');
  t.truthy(await sessions.holderOf('bare', bare), 'as format 4 made them');
  await rotate(rig, a, minuteMs);
  await t.throwsAsync(sessions.holderOf('bare', bare), undefined, 'the old secret alone opens nothing');
  const fresh = issue();
  t.is(fresh.seal.dataKey, 1);
  t.false(isOneVault(old.seal, fresh.seal));
  t.truthy(await sessions.holderOf(old.access, old.token));
  await rig.pass(minuteMs);
  await t.throwsAsync(sessions.holderOf(old.access, old.token));
  t.truthy(await sessions.holderOf(fresh.access, fresh.token));
});

test('keys: a cluster that has never rotated encrypts and signs as the earlier releases did', async (t) => {
  const [a] = openRig(1).hosts;
  const key = hkdfSync('sha256', Buffer.from(foundingSecret, 'base64url'), 'project', 'shoal disk', 32);
  const text = Buffer.from('sixteen bytes...');
  t.deepEqual(
    a.cipher.apply({ salt: Buffer.alloc(12), key: 'project' }, 0, text),
    createCipheriv('aes-256-ctr', new Uint8Array(key), Buffer.alloc(16)).update(text),
  );
  t.deepEqual(await a.signer.sign(text), fakeSigner(a.hostId).sign(text));
  t.deepEqual(a.disk, { secret: foundingSecret });
});

test('keys: none are drawn unless the guards have succeeded', async (t) => {
  const rig = openRig(3);
  const [a] = rig.hosts;
  a.keys.beforeDraw(() => Promise.reject(new Error('targets not paused')));
  await t.throwsAsync(rotate(rig, a, 0), { message: 'targets not paused' });
  t.like(await rig.run(a.keys.status()), { state: 'settled', generation: 0 });
});

test('a former site gives up the keys that it has drawn apart only when told to, also on a host that was down', async (t) => {
  const [own, other] = [openRig(3), openRig(1)];
  const [a, , late] = own.hosts;
  for (const rig of [own, own, other]) await rig.run(rig.hosts[0].keys.rotate(0));
  const [theirs, written] = [portableKeys(other.hosts[0].disk), await issueAt(other.hosts[0])];
  t.false(written.isReadAt(a));
  await issueAt(a);
  t.false(await own.run(a.keys.adopt(theirs)));
  t.is(a.keyring.held().current.generation, 2);

  own.kill(late);
  t.true(await own.run(a.keys.adopt(theirs, true)));
  t.true(written.isReadAt(a));
  await own.run(a.keys.rotate(0));
  own.boot(late);
  await own.pass(10_000);
  t.true(written.isReadAt(late));
  t.true((await issueAt(a)).isReadAt(late));
});
