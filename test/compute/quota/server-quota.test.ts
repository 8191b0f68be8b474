import test from 'ava';
import { openState } from '../../../agent/compute/open-state.ts';
import { builtInLimits, effectiveLimit } from '../../../agent/compute/quota/quotas.ts';
import { fixedFormats } from '../../../agent/membership/formats.ts';
import { fakeRuntime } from '../../fake/http.ts';
import { fakeTables } from '../../fake/tables.ts';
import { aFlavor, aServer } from '../samples.ts';

const setUp = async (limits, gigabytes = -1) => {
  const formats = fixedFormats();
  const state = openState({
    runtime: fakeRuntime(),
    tables: fakeTables(),
    formats,
    volumes: { gigabytesQuotaOf: async () => gigabytes },
  });
  await state.quotas.set({ projectId: 'p1' }, limits);
  const store = (server) => state.records.servers.change(server.projectId, server.id, () => server);
  const admit = async (changes = {}) => {
    const server = await store(aServer({ needsAdmission: true, taskState: null, ...changes }));
    await state.serverQuota.admit(server);
    return server;
  };
  return { ...state, formats, store, admit };
};
const exceeded = (message = /Quota exceeded/) => ({ code: 'FORBIDDEN', message });

test("a user's quota counts that user's servers, and the project's those of all users and forks", async (t) => {
  const { quotas, payers, serverQuota, store, admit } = await setUp({ instances: 3 });
  await quotas.set({ projectId: 'p1', userId: 'u1' }, { instances: 1 });
  await payers.set('fork', 'p1');
  const [forked, own] = [await admit({ projectId: 'fork', userId: 'u2' }), await admit()];
  await t.throwsAsync(admit(), exceeded(/used 1 of 1/));
  await admit({ userId: 'u2' });
  await t.throwsAsync(admit({ userId: 'u3' }), exceeded(/used 3 of 3/));
  await store({ ...own, wanted: 'deleted' });
  const next = await admit();
  await quotas.set({ projectId: 'p1' }, { instances: 0 });
  await serverQuota.admit(next);
  await serverQuota.release(forked);
  const elsewhere = { ...next, projectId: 'p2' };
  t.deepEqual(await Promise.all([own, forked, elsewhere, next, aServer()].map(serverQuota.isAdmitted)), [
    false,
    false,
    false,
    true,
    true,
  ]);
  await quotas.setClass('default', { instances: 0 });
  await payers.set('drill', null);
  await admit({ projectId: 'drill' });
  t.is(effectiveLimit({ ...builtInLimits, instances: -1 }, 'instances'), 10_000);
});

test('a resize counts the larger of both sizes for as long as the server has a task or a move', async (t) => {
  const { serverQuota, store, admit } = await setUp({ cores: 3, ram: 200 });
  const server = await admit();
  await t.throwsAsync(
    serverQuota.resize(server, { ...aFlavor, vcpus: 4 }),
    exceeded(/Requested 3, but already used 1 of 3/),
  );
  await t.throwsAsync(serverQuota.resize(server, { ...aFlavor, memoryMiB: 201 }), exceeded(/Requested 73,/));
  await serverQuota.resize(server, { ...aFlavor, vcpus: 3 });
  const another = () => admit({ flavor: { ...aFlavor, memoryMiB: 64 } });
  for (const busy of [{ taskState: 'resize_finish' }, { move: {} }]) {
    await store({ ...server, ...busy });
    await t.throwsAsync(another(), exceeded());
  }
  await store(server);
  await another();
});

test('a resize that is repeated after its revert meets the present limits', async (t) => {
  const { quotas, serverQuota, admit } = await setUp({ cores: 3 });
  const server = await admit();
  await serverQuota.resize(server, { ...aFlavor, vcpus: 3 });
  await quotas.set({ projectId: 'p1' }, { cores: 2 });
  await t.throwsAsync(serverQuota.resize(server, { ...aFlavor, vcpus: 3 }), exceeded());
});

test('the own root disk of a custom size counts in gigabytes, and at its largest if it has no size', async (t) => {
  const custom = (diskGiB) => ({ flavor: { ...aFlavor, basedOn: '42', diskGiB } });
  const { admit, serverQuota } = await setUp({}, 66);
  await admit(custom(0));
  await admit({ ...custom(9), image: { id: '' } });
  await t.throwsAsync(
    serverQuota.resize(await admit(custom(2)), custom(3).flavor),
    exceeded(/Requested 1 GiB, .* use 66 of 66/),
  );
  await t.throwsAsync((await setUp({}, 0)).admit(custom(1)), exceeded());
});

test('a repair of the ledger keeps an item that was admitted while it read the records', async (t) => {
  const { ledger } = await setUp({});
  const account = { owner: 'p1', kind: 'servers', recorded: async () => [] };
  const admit = (to, id) => ledger.admit(to, { id, userId: 'u', vcpus: 1, memoryMiB: 1 }, () => {});
  await admit({ ...account, recorded: () => admit(account, 'meanwhile').then(() => []) }, 'first');
  t.deepEqual([await ledger.has(account, 'meanwhile'), await ledger.has(account, 'first')], [true, true]);
});

test('at format 1 the records alone decide whether servers fit', async (t) => {
  const { formats, serverQuota, store } = await setUp({});
  Object.assign(formats, fixedFormats(1));
  const most = Array.from({ length: 1_000 }, () => aServer());
  await serverQuota.preview(most);
  await store(aServer());
  await t.throwsAsync(serverQuota.preview(most), exceeded(/used 1 of 1000/));
});
