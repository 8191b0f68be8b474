/** The decisions behind `encryptOverlay`. */
import test from 'ava';
import { fragmentAdvice, unfinishedFindings } from '../../agent/fabric/encryption/findings.ts';
import { choosePaths } from '../../agent/fabric/plan/encryption.ts';
import { defaultMtuOf, encryptedBytesOf, encryptedMtuOf, mtuMaxOf } from '../../agent/fabric/spec/mtu.ts';
import { wireguardRecordOf } from './lab.ts';

const on = wireguardRecordOf('a');
const off = wireguardRecordOf('a', { isOn: false }, on);
const changing = wireguardRecordOf('a', { hasPlainPath: true });
const choose = (isOn, own, wireguard, plainBefore = [], more = {}) =>
  choosePaths({
    isOn,
    own,
    peers: new Map([['b', { wireguard }]]),
    plainBefore: new Set(plainBefore),
    ...more,
  });

test('with the setting on, no records open a plain path', (t) => {
  for (const own of [undefined, off, on])
    for (const peer of [undefined, off, on])
      t.like(choose(true, own, peer), { plainPeers: new Set(), hasPlainLinks: false });
});

test('a host that has missed the setting opens no plain path to one that has it', (t) => {
  for (const own of [undefined, off, on]) t.is(choose(false, own, on).plainPeers.size, 0);
});

test('a plain path lasts until both hosts have published the setting', (t) => {
  for (const own of [undefined, off, on])
    for (const peer of [undefined, off, on])
      t.is(choose(true, own, peer, ['b']).hasPlainLinks, own !== on || peer !== on);
});

test('a host that has stopped in the middle of the change keeps its path, in both directions', (t) => {
  const down = new Set(['b']);
  t.true(choose(true, on, changing, ['b'], { down }).hasPlainLinks);
  t.false(choose(true, on, changing, ['b']).hasPlainLinks);
  t.false(choose(true, on, on, ['b'], { down }).hasPlainLinks);
  t.false(choose(true, on, changing, [], { down }).hasPlainLinks);
  t.true(choose(false, off, off, [], { down, encryptedBefore: down }).hasWireguard);
  t.false(choose(false, off, off, [], { encryptedBefore: down }).hasWireguard);
});

test('a record admits a plain path until the host has closed it, and not again after a restart', (t) => {
  const after = (before) => wireguardRecordOf('a', { hasPlainPath: true }, before).hasPlainPath;
  t.deepEqual([undefined, off, changing, on].map(after), [true, true, true, false]);
});

test('the records name a host that may send in the clear, unless it reports that itself', (t) => {
  const isNamed = (isUp) => (wireguard) =>
    unfinishedFindings(new Map([['b', { wireguard }]]), () => isUp).length > 0;
  t.deepEqual([undefined, off, changing, on].map(isNamed(false)), [true, true, true, false]);
  t.deepEqual([undefined, off, changing, on].map(isNamed(true)), [true, true, false, false]);
});

test('a rotation and a step of the clock bring a new key, and a restart does not', (t) => {
  const isNew = (facts) => wireguardRecordOf('a', facts, on).publicKey !== on.publicKey;
  t.true([{ generation: 1 }, { bootedAtMs: -10_001 }, { bootedAtMs: 10_001 }].every(isNew));
  t.false([{ bootedAtMs: -10_000 }, { isOn: false, generation: 1 }].some(isNew));
  t.not(wireguardRecordOf('b').publicKey, on.publicKey);
  t.is(wireguardRecordOf('a', { isOn: false }), undefined);
});

test('a new network gets the largest MTU that needs no fragments, and may still have the old one', (t) => {
  const hosts = (wireguard, mtu = 1500) => [{ tunnel: { address: '192.0.2.1' }, wireguard, mtu }];
  t.deepEqual(
    [hosts(on), hosts(off), hosts(on, 1350)].map((each) => defaultMtuOf(each, 'vxlan')),
    [1370, 1450, 1280],
  );
  t.is(mtuMaxOf(hosts(on), 'vxlan'), 1450);
  for (const address of ['192.0.2.1', '2001:db8::1'])
    for (let link = 1490; link < 1510; link++) {
      const mtu = encryptedMtuOf(link, address);
      t.true(encryptedBytesOf(mtu, address) <= link && encryptedBytesOf(mtu + 1, address) > link);
    }
});

test('the advice about fragments ends at the MTU that it names', (t) => {
  const advice = (link) =>
    fragmentAdvice({ tunnels: new Map([['b', { mtu: 1450, wireguard: {} }]]) }, '192.0.2.1', link);
  t.regex(advice(1500)[0].text, /1580 between the hosts .* 1370 on their networks/);
  t.deepEqual(advice(1580), []);
});
