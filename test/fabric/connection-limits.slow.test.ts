/** No port, and no traffic to it, takes more than its share of the connection tracking entries. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import ava from 'ava';
import { allPids, argumentsOf } from '../../agent/fabric/system/processes.ts';
import { lacking, skipIf } from '../skip.ts';
import { notIsolated, sh } from './box.ts';
import { openLab, rule, subnet } from './lab.ts';

const test = skipIf(
  ava.serial,
  notIsolated() || lacking('nftables', 'dnsmasq-base', 'socat', 'iputils-ping'),
);
const world = {};
ava.after.always(() => world.lab?.close());
ava.afterEach((t) => t.deepEqual(world.lab.hosts.a.problems(), []));

const limit = 1_024;
let nextPort = 10_000;

/** Sends UDP datagrams that each start a connection. */
const flood = (box, address, count = 4 * limit) => {
  nextPort += count;
  const script = `const socket = require("dgram").createSocket("udp4").bind(async () => {
    socket.setBroadcast(true);
    for (let port = ${nextPort - count}; port < ${nextPort}; port++) {
      await new Promise((sent) => socket.send("", port, "${address}", sent));
      if (port % 8 === 0) await new Promise((later) => setTimeout(later, 1));
    }
    socket.close();
  })`;
  return box.sh(`${process.execPath} -e '${script}'`);
};

/** The processes that hold the switch, the router and the edge. */
const holders = async () => {
  const [title] = argumentsOf(Number((await world.lab.hosts.a.namespace()).split('/')[2]));
  return ['switch', 'router', 'edge'].map((name) =>
    allPids().find((pid) => argumentsOf(pid)[0].startsWith(title.replace(/switch$/, name))),
  );
};

/** How many UDP entries the work adds in each of them. */
const added = async (work) => {
  const pids = await holders();
  const entries = (pid) => readFileSync(`/proc/${pid}/net/nf_conntrack`, 'utf8').match(/ udp /g)?.length ?? 0;
  const before = pids.map(entries);
  await work();
  const [switched, routed, edge] = pids.map((pid, at) => entries(pid) - before[at]);
  return { switched, routed, edge };
};
const isAtLimit = (count) => count > limit * 0.9 && count <= limit;

test("a guest's own connections stop at the limit in every namespace, also across changes of rules", async (t) => {
  await sh('ip link add outside up type bridge');
  const lab = await openLab(['a'], { providers: { public: 'outside' }, portConnections: limit });
  const { internet, external } = await lab.outside();
  const network = lab.network([subnet('10.0.0.0/24')]);
  const router = lab.router([network], external, ['203.0.113.10']);
  const [noisy, quiet] = [
    await lab.guest('a', network, ['10.0.0.5']),
    await lab.guest('a', network, ['10.0.0.6']),
  ];
  Object.assign(world, { lab, internet, network, router, noisy, quiet });
  await Promise.all([internet.listen(80), noisy.listen(22), quiet.listen(22)]);
  // The entries must outlast the tests, however slow the machine is.
  for (const pid of await holders())
    await sh(`nsenter -n -t ${pid} sh -c 'echo 3600 >/proc/sys/net/netfilter/nf_conntrack_udp_timeout'`);
  const connection = noisy.start('socat', '-', 'TCP:203.0.113.1:80');
  await once(connection.stdout, 'data');

  const counts = await added(async () => {
    await flood(noisy, '203.0.113.1');
    lab.topology.rules.open.push(rule('ingress', { protocol: 112 }));
    await lab.guest('a', network, ['10.0.0.7']);
    await lab.stop('a');
    await lab.start('a');
    await lab.sync();
    // The limit on the rate of new connections must not be what stops the second flood.
    await sh('sleep 4');
    await flood(noisy, '203.0.113.1');
  });
  t.true(Object.values(counts).every(isAtLimit), JSON.stringify(counts));
  t.is(await noisy.call('203.0.113.1:80', 1), '');
  connection.stdin.write('still here');
  t.is(String(await once(connection.stdout, 'data')), 'still here');
  t.is(await noisy.sh('curl -s --noproxy "*" -m20 169.254.169.254'), noisy.port.id);
  t.is(await quiet.call('10.0.0.5:22'), '10.0.0.6');
  t.is(await quiet.call('203.0.113.1:80'), '203.0.113.100');
});

test('traffic to a floating IP stops at the limit, and its neighbors and its own connections go on', async (t) => {
  const { lab, internet, network, router, quiet } = world;
  const target = await lab.guest('a', network, ['10.0.0.8']);
  router.floatingIps = [target, quiet].map(({ port }, at) => ({
    address: `203.0.113.5${at}`,
    portId: port.id,
    fixedAddress: port.fixedIps[0].address,
  }));
  await lab.sync();
  const { switched, routed, edge } = await added(() => flood(internet, '203.0.113.50'));
  t.true(isAtLimit(switched) && isAtLimit(routed) && edge === 0, JSON.stringify([switched, routed, edge]));
  t.is(await internet.call('203.0.113.51:22'), '203.0.113.1');
  t.is(await target.call('203.0.113.1:80'), '203.0.113.50');
});

test('a guest without port security is bounded in its router, and so are its broadcasts and its target', async (t) => {
  const { lab, network, quiet } = world;
  const loose = await lab.guest('a', network, ['10.0.0.9'], { portSecurity: false });
  const target = await lab.guest('a', network, ['10.0.0.10']);
  const { switched, routed, edge } = await added(() => flood(loose, '203.0.113.1'));
  t.true(switched === 0 && isAtLimit(routed) && isAtLimit(edge), JSON.stringify([switched, routed, edge]));
  t.true(isAtLimit((await added(() => flood(loose, '10.0.0.10'))).switched));
  t.is(await target.call('10.0.0.6:22'), '10.0.0.10');
  t.is(await quiet.call('203.0.113.1:80'), '203.0.113.51');

  // One share for the services, and one for the tunnel.
  const alone = await lab.guest('a', lab.network([subnet('10.1.0.0/24')]), ['10.1.0.5'], {
    portSecurity: false,
  });
  const broadcasts = await added(() => flood(alone, '10.1.0.255'));
  t.true(broadcasts.switched > 0 && broadcasts.switched <= 2 * limit, JSON.stringify(broadcasts));
});

test('without SNAT, replies from a virtual IP do not count as connections that its holder opens', async (t) => {
  const { lab, internet, network, router } = world;
  const holder = await lab.guest('a', network, ['10.0.0.13'], { portSecurity: false });
  await holder.sh('ip address add 10.0.0.99/32 dev eth0');
  router.gateway.enableSnat = false;
  router.floatingIps.push(
    { address: '203.0.113.13', portId: holder.port.id, fixedAddress: '10.0.0.13' },
    { address: '203.0.113.99', portId: 'unbound', fixedAddress: '10.0.0.99' },
  );
  await lab.sync();
  await holder.sh('ip route replace 203.0.113.2 via 10.0.0.1 src 10.0.0.99');
  await internet.sh('ip address add 203.0.113.2/32 dev eth0');
  // To the router, each of these looks like the first reply of a flow.
  t.true(isAtLimit((await added(() => flood(holder, '203.0.113.2'))).routed));
  t.is(await holder.call('203.0.113.1:80'), '203.0.113.13');
});

test('closed TCP connections do not count, and cannot pile up', async (t) => {
  const { lab, network } = world;
  const [client, server] = [
    await lab.guest('a', network, ['10.0.0.11']),
    await lab.guest('a', network, ['10.0.0.12']),
  ];
  const listening =
    'require("net").createServer((socket) => socket.on("error", () => {}).end()).listen(7, console.log)';
  await once(server.start(process.execPath, '-e', listening).stdout, 'data');
  const script = `let left = ${3 * limit};
    const next = () => left-- > 0 && require("net").connect(7, "10.0.0.12").resume().on("close", next);
    for (let count = 0; count < 300; count++) next()`;
  await client.sh(`${process.execPath} -e '${script}'`);
  const [switched] = await holders();
  const entries = readFileSync(`/proc/${switched}/net/nf_conntrack`, 'utf8').match(/ dport=7 /g).length;
  t.true(entries <= 2 * limit, String(entries));
});
