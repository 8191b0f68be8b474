import test from 'ava';
import { openState } from '../../../agent/compute/open-state.ts';
import { startSweeper } from '../../../agent/compute/server/sweeper.ts';
import { fixedFormats } from '../../../agent/membership/formats.ts';
import { fakeRuntime } from '../../fake/http.ts';
import { steadyTimers, useVirtualTime } from '../../fake/steady-time.ts';
import { fakeTables } from '../../fake/tables.ts';
import { aVolumeDisk } from '../api/stored-servers.ts';
import { aServer } from '../samples.ts';

useVirtualTime(test);

/** Sweeps these servers, by id. `after` gives what it has asked of the other services and noted within so many seconds. */
const sweep = async (t, servers, { attachments = [], ports = [] } = {}) => {
  const calls = new Set();
  const note = (name) => async (subject) => void calls.add(`${name} ${subject.id ?? subject}`);
  const hosts = ['alive', 'dead'].map((state) => ({ hostId: state, state }));
  const parts = {
    runtime: { ...fakeRuntime(), onDeleted: (action, id) => note(action)(id) },
    tables: fakeTables(),
    formats: fixedFormats(),
    members: { list: () => hosts, get: (id) => hosts.find(({ hostId }) => hostId === id) },
    volumes: {
      attachments: { walk: () => attachments, detach: note('detach'), terminate: note('terminate') },
    },
    attachments: { complete: note('complete') },
    ports: { walk: () => ports, ofDevice: async () => [], release: note('release') },
    baseImages: { release: async () => {} },
  };
  const state = openState(parts);
  const { records } = state;
  for (const [id, changes] of Object.entries(servers)) {
    await records.servers.change('p1', id, () => aServer({ id, ...changes }));
    await records.index.put(id.slice(0, 2), id, { projectId: 'p1' });
    if (changes.host) await records.byHost.put(changes.host, id, { projectId: 'p1' });
  }
  t.teardown(startSweeper({ ...parts, ...state }).stop);
  const after = (seconds) => steadyTimers.sleep(seconds * 1_000).then(() => [...calls].sort().join(', '));
  return { records, after, record: (id) => records.servers.get('p1', id) };
};
const active = { vmState: 'active', taskState: null, host: 'alive' };

test('a build without a live host fails after two minutes, or an hour while a live agent makes its volumes', async (t) => {
  const { records, after, record } = await sweep(t, {
    lost: { host: 'dead', builder: 'alive' },
    unadmitted: { needsAdmission: true },
    slow: { builder: 'alive' },
    building: { host: 'alive' },
    built: { ...active, host: 'dead' },
    deleted: { wanted: 'deleted', host: 'dead' },
  });
  t.deepEqual([await after(110), await record('deleted')], ['', undefined]);
  t.is(await after(20), 'server.abandon lost, server.abandon unadmitted');
  t.like(await record('lost'), { vmState: 'error', host: null });
  t.is(await record('unadmitted'), undefined);
  t.deepEqual(
    (await records.byHost.range('dead', { limit: 9 })).entries.map(({ sortKey }) => sortKey),
    ['built'],
  );
  t.notRegex(await after(3_400), /slow/);
  await after(100);
  t.like(
    await Promise.all(['slow', 'building', 'built'].map(record)),
    ['error', 'building', 'active'].map((vmState) => ({ vmState })),
  );
});

test('a port is released only if its server is gone, or has failed without a host', async (t) => {
  const servers = {
    failed: { vmState: 'error' },
    hosted: { vmState: 'error', host: 'dead' },
    unplaced: {},
    active,
  };
  const ports = ['gone', ...Object.keys(servers)].map((id) => ({ id, deviceId: id }));
  t.is(
    await (await sweep(t, servers, { ports })).after(1),
    'port.orphan failed, port.orphan gone, release failed, release gone',
  );
});

test("after two minutes a volume's status follows the record, unless a host is working on it", async (t) => {
  const offloaded = { mode: 'shelved', host: null };
  const having = (id, state, changes = {}) => [
    id,
    { ...active, disks: [aVolumeDisk(id, { state })], ...changes },
  ];
  const servers = Object.fromEntries([
    having('lagging', 'attached', offloaded),
    having('offloaded', 'attaching', offloaded),
    having('leaving', 'detaching', offloaded),
    having('shelved', 'attaching', { mode: 'shelved' }),
    having('failed', 'attaching', { host: null }),
    having('down', 'detaching', { host: 'dead' }),
    ['building', { host: 'alive' }],
    ['unlisted', active],
  ]);
  const attachments = ['gone', 'attached', ...Object.keys(servers)].map((id) => ({
    id,
    serverId: id,
    volumeId: id,
    status: id === 'attached' ? id : 'reserved',
  }));
  const { after, record } = await sweep(t, servers, { attachments });
  t.is(await after(110), '');
  t.is(
    await after(20),
    'attachment.orphan gone, attachment.orphan unlisted, complete lagging, complete offloaded, detach leaving, detach unlisted, terminate gone',
  );
  t.deepEqual((await record('leaving')).disks, []);
});
