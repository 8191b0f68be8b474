/** The check before `encryptOverlay`, on hosts whose datagrams pass a firewall that the test writes. */
import test from 'ava';
import { serveKnocks } from '../../agent/fabric/encryption/knocks.ts';
import { requireReadiness, serveReadiness } from '../../agent/fabric/encryption/readiness.ts';
import { openSparePort } from '../../agent/fabric/encryption/spare-port.ts';
import { fakeCluster } from '../fake/members.ts';
import { useVirtualTime } from '../fake/steady-time.ts';
import { fakeNetwork } from '../membership/fake-network.ts';

useVirtualTime(test);

const port = 9702;

const openHosts = async (count, { older = [] } = {}) => {
  const names = Array.from({ length: count }, (_, at) => `h${at}`);
  const [peers, cluster] = [fakeNetwork(), fakeCluster(names)];
  const site = { drops: () => false, requestCount: 0, bound: new Map(), spares: {} };
  const addressOf = (name) => `10.0.0.${name.slice(1)}`;
  const all = [];
  for (const from of names) {
    const openDatagrams = async (own, receive) => {
      if (site.bound.has(from) && own.port) throw new Error('EADDRINUSE');
      if (own.port) site.bound.set(from, receive);
      return {
        send({ address }, bytes) {
          const to = `h${address.slice(7)}`;
          if (!site.drops({ from, to, sourcePort: own.port, bytes })) site.bound.get(to)?.(bytes);
        },
        close: () => own.port && site.bound.delete(from),
      };
    };
    const { rpc } = peers.join(from);
    const request = (...call) => ++site.requestCount && rpc.request(...call);
    const parts = { runtime: peers.runtime(), rpc: { ...rpc, request }, members: cluster.membersOf(from) };
    const spare = openSparePort(openDatagrams, { port });
    await spare.setTaken(false);
    const own = { tunnel: { address: addressOf(from) }, port, spare, isRedirected: true, mtu: () => 1500 };
    if (!older.includes(from)) serveKnocks(parts, openDatagrams, own);
    serveReadiness(parts, { openDatagrams, wireguardRefusal: async () => undefined }, own);
    site.spares[from] = spare;
    all.push(parts);
  }
  const refusals = () =>
    requireReadiness(all[0]).then(
      () => [],
      ({ message }) => message.split('\n  ').slice(1),
    );
  return Object.assign(site, { names, peers, refusals });
};

test.serial('each closed direction of each pair refuses the setting, and is named alone', async (t) => {
  const site = await openHosts(4);
  for (const [said, matches] of Object.entries({
    'packets from': () => true,
    'large packets from': ({ bytes }) => bytes.length > 1472,
    'packets from the WireGuard port of': ({ sourcePort }) => sourcePort === port,
  }))
    for (const from of site.names)
      for (const to of site.names.filter((name) => name !== from)) {
        site.drops = (packet) => packet.from === from && packet.to === to && matches(packet);
        t.deepEqual(
          (await site.refusals()).map((line) => line.split(' do not reach')[0]),
          [`Host ${to}: ${said} ${from}`],
        );
      }
  t.is(site.bound.size, 0);
});

test.serial('a firewall that lets in only replies refuses it, and some loss does not', async (t) => {
  const site = await openHosts(3);
  site.drops = ({ to, sourcePort }) => to === 'h1' && sourcePort !== port;
  t.regex((await site.refusals()).join(), /^Host h1: packets from h0, h2 do not reach/);
  let count = 0;
  site.drops = () => count++ % 4 === 0;
  t.deepEqual(await site.refusals(), []);
});

test.serial('200 hosts need four requests each, and a closed direction a few more', async (t) => {
  const site = await openHosts(200);
  site.drops = ({ from, to }) => from === 'h77' && to === 'h150';
  t.regex((await site.refusals()).join(), /^Host h150: packets from h77 do not reach [^,]*,[^,]*$/);
  t.is(site.requestCount, 4 * 200 + 4 * 3);
});

test.serial('a host that cannot be tested refuses it', async (t) => {
  const site = await openHosts(4);
  site.bound.set('h1', () => {});
  await site.spares.h2.setTaken(true);
  site.peers.kill('h3');
  t.deepEqual(await site.refusals(), [
    'Host h1: it cannot use port 9702/udp (EADDRINUSE)',
    'Host h2: its port cannot be tested now. Try again in a minute',
    'Host h3: it does not answer',
  ]);
});

test.serial('with an agent that knows no knocks, each port is still tried from one host', async (t) => {
  const site = await openHosts(2, { older: ['h1'] });
  t.deepEqual(await site.refusals(), []);
  for (const closed of site.names) {
    site.drops = ({ to }) => to === closed;
    t.regex((await site.refusals()).join(), new RegExp(`^Host ${closed}: packets from`));
  }
});

test.serial('WireGuard takes its port from a borrower, also in the middle of the bind', async (t) => {
  const { spares, bound } = await openHosts(1);
  const loan = spares.h0.borrow();
  await spares.h0.setTaken(true);
  t.deepEqual([await loan, await spares.h0.borrow(), bound.size], [undefined, undefined, 0]);
});
