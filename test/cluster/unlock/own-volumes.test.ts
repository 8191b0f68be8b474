import { setImmediate } from 'node:timers/promises';
import test from 'ava';
import { follow, turnOff, turnOn } from '../../../agent/cluster/unlock/own-volumes.ts';
import { allClear } from '../../../agent/cluster/unlock/verdict.ts';
import { bindingOf, newVolume, passphrase, tangKeysOf, unlocksWith } from '../../fake/unlock.ts';
import { openRig } from './rig.ts';

const bound = async (count: number) => {
  const rig = openRig(count);
  for (const { parts } of rig.hosts) await turnOn(parts, passphrase);
  return rig;
};
const slotCounts = ({ volumes }) => volumes.map(({ slots }) => Object.keys(slots).length);

test('unlock: a host needs half of its peers, and has at most six in a cluster of any size', async (t) => {
  for (const [count, needed] of Object.entries({ 2: 1, 3: 1, 4: 2, 5: 2, 200: 3 })) {
    const { hosts } = await bound(Number(count));
    t.true(unlocksWith(hosts[0], hosts.slice(1, 7).slice(-needed)));
    t.false(unlocksWith(hosts[0], hosts.slice(0, needed)));
    const costs = hosts.flatMap((host) => [bindingOf(host).peers.length, tangKeysOf(host).length - 1]);
    t.deepEqual([...new Set(costs)], [Math.min(count - 1, 6)]);
  }
});

test('unlock: a host unlocks without any one zone, and not with its own alone', async (t) => {
  for (const rooms of ['aaaabbbbc', 'aaaaaabbbc', 'aaaaaaaaaaaaaaabbbbbbbbbbbbbbbc']) {
    const rig = await bound(rooms.length);
    for (const [at, host] of rig.hosts.entries()) host.card = { zone: `${rooms[at]}/rack${at}` };
    await rig.followAll();
    for (const lost of 'abc') {
      const left = rig.hosts.filter((_, at) => rooms[at] !== lost);
      const stolen = rig.hosts.filter((host) => !left.includes(host));
      t.false(
        stolen.some((host) => unlocksWith(host, stolen)),
        `${lost} of ${rooms} alone`,
      );
      t.true(
        left.every((host) => unlocksWith(host, left)),
        `${rooms} without ${lost}`,
      );
    }
  }
});

test('unlock: a refused command leaves no slot and no key', async (t) => {
  const refusals = {
    'does not open chunks': ([a]) => (a.volumes[1].slots[0] = 'another'),
    'two free key slots': ([a]) => Object.assign(a.volumes[1].slots, Array(31).fill(passphrase)),
    'key slots \\(No space': ([{ parts }]) => {
      const { add } = parts.system.luks;
      parts.system.luks.add = (volume, known, secret) =>
        Object.keys(volume.slots).length > 1
          ? Promise.reject(new Error('No space'))
          : add(volume, known, secret);
    },
    'initramfs would not reach h003': ([a, , c]) => (a.unreached = [c.parts.address]),
    'only 1 of the 2 peers': ([, b]) => (b.isOn = false),
    'no other host': (hosts) => hosts.splice(1),
    'not on LUKS': ([a]) => (a.volumes = undefined),
    nofail: ([a]) => (a.obstacles = ['nofail']),
  };
  for (const [why, cause] of Object.entries(refusals)) {
    const { hosts } = openRig(3);
    cause(hosts);
    const before = structuredClone(hosts[0].volumes);
    await t.throwsAsync(turnOn(hosts[0].parts, passphrase), { message: new RegExp(why) });
    await setImmediate();
    t.deepEqual(hosts[0].volumes, before);
    t.true(hosts.every(({ files, tangUrl }) => files.size === 0 && !tangUrl));
  }
  await t.throwsAsync(turnOn(openRig(2).hosts[0].parts, `${passphrase}\nmore`), { message: /one line/ });
});

test('unlock: off is refused on a plain host, unless it was bound before its disks were decrypted', async (t) => {
  const [a] = (await bound(2)).hosts;
  a.volumes = undefined;
  await turnOff(a.parts, passphrase);
  await t.throwsAsync(turnOff(a.parts, passphrase), { message: /not on LUKS/ });
});

test('unlock: a power cut at any step of rebinding locks nobody out, and leaks no slot', async (t) => {
  for (let [cutAt, wasCut] = [0, true]; wasCut; cutAt++) {
    const rig = await bound(3);
    const [a, b, c] = rig.hosts;
    const old = bindingOf(a);
    rig.generation++;
    wasCut = false;
    // The second cut hits the recovery from the first.
    for (let left of [cutAt, cutAt]) {
      a.onStep = () => {
        if (left-- > 0) return;
        wasCut = true;
        throw new Error('no power');
      };
      await follow(a.parts).catch(() => {});
      t.true(unlocksWith(a, [b]) && unlocksWith(a, [c]), `step ${cutAt}`);
      t.true(Math.max(...slotCounts(a)) <= 3);
    }
    a.onStep = undefined;
    t.deepEqual(await follow(a.parts), allClear);
    t.deepEqual(slotCounts(a), [2, 2]);
    t.false(tangKeysOf(b).some(([, jwk]) => jwk.includes(old.peers[0].key.x)));
  }
});

test('unlock: the old binding stays if the new one does not unseal, does not open, or has no slot', async (t) => {
  for (const spoil of [
    ({ parts }) => (parts.system.clevis.seal = async () => '{"keys":[],"threshold":1}'),
    ({ parts }) => (parts.system.luks.add = async () => 7),
    ({ volumes }) => Object.assign(volumes[1].slots, Array(31).fill(passphrase)),
  ]) {
    const rig = await bound(3);
    const [a, b] = rig.hosts;
    spoil(a);
    rig.generation++;
    t.regex((await follow(a.parts)).risks.join(), /out of date/);
    t.true(unlocksWith(a, [b]));
  }
});

test('unlock: a host that was down through a removal, a rotation and a new address unlocks, and catches up', async (t) => {
  const rig = await bound(5);
  const [a, b, , , removed] = rig.hosts;
  a.isOn = false;
  await rig.remove(removed);
  rig.generation++;
  rig.start(b, '127.0.2.2');
  await rig.followAll();
  t.true(unlocksWith(a, rig.up()));
  t.false(unlocksWith(removed, rig.hosts));
  t.false(unlocksWith(b, [removed, rig.hosts[2]]));
  rig.start(a);
  await rig.followAll();
  t.true(unlocksWith(a, [b, rig.hosts[2]]));
  t.false(
    rig
      .up()
      .flatMap(tangKeysOf)
      .some(([path]) => /\.0\.jwk$/.test(path)),
  );
});

test("unlock: a removed host's keys open nothing, also when one host is left, which binds again at a join", async (t) => {
  const rig = await bound(2);
  const [a, b] = rig.hosts;
  const old = bindingOf(a);
  await rig.remove(b);
  t.deepEqual((await follow(a.parts)).reboot, ['it has no peer left']);
  t.false(unlocksWith(a, rig.hosts, old) || unlocksWith(b, rig.hosts));
  const c = rig.join();
  t.deepEqual(await follow(a.parts), allClear);
  t.true(unlocksWith(a, [c]));
});

test('unlock: an outage changes no binding until it leaves no spare, and never lowers the threshold', async (t) => {
  const { hosts } = await bound(9);
  const [a] = hosts;
  const old = bindingOf(a);
  hosts[1].isOn = hosts[2].isOn = false;
  await follow(a.parts);
  t.deepEqual(bindingOf(a), old);
  hosts[3].isOn = false;
  await follow(a.parts);
  t.true(unlocksWith(a, hosts.slice(6)));
  for (const host of hosts.slice(1, 7)) host.isOn = false;
  t.regex((await follow(a.parts)).reboot.join(), /needs 3 of its peers/);
});

test('unlock: any one damaged file is made again', async (t) => {
  const rig = await bound(2);
  const [a, b] = rig.hosts;
  for (const path of [...a.files.keys()]) {
    a.files.get(path)[30] ^= 1;
    t.deepEqual(await rig.followAll(), [allClear, allClear], path);
    t.true(unlocksWith(a, [b]) && unlocksWith(b, [a]));
  }
});

test('unlock: a new volume and peers that need an operator are named, and off leaves only the passphrase', async (t) => {
  const [a, b] = (await bound(2)).hosts;
  a.volumes.push(newVolume('more'));
  t.regex((await follow(a.parts)).reboot.join(), /does not open more/);
  await turnOn(a.parts, passphrase);
  b.obstacles = ['its initramfs'];
  t.like(await follow(a.parts), { reboot: [], coldStart: ['these peers need an operator to boot: h002'] });
  t.true(unlocksWith(a, [b]));
  await t.throwsAsync(turnOff(a.parts, 'forgotten'));
  await turnOff(a.parts, passphrase);
  for (const { slots } of a.volumes) t.deepEqual(slots, { 0: passphrase });
});

test('unlock: peers that only the running system reaches do not count', async (t) => {
  const [a, b, c] = (await bound(3)).hosts;
  a.unreached = [b.parts.address];
  t.like(await follow(a.parts), { reboot: [], risks: ['its initramfs would not reach h002: a tunnel'] });
  c.isOn = false;
  t.deepEqual((await follow(a.parts)).reboot, ['its initramfs would not reach h002: a tunnel']);
  t.false(unlocksWith(a, [b]));
});

test('unlock: a volume that has no room left for its next binding is named before that is due', async (t) => {
  const [a] = (await bound(2)).hosts;
  for (let slot = 0; slot < 32; slot++) a.volumes[1].slots[slot] ??= passphrase;
  t.like(await follow(a.parts), { reboot: [], risks: ['chunks has no free key slot for its next binding'] });
});
