/** A stop of the cluster and the order of starts, on simulated time. */
import test from 'ava';
import { fixedFormats } from '../../../agent/membership/formats.ts';
import { minuteMs, secondMs } from '../../../proto/units.ts';
import { withHosts } from '../powered-hosts.ts';

const names = ['a', 'b', 'c'];
const startAll = async (world, options?) => {
  for (const name of names) await world.start(name, options);
};
const stop = (world, graceMs = minuteMs, name = 'a') => world.hosts[name].agent.compute.stopCluster(graceMs);
const allOff = (world) => world.until('all off', () => Object.values(world.hosts).every(({ isUp }) => !isUp));
const boots = (world, count, withinMs?) =>
  world.until(`${count} boots`, () => world.told(/boots/).length >= count, withinMs);
const codesOn = (host) => host.agent.compute.findings().map(({ code }) => code);

test.serial(
  'cluster stop: guests go in reverse priority, then the hosts, and those that ran start in order without a failover',
  withHosts(async (t, world) => {
    await startAll(world);
    const db = await world.create('db', 'c', { priority: 90 });
    await world.create('app', 'b');
    await world.create('web', 'a', { priority: 10 });
    const off = await world.create('off', 'a');
    await world.call('POST', `/servers/${off.id}/action`, { 'os-stop': null });
    await world.sleep(5 * secondMs);
    world.story.length = 0;

    await Promise.all([stop(world), stop(world, minuteMs, 'b')]);
    t.true(codesOn(world.hosts.c).includes('CLUSTER_STOPPING'));
    await allOff(world);
    t.deepEqual(world.told().slice(0, 3), ['web shuts down', 'app shuts down', 'db shuts down']);
    t.true(world.timeOf('a powers off') >= world.timeOf('db shuts down') + 3_000);
    t.true(world.timeOf('a powers off') < world.timeOf('web shuts down') + 25_000);

    await world.start('a');
    await world.start('b');
    await world.sleep(2 * minuteMs);
    t.true(codesOn(world.hosts.a).includes('CLUSTER_STARTING'));
    t.is(await world.hostOf(db), 'c');
    // A starting agent is reachable before it knows all calls, and so answers as an old release does.
    world.isOld = () => true;
    await world.start('c');
    await world.sleep(10 * secondMs);
    world.isOld = undefined;
    await boots(world, 3);
    await world.sleep(30 * secondMs);
    t.deepEqual(world.told(/boots/), ['db boots', 'app boots', 'web boots']);
    t.true(world.timeOf('app boots') >= world.timeOf('db boots') + 20_000);
    t.false(world.cloud.events.some(({ action }) => action === 'server.failover'));

    await world.cutPower('c');
    await boots(world, 4);
    t.not(await world.hostOf(db), 'c');
  }),
);

test.serial(
  'cluster stop: guests that hang and a host that is down hold up neither other guests nor the hosts',
  withHosts(async (t, world) => {
    await startAll(world);
    await world.create('db', 'a', { priority: 90 });
    await world.create('deaf', 'b', { shutdownMs: Infinity });
    await world.create('stuck', 'b', { isStuck: true });
    await world.create('other', 'a', { priority: 100, projectId: 'p2' });
    await world.cutPower('c');
    const startMs = world.nowMs();
    const { hosts } = await stop(world);
    t.is(hosts.map(({ state }) => state).join(), 'stopping,stopping,down');
    await allOff(world);
    const after = (what) => (world.timeOf(what) - startMs) / secondMs;
    t.true(after('other shuts down') < 3);
    t.true(after('db shuts down') >= 30 && after('db shuts down') < 33);
    t.true(after('a powers off') < 80 && after('b powers off') < 80);
    const cut = world.cloud.events.filter(({ action }) => action === 'server.shutdown');
    t.deepEqual(cut.map(({ detail }) => detail.name).sort(), ['deaf', 'stuck']);

    await world.start('c');
    await world.sleep(40 * secondMs);
    t.true(world.hosts.c.isUp, 'a host that missed the stop stays on');
  }),
);

test.serial(
  'cluster stop: it outlives the host that was asked and the restart of an agent, and a lost host fails over in the end',
  withHosts(async (t, world) => {
    await startAll(world);
    const db = await world.create('db', 'a', { priority: 90 });
    const web = await world.create('web', 'b');
    await world.create('slow', 'c', { projectId: 'p2', shutdownMs: 20_000 });
    await stop(world);
    await world.cutPower('a');
    await world.sleep(8 * secondMs);
    await world.hosts.b.agent.kill();
    world.hosts.b.machines.get(web.id).power = 'off';
    await world.start('b', { isBoot: false });
    await allOff(world);
    t.deepEqual(world.told(/boots/), []);

    await world.start('b');
    await world.start('c');
    const startMs = world.nowMs();
    await boots(world, 3, 12 * minuteMs);
    t.deepEqual(world.told(/boots/), ['slow boots', 'db boots', 'web boots']);
    t.true(
      world.timeOf('slow boots') < startMs + 10_000 && world.timeOf('db boots') >= startMs + 10 * minuteMs,
    );
    t.not(await world.hostOf(db), 'a');
  }),
);

test.serial(
  'cluster stop: it works without a quorum, and a host that cannot power off goes back to work',
  withHosts(async (t, world) => {
    await world.start('a');
    (await world.start('b')).staysOn = true;
    await world.create('web', 'b');
    world.hasQuorum = false;
    t.like(await stop(world, 5_000), { isStored: false });
    await world.until('a is off', () => !world.hosts.a.isUp);
    t.deepEqual(world.told(), ['web shuts down', 'a powers off']);
    world.hasQuorum = true;
    await boots(world, 1, 6 * minuteMs);
    world.hosts.b.staysOn = false;
    await stop(world, minuteMs, 'b');
    await allOff(world);
    t.deepEqual(world.told().slice(-2), ['web shuts down', 'b powers off']);
  }),
);

test.serial(
  'failover: the room goes by priority within a project and in turns between projects, and the database starts first',
  withHosts(async (t, world) => {
    await world.start('a');
    await world.start('b', { vcpus: 2 });
    await world.start('c', { vcpus: 1 });
    await world.create('test', 'a', { priority: 98 });
    await world.create('web', 'a', { priority: 99 });
    await world.create('db', 'a', { priority: 100 });
    await world.create('other', 'a', { projectId: 'p2' });
    await world.cutPower('a');
    await boots(world, 3);
    t.deepEqual(world.told().sort(), ['db boots', 'other boots', 'web boots']);
    t.true(world.timeOf('web boots') >= world.timeOf('db boots') + 20_000);
    t.true(world.timeOf('other boots') < world.timeOf('db boots') + 5_000);
  }),
);

test.serial(
  'start order: during an upgrade, no server waits for a host of an earlier release',
  withHosts(async (t, world) => {
    await startAll(world);
    await world.create('db', 'c', { priority: 90 });
    await world.create('web', 'a', { priority: 10 });
    for (const name of names) await world.cutPower(name);
    world.story.length = 0;
    Object.assign(world, { formats: fixedFormats(9), isOld: () => true });
    await startAll(world);
    await boots(world, 2, 10 * minuteMs);
    t.true(world.timeOf('web boots') < world.timeOf('db boots') + minuteMs);
  }),
);
