/** Bindings with real clevis, Tang and cryptsetup. */
import { existsSync, mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { readBinding } from '../../../agent/cluster/unlock/binding.ts';
import { follow, turnOff, turnOn } from '../../../agent/cluster/unlock/own-volumes.ts';
import { systemClevis } from '../../../agent/cluster/unlock/system/clevis.ts';
import { systemLuks } from '../../../agent/cluster/unlock/system/luks.ts';
import { allClear } from '../../../agent/cluster/unlock/verdict.ts';
import { passphrase } from '../../fake/unlock.ts';
import { takePorts } from '../../ports.ts';
import { lacking, skipIf } from '../../skip.ts';
import { until } from '../../until.ts';
import { cheapLuks, formatVolume, realMachine, sh } from './real-machine.ts';
import { openRig } from './rig.ts';

const withPrograms = skipIf(test.serial, lacking('clevis', 'cryptsetup-bin', 'socat', 'tang-common'));

const opens = async ({ parts, volumes }, binding?) => {
  const secret = await systemClevis.unseal((binding ?? (await readBinding(parts))).sealed);
  return secret !== undefined && systemLuks.opens(volumes[0], secret);
};

withPrograms(
  'unlock: real volumes follow a removal and a rotation, and keep the slots of the operator',
  async (t) => {
    using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-unlock-'));
    const rig = openRig(4, realMachine(t, folder.path, await takePorts()));
    const [a, b, c, d] = rig.hosts;
    for (const host of [a, d]) host.volumes = [formatVolume(join(host.parts.directory, 'disk'))];
    const [volume] = a.volumes;
    sh(`cryptsetup luksAddKey ${cheapLuks} --new-key-slot 31 $0 <(printf spare)`, volume.device);
    await t.throwsAsync(turnOn(a.parts, passphrase.trim()), { message: /does not open data/ });
    for (const { parts } of [a, d]) await turnOn(parts, passphrase);
    t.is(sh('grep -rlF "an operator" $0 || [ $? = 1 ]', folder.path), '');

    b.tang.kill('SIGSTOP');
    t.true(await opens(a), 'one peer hangs');
    for (const { parts } of [b, c]) await parts.system.stopTang();
    t.false(await opens(a), 'its own Tang and one peer are too few');

    const first = await readBinding(a.parts);
    await rig.remove(d);
    await until('the deletion of its keys', () =>
      rig.up().every(({ parts }) => !existsSync(`${parts.bootFolder}/tang/${d.hostId}.0.jwk`)),
    );
    t.deepEqual(await follow(a.parts), allClear);
    t.false(await opens(d), 'the removed host reaches Tang');
    t.false(await opens(a, first));

    const second = await readBinding(a.parts);
    rig.generation++;
    t.deepEqual(await follow(a.parts), allClear);
    t.is(await systemClevis.unseal(second.sealed), undefined);
    await b.parts.system.stopTang();
    t.true(await opens(a), 'one of three is missing');

    await turnOff(a.parts, passphrase);
    t.deepEqual(await systemLuks.slots(volume), { own: [], freeCount: 6 });
    t.true((await systemLuks.opens(volume, passphrase)) && (await systemLuks.opens(volume, 'spare')));
    await t.throwsAsync(systemLuks.opens({ device: join(folder.path, 'gone') }, passphrase));
  },
);

withPrograms(
  'unlock: the free slots of a small or crowded header are those that cryptsetup fills',
  async (t) => {
    using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-unlock-'));
    const volume = { name: 'data', device: join(folder.path, 'disk') };
    const format = `truncate -s 20M $0; cryptsetup luksFormat ${cheapLuks}`;
    const token = JSON.stringify({ type: 'other', keyslots: [], text: 'x'.repeat(10_900) });
    for (const [script, freeCount] of [
      [`${format} --luks2-keyslots-size 512k $0`, 1],
      [`${format} --luks2-keyslots-size 768k $0`, 2],
      [`${format} $0; echo "$1" | cryptsetup token import $0`, 1],
    ]) {
      sh(`{ ${script}; } 2>&1`, volume.device, token);
      t.is((await systemLuks.slots(volume)).freeCount, freeCount, script);
      for (let left = freeCount; left > 0; left--) await systemLuks.add(volume, passphrase, 'secret');
      await t.throwsAsync(systemLuks.add(volume, passphrase, 'secret'), undefined, script);
    }
  },
);
