import test from 'ava';
import { withoutTaken } from '../../../agent/compute/disk/taken-volumes.ts';
import { beginDelete, beginPower, beginRebuild } from '../../../agent/compute/record/action-transitions.ts';
import { drillCheckIn } from '../../../agent/compute/record/drill.ts';
import { asObserved, requireHost } from '../../../agent/compute/record/host-status.ts';
import { factsOfVolume } from '../../../agent/compute/record/image-facts.ts';
import {
  abortMove,
  arrived,
  beginEvacuation,
  endMove,
  evacuated,
  failedInMove,
  handOver,
  isStranded,
  resizedDisks,
} from '../../../agent/compute/record/move-transitions.ts';
import { failTask, openWorkOf } from '../../../agent/compute/record/outcomes.ts';
import { powerStateOf, statusOf } from '../../../agent/compute/record/server-state.ts';
import { GiB, MiB } from '../../../proto/units.ts';
import { aMove, each, flavorWith, local, own, running, statesOf, volume } from '../parts.ts';

const newId = () => 'new';
const copyOf = (diskId) => ({ origin: { kind: 'disk', diskId } });
const request = (requestId) => ({ requestId, atMs: 0 });

test('a resize replaces only the disks that the flavor changes', (t) => {
  const resize = (disks, size) =>
    resizedDisks(running({ disks, flavor: flavorWith({}, { swapMiB: 1 }) }), flavorWith({}, size), newId);
  const swap = (storage) => own('new', 'attaching', { role: 'swap', sizeBytes: 2 * MiB, storage });
  const grown = own('new', 'attaching', { role: 'root', sizeBytes: 2 * GiB, ...copyOf('root') });
  const untouched = [volume('root'), own('ephemeral'), own('root-0', 'detaching'), own('swap')];
  return each(t, resize, [
    [untouched, { diskGiB: 2, swapMiB: 1 }, untouched],
    [[own('root')], { diskGiB: 2 }, [grown, own('root', 'kept')]],
    [[own('root'), own('swap')], { swapMiB: 0 }, [own('root'), own('swap', 'kept')]],
    [[own('swap')], { swapMiB: 2 }, [own('swap', 'kept'), swap('replicated')]],
    [[local('root'), volume('x')], { swapMiB: 2 }, [local('root'), volume('x'), swap('local')]],
  ]);
});

test('the end of a resize drops the disks of its other side, and leaves the volumes as they are now', (t) => {
  const from = {
    flavor: { id: 'old' },
    disks: [own('root'), own('swap', 'kept'), volume('gone'), own('rescue', 'detaching')],
  };
  const disks = [own('root-2'), own('root', 'kept'), own('swap', 'kept'), volume('x')];
  const resize = { from, to: { flavor: { id: 'new' }, disks } };
  const at = (phase, outcome?) => running({ ...resize.to, move: aMove('cold', phase, { resize, outcome }) });
  t.is(statesOf(endMove(at('verifying'))), 'root-2 attached, root detaching, swap kept, x attached');
  t.is(
    statesOf(failedInMove(at('arriving'), 'No', 1)),
    'root attached, swap kept, root-2 detaching, x attached',
  );
  const flavors = [at('arriving'), at('verifying'), at('arriving', 'reverted')].map(
    (server) => failedInMove(server, 'No', 1).flavor.id,
  );
  t.deepEqual(flavors, ['old', 'new', 'new']);
  t.is(handOver({ ...at('copying'), taskState: 'resize_migrating' }, 1).taskState, 'resize_finish');
  const back = { source: 'b', target: 'a', epoch: 1, resize: { from: resize.to, to: from } };
  t.deepEqual(abortMove(at('copying', 'reverted'), 'No').move, aMove('cold', 'verifying', back));
  const deleted = { ...at('copying', 'reverted'), wanted: 'deleted', taskState: 'deleting' };
  t.like(abortMove(deleted, 'No'), { move: undefined, taskState: 'deleting' });
});

test('an evacuation makes again what was on the lost host', (t) => {
  const remade = (role, origin, storage = 'local') => own('new', 'attaching', { role, origin, storage });
  const [image, other] = ['image', 'other'].map((imageId) => ({ kind: 'image', imageId }));
  const copy = (state) => own('root-2', state, copyOf('root'));
  const safe = [copy('attaching'), own('root', 'kept'), volume('x', 'attaching')];
  return each(t, (disks) => evacuated(running({ disks }), 'b', newId).disks, [
    [[local('root', 'attached', { origin: other })], [remade('root', other)]],
    [[local('swap', 'attaching', copyOf('swap-0'))], [remade('swap', { kind: 'blank' })]],
    [
      [copy('attaching'), local('root', 'detaching')],
      [remade('root', image, 'replicated'), copy('detaching')],
    ],
    [[copy('attached'), local('root', 'kept')], [copy('attached')]],
    [[...safe, local('swap', 'kept')], safe],
  ]);
});

test('an evacuation completes, fails or gives back the task that it interrupted', (t) => {
  const begun = (fields, wasInError?) => beginEvacuation(running(fields), 8, null, wasInError);
  const done = (...given) => arrived(evacuated(begun(...given), 'b', newId));
  const [failures, fault] = [[{ of: 0, message: "The server's host went down." }], { message: 'Old' }];
  t.like(done({ wanted: 'paused', taskState: 'pausing' }), { wanted: 'stopped', failures });
  t.like(done({ wanted: 'paused' }), { vmState: 'stopped', failures: undefined });
  t.like(done({ taskState: 'rebooting' }), { taskState: null, failures: undefined });
  t.is(done({ taskState: 'suspending', job: { kind: 'suspend' } }).taskState, 'suspending');
  t.is(done({ taskState: 'shelving', job: { kind: 'offload' } }).taskState, null);
  t.like(done({ vmState: 'error', fault }), { vmState: 'error', fault });
  t.like(done({ vmState: 'error', fault, taskState: 'rebuilding' }), { vmState: 'active', fault: null });
  t.is(done({ fault }, true).fault, null);
  t.like(begun({ taskState: 'migrating', move: aMove('live', 'copying') }), { failures, tasksEnded: 1 });
  t.is(begun({ taskState: 'migrating', move: aMove('live', 'arriving') }).failures, undefined);
  t.like(abortMove(begun({ taskState: 'pausing' }), 'No'), { taskState: 'pausing', vmState: 'active' });
  t.like(abortMove(begun(begun({ fault }, true)), 'No'), { vmState: 'error', fault, failures: undefined });
  for (const fields of [{ wanted: 'deleted' }, { vmState: 'building' }]) t.false(isStranded(running(fields)));
});

test('a deletion spares volumes on their way in or out, and fails all open work but a detach', (t) => {
  const disks = ['attached', 'attaching', 'detaching'].map((id) =>
    volume(id, id, { deleteOnTermination: true }),
  );
  const openRequests = {
    'attach:attaching': request('in'),
    'detach:detaching': request('out'),
    'attach:attached': request('done'),
  };
  const server = running({ disks, openRequests, taskState: 'pausing' });
  t.deepEqual(openWorkOf(server), [0, 'in', 'out']);
  const deleted = beginDelete(server);
  t.deepEqual(
    deleted.disks.map((disk) => disk.deleteOnTermination),
    [true, false, false],
  );
  const message = 'The server was deleted before this was done.';
  t.deepEqual(
    deleted.failures,
    ['in', 0].map((of) => ({ of, message })),
  );
  t.deepEqual(openWorkOf(deleted), [1]);
  t.is(beginDelete(deleted), deleted);
});

test('a record keeps the first reason of its last eight failures', (t) => {
  const pausing = running({ wanted: 'paused', taskState: 'pausing' });
  t.is(beginPower(pausing, 'powerOff').failures[0].message, 'A power-off interrupted it.');
  t.is(beginPower(pausing, 'rebootHard').failures[0].message, 'A hard reboot interrupted it.');
  const failures = Array.from({ length: 8 }, (_, at) => ({ of: `r${at}`, message: 'No' }));
  const after = failTask(failTask({ ...pausing, failures }, 'x'.repeat(501)), 'Later');
  t.deepEqual(after.failures, [...failures.slice(1), { of: 0, message: 'x'.repeat(500) }]);
});

test('a rebuild drops a rescue disk, and keeps ephemeral disks on request', (t) => {
  const disks = [own('rescue'), own('root', 'detaching'), own('ephemeral')];
  return each(t, (keeps) => statesOf(beginRebuild(running({ disks }), {}, keeps, newId)), [
    [true, 'rescue detaching, root detaching, ephemeral attached'],
    [false, 'rescue detaching, root detaching, new attaching, ephemeral detaching'],
  ]);
});

test('a forced detach takes only that data volume from the record', (t) => {
  const disks = [volume('root'), volume('x', 'attaching'), volume('y')];
  const server = running({ disks, openRequests: { 'attach:x': request('in') } });
  t.is(withoutTaken(server, 'at-root'), server);
  t.is(statesOf(withoutTaken(server, 'at-x')), 'root attached, x detaching, y attached');
  t.regex(withoutTaken(server, 'at-x').failures[0].message, /no longer reserved/);
  t.is(statesOf(withoutTaken({ ...server, host: null }, 'at-x')), 'root attached, y attached');
});

test("a server shows Nova's status and power state", (t) => {
  const show = (vmState, taskState, wanted?) =>
    `${statusOf({ vmState, taskState })} ${powerStateOf({ vmState, wanted })}`;
  return each(t, show, [
    ['active', 'rebooting', 'REBOOT 1'],
    ['unknown', 'rebooting', 'UNKNOWN 0'],
    ['paused', 'rebooting_hard', 'HARD_REBOOT 3'],
    ['error', 'rebooting_hard', 'ERROR 0'],
    ['stopped', 'resize_migrating', 'RESIZE 4'],
    ['active', 'resize_finish', 'RESIZE 1'],
    ['resized', 'resize_reverting', 'REVERT_RESIZE 1'],
    ['resized', null, 'stopped', 'VERIFY_RESIZE 4'],
    ['active', 'rebuild_spawning', 'REBUILD 1'],
    ['active', 'rebuilding', 'REBUILD 1'],
    ['shelved', null, 'SHELVED 4'],
  ]);
});

test("the state of a server's host decides what it shows, and whether its machine can be read", async (t) => {
  const members = new Map(
    Object.entries({
      a: {},
      left: { state: 'left' },
      sick: { fitness: { isUnfit: true } },
      refusing: { vitals: { computeRefusal: 'nft is broken', memoryTotalMiB: 4096 } },
      bare: { vitals: { computeRefusal: 'QEMU is broken', memoryTotalMiB: 0 } },
    }),
  );
  const sick = { host: 'sick', disks: [local('root')] };
  await each(t, (fields, isOff) => asObserved(members, running(fields), { isOff: () => isOff }).vmState, [
    [{}, true, 'stopped'],
    [{ vmState: 'paused' }, true, 'stopped'],
    [{ mode: 'suspended' }, true, 'suspended'],
    [{ driver: 'esx' }, true, 'active'],
    [{ ...sick, taskState: 'pausing' }, false, 'active'],
    [{ ...sick, vmState: 'stopped' }, false, 'stopped'],
    [{ host: 'sick' }, false, 'active'],
    [{ host: 'refusing' }, false, 'active'],
    [{ host: 'bare' }, false, 'unknown'],
    [{ host: 'left', move: aMove('evacuation', 'arriving') }, false, 'unknown'],
    [{ host: 'left', move: aMove('live', 'preparing') }, false, 'unknown'],
  ]);
  await each(t, (host) => requireHost(members, running({ host }), 'read'), [
    [null, 'CONFLICT: Instance S is not ready'],
    ['left', 'CONFLICT: Cannot read instance S: its host is down'],
    ['gone', /its host was removed/],
  ]);
});

test('numbers in metadata count only if they are whole and in range', (t) => {
  t.deepEqual(['1', '65535', 'Agent', 'FALSE'].map(drillCheckIn), [1, 65_535, 'agent', 'false']);
  for (const text of ['0', '65536', '022', '22.5', 'copy']) t.is(drillCheckIn(text), undefined, text);
  t.like(factsOfVolume({ min_ram: '512', min_disk: '2G' }), { minRamMiB: 512, minDiskGiB: 0 });
  t.is(factsOfVolume({ min_ram: '-1' }).minRamMiB, 0);
});

test("an image's properties are cut to 255 characters only if all together exceed 64 KiB", (t) => {
  const kept = (length) => factsOfVolume({ note: 'x'.repeat(length) }).properties.note.length;
  t.deepEqual([65_000, 66_000].map(kept), [65_000, 255]);
});
