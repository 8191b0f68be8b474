/** A live host gives one server away. No other host may get it while its machine can still run here. */
import test from 'ava';
import { checkCopy } from '../../../agent/compute/host/copy-check.ts';
import { noTerm } from '../../../agent/compute/lease/holder.ts';
import { stepsAside } from '../../../agent/compute/lease/step-aside.ts';
import { buildElsewhere } from '../../../agent/compute/move/alternates.ts';
import { handOff } from '../../../agent/compute/move/hand-off.ts';
import { useVirtualTime } from '../../fake/steady-time.ts';
import { failing, local, openMachineParts, own, running, serverId } from '../parts.ts';

useVirtualTime(test);

const setUp = async ({ disks = [own('root')], fields = {} } = {}) => {
  const parts = await openMachineParts(disks);
  const { guard } = parts.hypervisor;
  const permit = (machines) => guard.setPermits({ term: 1, untilMs: Infinity, machines });
  const takeOvers = [];
  Object.assign(parts, {
    placer: { rulesFor: async () => ({}), reserve: async (_, [host]) => host, release: async () => {} },
    promises: { add() {}, current: () => new Map() },
    history: { add: async () => {} },
    hosts: { poke() {}, claim: async () => {} },
    lease: { guard: (id, term) => permit({ [id]: term }), unguard: () => permit({}) },
  });
  parts.rpc.handle('compute.takeOver', async () => {
    const { leaseTerm } = await parts.read();
    takeOvers.push({ power: await parts.hypervisor.power(serverId), leaseTerm });
    return null;
  });
  return { parts, takeOvers, server: await parts.change(fields) };
};

const withoutPermits = (parts) => Object.assign(parts.lease, { guard: failing('DISK_FULL') });
const withoutGuard = (parts) => Object.assign(parts.lease, { guard: async () => {} });

for (const { title, start, harm = [], power } of [
  { title: 'a guest is frozen first', power: 'frozen' },
  { title: 'it is killed if no permit can be written', harm: [withoutPermits], power: 'stopped' },
  { title: 'it is killed if the guard does not freeze it', harm: [withoutGuard], power: 'stopped' },
  {
    title: 'it stays if neither works',
    harm: [withoutGuard, (parts) => parts.failAt('stopped', 'INTERNAL')],
  },
  {
    title: 'a start that hangs keeps it here unless the guard knows',
    start: 'hangs',
    harm: [withoutPermits, (parts) => Object.assign(parts.machine(), { power: 'stopped' })],
  },
])
  test(`hand-off: ${title}`, async (t) => {
    const { parts, takeOvers, server } = await setUp({ fields: { leaseTerm: 1 } });
    for (const each of harm) each(parts);
    t.true(await handOff(parts, server, { why: 'Host a is sick', waits: false, start }));
    t.deepEqual(takeOvers, power ? [{ power, leaseTerm: undefined }] : []);
    if (!power) t.like(await parts.read(), { move: undefined, leaseTerm: 1, vmState: 'active' });
  });

test('hand-off: a machine with local disks that was frozen for it in vain is ended, and may start again', async (t) => {
  const { parts, server } = await setUp({ disks: [local('root')] });
  await parts.lease.guard(serverId, noTerm);
  t.deepEqual([await checkCopy(parts, server), await checkCopy(parts, server)], ['killed', 'current']);
  t.deepEqual([parts.machine().power, parts.hypervisor.guard.permits().machines], ['stopped', {}]);
});

test('a guest whose permit is overtaken is killed, and not thawed', async (t) => {
  const { parts, server } = await setUp({ fields: { leaseTerm: 1 } });
  Object.assign(parts.lease, { hold: async () => 1, isOvertaken: () => false });
  t.is(await checkCopy(parts, server), 'current');
  parts.lease.isOvertaken = () => true;
  t.deepEqual([await checkCopy(parts, server), await checkCopy(parts, server)], ['killed', 'current']);
});

test('hand-off: a build is taken from its host only while that has written no term', async (t) => {
  const { parts, server } = await setUp({ fields: { vmState: 'building', alternates: ['c'] } });
  await parts.change({ leaseTerm: 1 });
  await buildElsewhere(parts, server, { why: 'Host a is idle' });
  t.is((await parts.read()).host, 'a');
  await parts.put(server);
  await buildElsewhere(parts, server, { why: 'Host a is idle' });
  t.like(await parts.read(), { host: 'c', epoch: 2, alternates: [] });
});

test('a sick host lets its lease run out only if that freezes no guest that must stay', (t) => {
  const [guest, pinned, stopped] = [running(), running(), running({ wanted: 'stopped' })];
  const onLocalDisk = running({ disks: [local('root')] });
  t.true(stepsAside([guest, stopped, onLocalDisk], [guest], false));
  t.false(stepsAside([guest], [], true));
  t.false(stepsAside([guest, pinned], [guest], false));
  t.true(stepsAside([guest, pinned], [guest], true));
});
