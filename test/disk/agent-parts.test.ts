/** What a disk process borrows from its agent, and how its requests travel between agents. */
import { crc32 } from 'node:zlib';
import test from 'ava';
import { wakeEveryMs } from '../../agent/disk/limits.ts';
import { ownersIn, ownerTableOf } from '../../agent/disk/link/view.ts';
import { borrowInventory, borrowRecords, relayThrough } from '../../agent/disk/process/agent-parts.ts';
import { openDirect } from '../../agent/disk/process/direct.ts';
import { relayRequests, serveRelay } from '../../agent/disk/process/relay.ts';
import { serveProcess } from '../../agent/disk/process/serve-process.ts';
import { hostsOf, openViews } from '../../agent/disk/process/view.ts';
import { partitionOf } from '../../agent/ring/partition.ts';
import { hang, outcomeOf, range, runtime, signal, sleep, timed } from '../chunk/virtual-runtime.ts';
import { useVirtualTime } from '../fake/steady-time.ts';

useVirtualTime(test);

const agentWith = (parts) => {
  const handlers = serveProcess({ runtime, saved: {}, chunks: {}, ...parts }, { pushView() {} });
  return { call: async (method, ...given) => handlers[method](...given) };
};

test('inventory: a long one comes in pages, whose cursors work once, and a share keeps the class of its disk', async (t) => {
  async function* list({ uid }) {
    yield* range(uid);
  }
  const agent = agentWith({ inventory: { list, share: (...given) => given } });
  const [inventory, disk] = [borrowInventory({ agent }), { id: 'd', uid: 2_001, diskClass: 'hdd' }];
  t.deepEqual(await Array.fromAsync(inventory.list(disk)), range(2_001));
  t.deepEqual(await inventory.share({ ...disk, snapshots: [] }, 'item'), [disk, 'item']);
  const { cursor } = await agent.call('listChunks', { disk, cursor: null });
  t.is((await agent.call('listChunks', { disk, cursor })).items.length, 1_000);
  await t.throwsAsync(agent.call('listChunks', { disk, cursor }), { code: 'BUSY' });
});

test('records: a change that always meets another is given up, and overwrites none', async (t) => {
  let record = { version: 0 };
  const records = {
    get: async () => record,
    change: async (_id, next) => (record = next({ version: record.version + 1 })),
  };
  await t.throwsAsync(
    borrowRecords(agentWith({ records })).change('d', () => ({})),
    { code: 'CONTENDED' },
  );
  t.deepEqual(record, { version: 16 });
});

test('relay: parts, timeouts and lines of the log pass through the agent, and one that hangs is not waited for', async (t) => {
  const lines = [];
  const agent = agentWith({
    runtime: { log: { warn: (...line) => lines.push(line) } },
    chunks: { readPart: async (id, at, into) => Buffer.from(id).copy(into, 0, at) === into.length },
    request: (to, ...rest) => (to === 'b' ? rest : hang()),
  });
  const [{ rpc, chunks }, into] = [relayThrough(agent, runtime, new Map()), Buffer.alloc(3)];
  t.deepEqual(
    [await chunks.readPart('chunk', 1, into), await chunks.readPart('chunk', 3, into)],
    [true, false],
  );
  t.is(String(into), 'hun');
  t.deepEqual(await rpc.request('b', 'disk.seal', 1, { timeoutMs: 70 }), ['disk.seal', 1, { timeoutMs: 70 }]);
  t.deepEqual(await timed(() => rpc.request('c', 'disk.seal', 1, { timeoutMs: 70 })), ['TIMEOUT', 70]);
  await agent.call('log', JSON.stringify({ level: 'warn', message: 'slow', time: 1, slot: 2 }));
  t.deepEqual(lines, [['slow', { slot: 2 }]]);
});

test('relay: long appends take the bulk channel, and are refused with a wrong position or checksum', async (t) => {
  const [arrived, served, bytes] = [[], {}, Buffer.from('four')];
  const put = (path, headers) =>
    served['disk-log']({ path, headers, body: { fill: async (into) => bytes.copy(into) } });
  const peer = {
    rpc: { handle() {}, request: (_to, _method, _body, options) => options },
    bulk: {
      serve: (prefix, handler) => (served[prefix] = handler),
      request: (_to, _method, path, { headers }) =>
        put(path.split('/')[1], headers).then(() => ({ body: [] })),
    },
  };
  serveRelay(peer, (_from, method, body) =>
    arrived.push([method, { ...body, bytes: Buffer.from(body.bytes) }]),
  );
  for (const sync of [true, false]) {
    const append = { name: 'log', at: 16, bytes, sync };
    t.is(await relayRequests(peer, 4)('b', 'disk.append', append), null);
    t.deepEqual(arrived.splice(0), [['disk.append', append]]);
  }
  for (const [name, isFrequent] of Object.entries({ append: true, fetch: true, read: true, seal: false }))
    t.deepEqual(await relayRequests(peer, 5)('b', `disk.${name}`, { bytes }, { timeoutMs: 1 }), {
      timeoutMs: 1,
      isFrequent,
    });
  for (const [at, sum = crc32(bytes)] of [['-1'], ['1x'], [undefined], ['1', 7]])
    t.is(
      await outcomeOf(() => put('log', { 'x-shoal-at': at, 'x-shoal-crc32': String(sum) })),
      'BAD_REQUEST',
    );
  t.deepEqual(arrived, []);
});

test('view: a process sees the hosts as its agent does, and can start no log of a disk that it lacks', (t) => {
  const is = (name) => (host) => host === name;
  const all = ['up', 'down', 'leaving', 'removed', 'unheard-of'];
  const view = openViews({
    all: () => ['up', 'down', 'leaving'],
    removed: () => ['removed'],
    isLeaving: is('leaving'),
    spread() {},
    isReachable: (host) => host !== 'down',
    areFull: () => true,
    placementBasis: () => '',
  })([], {});
  const hosts = hostsOf(() => view);
  t.deepEqual(all.filter(hosts.isReachable), ['up', 'leaving']);
  t.deepEqual(all.filter(hosts.isLeaving), ['leaving', 'removed', 'unheard-of']);
  t.deepEqual([all.filter(hosts.isRemoved), hosts.areFull(), hosts.leads('key')], [['removed'], true, false]);
  const underOlderAgent = hostsOf(() => ({ ...view, removed: undefined }));
  t.deepEqual(all.filter(underOlderAgent.isRemoved), ['removed', 'unheard-of']);
  t.deepEqual(hosts.placement('d'), { others: [], copies: 1, quorum: 2 });
});

test('view: its table gives the owners that the ring gives, however many a partition has', (t) => {
  const rows = [['a', 'b'], ['c', 'a', 'd'], [], ['b']];
  const table = ownerTableOf({ partitionCount: 4, splits: 1, owners: (partition) => rows[partition] });
  for (const id of range(32).map(String)) t.deepEqual(ownersIn(table, id), rows[partitionOf(id, 2, 1)]);
});

test('direct reads: the other owners are kept awake while disks are read, and without a link the agent is asked', async (t) => {
  const [sent, handlers] = [[], new Map()];
  const relayed = {
    rpc: { handle: (...entry) => handlers.set(...entry), request: async (...given) => void sent.push(given) },
    chunks: { readPart: async (id) => id === 'known' },
  };
  // With a port beyond the last one, nothing listens.
  const detailsOf = (...owners) => ({
    host: '127.0.0.1',
    port: 65_535,
    hosts: [],
    owners: ownerTableOf({ partitionCount: 1, splits: 0, owners: () => ['a', ...owners] }),
  });
  const wanted = () => sent.push('wanted');
  const direct = openDirect({ runtime, self: 'a', slot: 1, count: 2, relayed, wanted }, detailsOf('b'));
  t.deepEqual(direct.problems(), []);
  for (const [owners, isReading, forMs, woken] of [
    ['b', false, 1, ''],
    ['b', true, 1, 'b'],
    ['b', true, 1, ''],
    ['bc', true, wakeEveryMs + 1, 'bcbc'],
    ['bc', false, wakeEveryMs + 1, ''],
  ]) {
    direct.update(detailsOf(...owners), isReading);
    await sleep(forMs);
    t.deepEqual(
      sent.splice(0),
      [...woken].map((host) => [host, 'disk.wake', { diskId: '' }]),
    );
  }
  t.regex(direct.problems()[0].text, /port 65536: choose a lower first port/);
  t.deepEqual([handlers.get('disk.wake')(), sent.splice(0)], [null, ['wanted']]);
  for (const to of 'ab') await direct.rpc.request(to, 'disk.seal', null, {});
  t.deepEqual(
    sent,
    [...'ab'].map((to) => [to, 'disk.seal', null, {}]),
  );
  for (const id of ['known', 'other'])
    t.is(await direct.chunks.readPart(id, 0, Buffer.alloc(1), signal), id === 'known');
  direct.rpc.handle('disk.seal', hang);
  t.is(handlers.get('disk.seal'), hang);
});
