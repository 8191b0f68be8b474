import test from 'ava';
import { offerSiteHosts } from '../../../agent/compute/restore/restore-fleet.ts';
import { restoreCompute } from '../../../agent/compute/restore/restore-records.ts';
import { restoredServer } from '../../../agent/compute/restore/restored-server.ts';
import { RestoreDraft } from '../../../agent/flow/restore-draft.ts';
import { fakeRuntime } from '../../fake/http.ts';
import { aMove, each, flavorWith, local, own, running, statesOf, volume } from '../parts.ts';

const restore = (fields, keepsStopped = false) =>
  restoredServer(running(fields), {
    nowMs: 5,
    keepsStopped,
    hasOwnDisk: (id) => ['root', 'root-1', 'rescue'].includes(id),
    diskOfVolume: (id) => (id === 'v-x' ? 'x2' : undefined),
    newId: () => 'new',
    newMoveId: () => 9,
  });
const copy = { origin: { kind: 'disk', diskId: 'root-1' } };

test('a restore adopts saved disks, makes empty ones again, and drops the rest', (t) => {
  const image = { origin: { kind: 'image', imageId: 'i' } };
  const renamed = (id, state, changes?) => own(id, state, { id: 'new', serial: id, ...changes });
  const disksAfter = (disk) => {
    const { server, adopted } = restore({ disks: [disk] });
    return server.fault?.message ?? [...server.disks, ...[...adopted].flat()];
  };
  return each(t, disksAfter, [
    [local('root'), [renamed('root', 'attached'), 'new', 'root']],
    [own('root-1', 'kept'), [own('root-1', 'kept'), 'root-1', 'root-1']],
    [own('root-2', 'attaching', copy), [own('root-2', 'attached', copy), 'root-2', 'root-1']],
    [own('root-2', 'attached', copy), 'The backup lacks its root disk.'],
    [own('root-2', 'attaching', { origin: { kind: 'disk', diskId: 'lost' } }), /lacks its root disk/],
    [local('root-2', 'attaching', image), [renamed('root-2', 'attaching', image)]],
    [own('swap', 'attached', copy), [renamed('swap', 'attaching')]],
    [own('swap', 'kept'), []],
    [own('root-1', 'detaching'), []],
    [own('rescue'), []],
    [volume('x', 'attaching'), [volume('x', 'attached', { id: 'x2' })]],
    [volume('x', 'kept'), [volume('x', 'kept', { id: 'x2' })]],
    [volume('x', 'detaching'), []],
  ]);
});

test('a restore says what has become of each server', (t) => {
  const summary = (...given) => {
    const { server, notes } = restore(...given);
    return [server.mode ?? server.vmState, server.host ?? 'nowhere', ...notes.flat()].join(' ');
  };
  t.deepEqual(restore({ driver: 'lxc' }).server.disks, []);
  t.is(restore({}, true).server.wanted, 'stopped');
  t.regex(restore({ taskState: 'pausing' }).server.failures[0].message, /restored from a backup/);
  return each(t, summary, [
    [{}, 'active backup'],
    [{}, true, 'stopped backup'],
    [{ vmState: 'error' }, 'error backup'],
    [{ host: null }, 'active backup'],
    [{ vmState: 'error', host: null }, 'error nowhere'],
    [{ vmState: 'error', host: null, mode: 'shelved' }, 'shelved nowhere'],
    [{ mode: 'shelved' }, 'shelved nowhere'],
    [{ mode: 'rescued' }, 'active backup changed It is no longer rescued.'],
    [{ mode: 'suspended' }, 'stopped backup left out A backup holds no memory, so it is stopped.'],
    [{ wanted: 'paused' }, /^stopped backup left out .* no memory/],
    [{ move: aMove('cold', 'verifying') }, 'active backup repaired Its move or job was ended.'],
    [{ disks: [local('root'), volume('x')] }, /^active backup changed Its local disks are now replicated/],
    [{ disks: [own('root'), volume('y')] }, /^active backup repaired Volume v-y was detached/],
    [{ driver: 'lxc', vmState: 'error' }, /^error nowhere missing The backup lacks its disks on lxc/],
    [{ disks: [volume('root'), own('ephemeral')], host: null }, /root volume and ephemeral disk. It is in/],
  ]);
});

const rowsOf = (draft, table) =>
  Object.fromEntries(
    draft.list(table).map(({ partitionKey, sortKey, row }) => [`${partitionKey}/${sortKey}`, row]),
  );

test('a restore gives a volume to one server, keeps the latest names, and builds the indexes', (t) => {
  const draft = new RestoreDraft(fakeRuntime());
  const add = (id, fields) => draft.set('server', 'p1', id, running({ id, disks: [volume('x')], ...fields }));
  add('aa', { name: 'renamed', vmState: 'building' });
  add('bb', { mode: 'shelved' });
  add('cc', { wanted: 'deleted' });
  add('dd', { vmState: 'building' });
  draft.set('server-uefi', 'aa', 'epoch-1', { deflated: 'stale' });
  for (const id of ['g', 'h'])
    draft.set('server-group', 'p1', id, { id, projectId: 'p1', userId: 'u1', memberIds: ['cc'] });
  draft.set('key-pair', 'u1', 'k', { name: 'k', needsAdmission: true });
  draft.set('flavor', 'flavor', '42', flavorWith({}));
  const record = running({ id: 'aa', groupId: 'g', disks: [volume('x')] });
  const captures = { aa: { record, diskIds: [], firmware: { tpmState: 'tpm' } } };
  const restored = restoreCompute(draft, { captureOf: (id) => captures[id], diskOfVolume: () => 'x' });
  const shown = restored.map(({ server }) => [
    server.name,
    statesOf(server),
    server.tags,
    server.needsAdmission,
  ]);
  t.deepEqual(shown, [
    ['renamed', 'x attached', [], false],
    ['one', '', [], false],
  ]);
  t.regex(
    draft.notes.map(Object.values).join('\n'),
    /^repaired,server,.*bb.*\nmissing,true,server,.*dd.*still being built/,
  );
  const ref = { projectId: 'p1' };
  const group = (id, memberIds) => ({ ...ref, id, userId: 'u1', memberIds, reservations: [] });
  t.like(rowsOf(draft, 'host-lease'), { 'backup/lease': { durationMs: 0, isRevoked: true } });
  t.deepEqual(Object.keys(rowsOf(draft, 'compute-ledger')), ['p1/groups']);
  t.deepEqual(Object.values(rowsOf(draft, 'flavor-name')), [{ id: '42' }, { id: '' }]);
  return each(t, (table) => rowsOf(draft, table), [
    ['server-index', { 'aa/aa': ref, 'bb/bb': ref }],
    ['server-by-host', { 'backup/aa': ref }],
    ['server-uefi', { 'aa/boot': { tpmState: 'tpm' } }],
    ['server-group', { 'p1/g': group('g', ['aa']), 'p1/h': group('h', []) }],
    ['server-group-index', { 'group/g': ref, 'group/h': ref }],
    ['key-pair', { 'u1/k': { name: 'k', needsAdmission: false } }],
  ]);
});

test('a restore names the aggregates whose hosts have changed', (t) => {
  const draft = new RestoreDraft(fakeRuntime());
  const aggregate = (name, ...hostIds) => ({ name, uuid: name, hostIds, metadata: {} });
  const aggregates = [aggregate('ssd', 'old'), aggregate('gpu', 'old'), aggregate('empty')];
  draft.set('compute-fleet', 'fleet', 'fleet', { aggregates, lastAggregateId: 3, services: { old: {} } });
  offerSiteHosts(draft, { aggregates: [aggregate('ssd', 'a')] });
  restoreCompute(draft, {});
  t.deepEqual(draft.take('compute-fleet'), [
    {
      aggregates: [aggregate('ssd', 'a'), aggregate('gpu'), aggregate('empty')],
      lastAggregateId: 3,
      services: {},
    },
  ]);
  t.regex(
    draft.notes.map(Object.values).join('\n'),
    /^changed,aggregate,.*ssd.*same name.*\nchanged,aggregate,.*gpu.*no hosts.*$/,
  );
});
