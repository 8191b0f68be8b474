import test from 'ava';
import { openSelfCheck } from '../../agent/membership/self-check.ts';
import { secondMs } from '../../proto/units.ts';
import { fairWeather, network } from '../sim/network.ts';
import { node } from '../sim/node.ts';
import { shellRuntime } from '../sim/shell-runtime.ts';
import { world as openWorld } from '../sim/world.ts';

const failWith = (code) => () => Promise.reject(Object.assign(new Error(code), { code }));

/** `scene.write` is the check, which first runs after 5 s. */
const openScene = (write) => {
  const world = openWorld(1);
  const scene = { write, attempts: 0, isUnfit: false };
  const host = node({ world, network: network(world, fairWeather) }, 'a', (own) => {
    scene.runtime = shellRuntime(own);
    return {};
  });
  host.start();
  const check = openSelfCheck(scene.runtime, { setUnfit: (isUnfit) => Object.assign(scene, { isUnfit }) });
  check.watch('store', () => {
    scene.attempts++;
    return scene.write(scene);
  });
  const pass = (seconds) => world.run(world.nowMs() + seconds * secondMs);
  const isSickAfter = async (seconds) => {
    await pass(seconds);
    return scene.isUnfit;
  };
  return Object.assign(scene, { host, check, pass, isSickAfter });
};
const taking = (seconds) => (scene) => scene.runtime.timers.sleep(seconds * secondMs);

test('self-check: errors make a host sick after 8 s, and it recovers after five passes', async (t) => {
  const scene = openScene(failWith('EROFS'));
  t.false(await scene.isSickAfter(12.5));
  t.true(await scene.isSickAfter(1));
  t.like(scene.check.findings(), [{ code: 'HOST_SICK', text: 'It cannot write its metadata: EROFS' }]);
  scene.write = async () => {};
  t.true(await scene.isSickAfter(8));
  t.false(await scene.isSickAfter(3));
  t.deepEqual(scene.check.findings(), []);
});

test('self-check: a write that hangs makes a host sick after 20 s, and no second one is begun', async (t) => {
  const scene = openScene(() => new Promise(() => {}));
  t.false(await scene.isSickAfter(24));
  t.true(await scene.isSickAfter(2));
  t.is(scene.attempts, 1);
  await t.notThrowsAsync(scene.check.stop());
});

test('self-check: a disk that answers only every 25 s does not recover in between', async (t) => {
  const scene = openScene(taking(25));
  await scene.pass(26);
  for (let look = 0; look < 100; look++) t.true(await scene.isSickAfter(2));
});

for (const [what, write] of [
  ['a full disk', failWith('ENOSPC')],
  ['a slow disk', taking(15)],
  ['an error now and then', ({ attempts }) => (attempts % 3 === 0 ? Promise.resolve() : failWith('EIO')())],
])
  test(`self-check: ${what} is no sickness`, async (t) => {
    const scene = openScene(write);
    for (let look = 0; look < 60; look++) t.false(await scene.isSickAfter(1));
  });

test('self-check: a stall of the agent itself is no sickness', async (t) => {
  const scene = openScene(taking(70));
  await scene.pass(6);
  scene.host.pause();
  await scene.pass(60);
  scene.host.resume();
  t.false(await scene.isSickAfter(5));
});

test('self-check: a stall of the agent itself fails no trial', async (t) => {
  const { check, host, pass, runtime } = openScene(async () => {});
  check.watch('machines', () => runtime.timers.sleep(70 * secondMs));
  const refusal = check.tryStart();
  host.pause();
  await pass(60);
  host.resume();
  await pass(15);
  t.is(await refusal, undefined);
});

test('self-check: a caller learns of a fault before the host counts as sick', async (t) => {
  const { check, ...scene } = openScene(({ attempts }) => (attempts > 1 ? failWith('EIO')() : undefined));
  t.deepEqual([await check.passes(), await check.passes()], [true, false]);
  t.false(await scene.isSickAfter(0));
});

test('self-check: a disk counts as slow after a minute without a quick write', async (t) => {
  const scene = openScene(taking(0.5));
  await scene.pass(30);
  t.is(scene.check.writeMs(), undefined);
  await scene.pass(45);
  t.true(scene.check.writeMs() > 450);
  scene.write = async () => {};
  await scene.pass(6);
  t.true(scene.check.writeMs() < 50);
});

test('self-check: a full /run is a sickness', async (t) => {
  const scene = openScene(async () => {});
  scene.check.watch('permits', failWith('ENOSPC'));
  t.true(await scene.isSickAfter(14));
});

test('self-check: one failed trial refuses servers until two have worked, and leaves the host its other work', async (t) => {
  const scene = openScene(async () => {});
  let [trials, trial] = [0, failWith('no QEMU')];
  scene.check.watch('machines', () => trial(trials++));
  await scene.pass(200);
  t.deepEqual([trials, scene.check.refusal()], [0, undefined]);
  t.like(await scene.check.tryStart(), { action: 'start servers', why: 'no QEMU' });
  t.false(await scene.isSickAfter(60));
  t.like(scene.check.findings(), [{ code: 'HOST_SICK', reason: 'STARTS_FAILING' }]);
  t.true(await scene.check.passes());
  const failed = trials;
  trial = async () => {};
  await scene.pass(200);
  t.deepEqual([trials - failed, scene.check.refusal()], [2, undefined]);
});

test('self-check: a part that did not open refuses servers at once, and its repair asks for a new start', async (t) => {
  const scene = openScene(async () => {});
  let [attempt, isRepaired] = [failWith('no nft'), false];
  void scene.check.repaired.then(() => (isRepaired = true));
  scene.check.lacks('networks', 'no\n  nft', () => attempt());
  t.like(scene.check.refusal(), { ability: 'networks', why: 'no nft' });
  await scene.pass(200);
  t.false(isRepaired);
  attempt = async () => {};
  await scene.pass(12);
  t.true(isRepaired);
});
