/** Real peers and journals. The test says which hosts are members and what the format level is. */
import { readFileSync } from 'node:fs';
import test from 'ava';
import { chooseHolders } from '../../agent/journal/holders.ts';
import { holderLostMs } from '../../agent/journal/limits.ts';
import { openJournal } from '../../agent/journal/open-journal.ts';
import { formatsAt } from '../../agent/membership/formats.ts';
import { hostId } from '../membership/fake-network.ts';
import { startCluster } from '../peer/cluster.ts';
import { until } from '../until.ts';

const startJournals = async (t, size, level) => {
  const { hosts } = await startCluster(t, size, { discovery: { host: '127.0.0.1', port: 0 } });
  const listeners = new Set();
  const onChange = (listener) => {
    listeners.add(listener);
    return () => listeners.delete(listener);
  };
  const state = { level, down: new Set(), removed: new Set(), aheadMs: 0, alterBlocks: undefined };
  const list = () =>
    hosts
      .filter(({ peer }) => !state.removed.has(peer.self))
      .map(({ peer }, at) => ({ hostId: peer.self, card: { zone: peer.self, name: at } }));
  const isReachable = (host) => !state.down.has(host);
  for (const host of hosts) {
    const { peer, directory, runtime } = host;
    const clock = { ...runtime.clock, monotonicMs: () => runtime.clock.monotonicMs() + state.aheadMs };
    const handle = (method, handler) =>
      peer.rpc.handle(method, async (...call) => {
        const answer = await handler(...call);
        return method === 'journal.blocks' ? (state.alterBlocks?.(host, answer) ?? answer) : answer;
      });
    const cluster = {
      members: { self: peer.self, list, isReachable, onChange },
      formats: { ...formatsAt(() => state.level), onChange },
    };
    host.id = peer.self;
    host.journal = await openJournal(
      { ...peer, runtime: { ...runtime, clock }, rpc: { ...peer.rpc, handle }, cluster },
      { directory, clusterId: peer.cluster.clusterId },
    );
    t.teardown(() => host.journal.stop().catch(() => {}));
  }
  const change = (more) => {
    Object.assign(state, more);
    // A new card each time, so that every change is news.
    for (const listener of listeners) listener({ hostId: hosts[0].id, card: {} });
  };
  const running = () => hosts.filter(({ id }) => isReachable(id));
  const holdersOf = (author) =>
    running().filter(({ directory }) =>
      JSON.parse(readFileSync(`${directory}/journal/logs.json`)).some(({ host }) => host === author.id),
    );
  /** Also waits until the copies have every block. */
  const untilHeldBy = (count, authors = hosts) =>
    until(`each log is on ${count} hosts`, async () => {
      for (const author of authors) {
        const holders = holdersOf(author);
        const indexes = await Promise.all(
          holders.map(({ peer, id }) => peer.rpc.request(id, 'journal.index')),
        );
        const blocks = indexes.map((index) => index.find(({ name }) => name.host === author.id)?.blocks);
        if (holders.length !== count || new Set(blocks).size !== 1 || !blocks[0]) return false;
      }
      return true;
    });
  const stop = async (host) => {
    await host.journal.stop();
    await host.peer.stop();
    state.down.add(host.id);
  };
  return { hosts, state, change, running, holdersOf, untilHeldBy, stop };
};

/** Each event gets a block of its own. */
const writeAll = async (hosts, count, prefix = '') => {
  const written = [];
  for (let n = 0; n < count; n++)
    for (const [at, { journal }] of hosts.entries()) {
      written.push(`${prefix}${at}/${n}`);
      journal.append({
        requestId: null,
        actor: null,
        action: 'a.b',
        outcome: 'done',
        target: written.at(-1),
      });
      await journal.flush();
    }
  return written;
};
const targetsOf = ({ records }) => records.map(({ target }) => target);
const untilRead = (hosts, written) =>
  Promise.all(
    hosts.map(({ journal }) =>
      until('it reads all', async () => {
        const found = targetsOf(await journal.read({ limit: 1_000 }));
        return `${found.toSorted()}` === `${written.toSorted()}`;
      }),
    ),
  );

test('sharding: at format 4 full copies shrink to three, and every host still reads and pages all', async (t) => {
  const { hosts, change, untilHeldBy } = await startJournals(t, 5, 3);
  const old = await writeAll(hosts, 7);
  await untilHeldBy(5);
  const { journal } = hosts[0];
  const before = await journal.read({ limit: 1_000 });

  change({ level: 4 });
  await untilHeldBy(3);
  t.deepEqual(await journal.read({ limit: 1_000 }), before);
  const fresh = await writeAll(hosts, 2, 'new ');
  await untilRead(hosts, [...old, ...fresh]);
  t.deepEqual(targetsOf(await journal.read({ limit: 99, after: before.next })).sort(), fresh.toSorted());

  const whole = targetsOf(await journal.read({ limit: 1_000, after: {} }));
  const forwards = [await journal.read({ limit: 4, after: {} })];
  while (forwards.at(-1).records.length > 0)
    forwards.push(await journal.read({ limit: 4, after: forwards.at(-1).next }));
  t.deepEqual(forwards.flatMap(targetsOf), whole);
  const backwards = [await journal.read({ limit: 4 })];
  while (backwards[0].previous)
    backwards.unshift(await journal.read({ limit: 4, before: backwards[0].previous }));
  t.deepEqual(backwards.flatMap(targetsOf), whole);
});

test('sharding: a log survives a lying holder, a lost host and a removed one', async (t) => {
  const { hosts, state, change, running, holdersOf, untilHeldBy, stop } = await startJournals(t, 5, 4);
  const written = await writeAll(hosts, 3);
  await untilHeldBy(3);

  const [author] = hosts;
  const liars = holdersOf(author).filter((host) => host !== author);
  const reader = hosts.find((host) => !holdersOf(author).includes(host));
  // The liars cannot hide this log's events, because its author answers too.
  state.alterBlocks = (host, proofs) =>
    liars.includes(host) ? proofs.map((proof) => ({ ...proof, block: `${proof.block}AAAA` })) : proofs;
  await until('the reader has the events of that log', async () => {
    const found = targetsOf(await reader.journal.read({ limit: 1_000 }));
    return ['0/0', '0/1', '0/2'].every((target) => found.includes(target));
  });
  t.true(reader.lines.some(({ error }) => error?.code === 'DAMAGED'));
  state.alterBlocks = undefined;

  await stop(author);
  await untilRead(running(), written);
  change({ removed: new Set([author.id]) });
  await untilHeldBy(3);

  await stop(hosts[1]);
  change({});
  // The hosts note the loss in their next round, and replace the holder when it has lasted.
  await until('three hosts have all logs', () => {
    change({ aheadMs: state.aheadMs + holderLostMs });
    return hosts.every((one) => holdersOf(one).length === 3) || hosts[2].runtime.timers.sleep(600);
  });
  await untilHeldBy(3);
  await untilRead(running(), written);
});

test('sharding: when four hosts become three, the first read on each has all events', async (t) => {
  const { hosts, holdersOf, untilHeldBy } = await startJournals(t, 4, 4);
  const written = await writeAll(hosts, 1);
  await untilHeldBy(3);
  const reader = hosts.find((host) => !holdersOf(hosts[0]).includes(host));
  const removed = hosts.findLast((host) => host !== reader);
  await untilRead([reader], written);
  await reader.peer.roster.remove(removed.id);
  t.deepEqual(targetsOf(await reader.journal.read({ limit: 9 })).sort(), written);
});

const zonesOf = (count, zoneOf) =>
  new Map(Array.from({ length: count }, (_, at) => [hostId(at), zoneOf(at)]));
const holdersIn = (zones) => [...zones.keys()].map((author) => chooseHolders(author, zones));
const loadOf = (chosen) => Map.groupBy(chosen.flat(), (host) => host);

test('holders: they are in different zones, and no host of 300 gets many logs', (t) => {
  const zones = zonesOf(300, (at) => `dc${at % 2}/rack${at % 6}`);
  const chosen = holdersIn(zones);
  for (const holders of chosen) {
    const places = holders.map((host) => zones.get(host));
    t.deepEqual([new Set(places).size, new Set(places.map((zone) => zone.slice(0, 3))).size], [3, 2]);
  }
  t.true(
    Math.max(
      ...loadOf(chosen)
        .values()
        .map(({ length }) => length),
    ) <= 10,
  );
  const lopsided = zonesOf(300, (at) => (at === 0 ? 'alone' : 'rest'));
  t.true(loadOf(holdersIn(lopsided)).get(hostId(0)).length <= 32);
});

test('holders: with three zones, no log is in one alone, however small the others are', (t) => {
  const zones = zonesOf(100, (at) => (at < 2 ? `small${at}` : `large/rack${at % 5}`));
  for (const holders of holdersIn(zones)) t.true(holders.some((host) => zones.get(host).startsWith('small')));
});
