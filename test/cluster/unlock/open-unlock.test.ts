import test from 'ava';
import { checkMsMax, openUnlock } from '../../../agent/cluster/unlock/open-unlock.ts';
import { allClear } from '../../../agent/cluster/unlock/verdict.ts';
import { secondMs } from '../../../proto/units.ts';
import { steadyClock, steadyTimers, useVirtualTime } from '../../fake/steady-time.ts';
import { bindingOf, passphrase } from '../../fake/unlock.ts';
import { openRig } from './rig.ts';

useVirtualTime(test);

const openOn = (t, { parts }) => {
  const unlock = openUnlock({
    ...parts,
    runtime: { ...parts.runtime, clock: steadyClock, timers: steadyTimers },
    directories: () => [parts.directory],
  });
  t.teardown(unlock.stop);
  return unlock;
};

test.serial('unlock: a slow check never answers with an earlier success', async (t) => {
  for (const [silentMs, reason] of [
    [15 * secondMs, /fewer answer/],
    [checkMsMax + secondMs, /has not ended/],
  ]) {
    const [{ parts }] = openRig(3).hosts;
    const unlock = openOn(t, { parts });
    await unlock.set(true, passphrase);
    t.deepEqual(await unlock.check(), allClear);
    parts.system.clevis.unseal = () => new Promise((resolve) => steadyTimers.after(silentMs, resolve));
    t.regex((await unlock.check()).reboot.join(), reason);
  }
});

test.serial('unlock: a peer that misses one request after a rotation is asked again soon', async (t) => {
  const rig = openRig(3);
  const [host] = rig.hosts;
  const unlock = openOn(t, host);
  await unlock.set(true, passphrase);
  host.onStep = (step) => {
    if (step !== 'request') return;
    host.onStep = undefined;
    throw new Error('No answer');
  };
  rig.generation++;
  await steadyTimers.sleep(30 * secondMs);
  t.deepEqual(
    bindingOf(host).peers.map(({ generation }) => generation),
    [1, 1],
  );
});
