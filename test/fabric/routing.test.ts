import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { createServer } from 'node:net';
import ava from 'ava';
import { allPids, argumentsOf } from '../../agent/fabric/system/processes.ts';
import { lacking, skipIf } from '../skip.ts';
import { until } from '../until.ts';
import { keepOpen, notIsolated, sh } from './box.ts';
import { openLab, subnet } from './lab.ts';

const test = skipIf(
  ava.serial,
  notIsolated() || lacking('nftables', 'dnsmasq-base', 'socat', 'iputils-ping', 'iputils-arping'),
);
const world = {};
ava.after.always(() => world.lab?.close());
const problems = () => Object.values(world.lab.hosts).flatMap((host) => host.problems());
ava.afterEach((t) => t.deepEqual(problems(), []));

const floating = (address, { port }) => ({
  address,
  portId: port.id,
  fixedAddress: port.fixedIps[0].address,
});
const holderOf = async (hostId) => Number((await world.lab.hosts[hostId].namespace()).split('/')[2]);
const tagOf = async (hostId) => argumentsOf(await holderOf(hostId))[0].split('/')[0];
const processesOf = (tag) => allPids().filter((pid) => argumentsOf(pid).join().includes(`${tag}/`));
const machineState = () => sh('ip -brief link | cut -d" " -f1; nft list ruleset');

test('a router joins networks across hosts, and guests leave with the address of their own host', async (t) => {
  await sh('ip link add outside up type bridge; ip address add 203.0.113.2/24 dev outside');
  const lab = await openLab(['a', 'b'], {
    providers: { public: 'outside' },
    resolvers: ['127.0.0.2', '127.0.0.1'],
    guestPorts: [81],
  });
  world.lab = lab;
  lab.endpoints[1].storageAddress = '198.51.100.7';
  const internet = await lab.box();
  await sh(`ip link add cable up master outside type veth peer name eth0 netns ${internet.pid}`);
  await internet.sh(`ip link set eth0 up; ip address add 203.0.113.1/24 dev eth0; ip address add 198.51.100.1 dev lo
    ip address add 2001:db8::1/64 dev eth0 nodad`);
  world.before = await machineState();
  const segment = { type: 'flat', physicalNetwork: 'public' };
  const external = lab.network([subnet('203.0.113.0/24'), subnet('2001:db8::/64')], { segment, mtu: 1500 });
  const front = lab.network([subnet('10.0.0.0/24'), subnet('fd02::/64')]);
  const back = lab.network([
    subnet('10.0.1.0/24'),
    subnet('fd01::/64', { ipv6AddressMode: 'slaac', ipv6RaMode: 'slaac' }),
  ]);
  const twin = lab.network([subnet('10.0.1.0/24')]);
  const router = lab.router([front, back], external, ['203.0.113.10', '2001:db8::10']);
  lab.router([twin], external, ['203.0.113.11']);
  const web = await lab.guest('a', front, ['10.0.0.5']);
  const db = await lab.guest('b', back, ['10.0.1.5', 'fd01::f816:3eff:fe00:1234'], {
    macAddress: 'fa:16:3e:00:12:34',
  });
  const other = await lab.guest('b', twin, ['10.0.1.5']);
  Object.assign(world, { internet, router, external, web, db, other });
  await Promise.all([lab.sync(), internet.listen(80), web.listen(22), db.listen(22), db.listen(23)]);
  t.is(await web.call('10.0.1.5:22'), '10.0.0.5');
  t.is(await web.call('198.51.100.1:80'), '203.0.113.100');
  for (const guest of [db, other]) t.is(await guest.call('198.51.100.1:80,sourceport=4000'), '203.0.113.101');
  t.true(await web.ping('10.0.1.1'));
  t.true(await internet.ping('203.0.113.10'));
  t.is(
    await web.sh('curl -s --noproxy "*" -m20 169.254.169.254'),
    web.port.id,
    'by way of the default route',
  );
});

test('SLAAC gives the address of the port, and IPv6 is routed to the outside', async (t) => {
  const { internet, db } = world;
  await until('an advertisement', () => db.can('ip address | grep fd01::f816:3eff:fe00:1234'), 60_000);
  await internet.sh('ip route add fd01::/64 via 2001:db8::10');
  t.true(await db.ping('2001:db8::1'));
  // The copies of a router have the same addresses, and would take each other for duplicates.
  const copy = processesOf(await tagOf('b')).find((pid) => argumentsOf(pid)[0].endsWith(world.router.id));
  t.is(await sh(`nsenter -n -t ${copy} sh -c 'cat /proc/sys/net/ipv6/conf/rt*/accept_dad'`), '0\n0\n');
});

test('a floating IP works both ways and from inside, and moves to another host at once', async (t) => {
  const { lab, internet, router, web, db, other } = world;
  router.floatingIps = [floating('203.0.113.50', web)];
  await lab.sync();
  t.is(await internet.call('203.0.113.50:22'), '203.0.113.1');
  t.is(await web.call('198.51.100.1:80'), '203.0.113.50');
  t.is(await web.call('203.0.113.50:22'), '203.0.113.50');
  t.is(await other.call('203.0.113.50:22'), '203.0.113.101');
  router.floatingIps = [floating('203.0.113.50', db)];
  await lab.sync();
  t.regex(await internet.sh('ip neighbor show 203.0.113.50'), new RegExp(lab.snatPorts.b.macAddress));
  t.is(await internet.call('203.0.113.50:23'), '203.0.113.1');
  t.is(await other.call('203.0.113.50:23'), '203.0.113.101');
  t.is(await web.call('198.51.100.1:80'), '203.0.113.100');
});

test("a floating IP and a host's address answer a check for duplicates, and a free address does not", async (t) => {
  const check = (last) => world.internet.sh(`arping -D -w2 -I eth0 203.0.113.${last} || true`);
  const answers = await Promise.all([50, 100, 59].map(check));
  t.deepEqual(
    answers.map((text) => text.includes('reply from')),
    [true, true, false],
  );
});

test('a floating IP reaches a guest on a sealed stand-in for the external network, also from there', async (t) => {
  const { lab, internet, external, other } = world;
  const standIn = lab.network([subnet('203.0.113.0/24')], { isSealed: true });
  const router = lab.router([standIn], external, ['203.0.113.12']);
  const copy = await lab.guest('b', standIn, ['203.0.113.12']);
  router.floatingIps = [floating('203.0.113.60', copy)];
  await Promise.all([lab.sync(), copy.listen(22)]);
  // The outside client has the same address as the router's interface.
  for (const client of [internet, other]) t.is(await client.call('203.0.113.60:22'), '203.0.113.1');
  t.is(await internet.call('203.0.113.60:22,bind=198.51.100.1'), '198.51.100.1');
  t.true(await internet.ping('203.0.113.60'));
  t.false(await copy.ping('198.51.100.1'));
  router.floatingIps = [];
  await lab.sync();
});

test('virtual IPs, their floating IPs and extra routes reach a guest on another host', async (t) => {
  const { lab, internet, router, web, db, other } = world;
  db.port.addressPairs = ['10.0.1.99', '10.7.0.0/16'].map((address) => ({
    address,
    macAddress: db.port.macAddress,
  }));
  router.floatingIps.push({ address: '203.0.113.51', portId: 'unbound', fixedAddress: '10.0.1.99' });
  router.floatingIps.push(floating('203.0.113.52', { port: router.interfaces[0] }));
  router.routes = [
    ...['10.0.1.5', '10.0.1.99'].map((nexthop) => ({ destination: '10.7.0.0/16', nexthop })),
    { destination: '198.51.100.2/32', nexthop: '203.0.113.77' },
  ];
  await db.sh('ip address add 10.0.1.99/32 dev eth0; ip address add 10.7.0.1 dev lo');
  const second = await lab.box();
  await internet.sh(`ip link add link eth0 name second netns ${second.pid} type macvlan`);
  await second.sh(
    'ip link set second up; ip address add 203.0.113.77/24 dev second; ip address add 198.51.100.2 dev lo',
  );
  await lab.sync();
  t.is(await web.call('10.0.1.99:22'), '10.0.0.5');
  t.is(await web.call('10.7.0.1:22'), '10.0.0.5');
  t.is(await internet.call('203.0.113.51:22'), '203.0.113.1');
  t.regex(
    await internet.sh('ping -n -c1 -i0.2 -w20 203.0.113.52'),
    /bytes from 203\.0\.113\.52:/,
    'a router',
  );
  t.true(await db.ping('198.51.100.2'));
  t.false(await other.ping('198.51.100.2', 1));
});

test('a scan of unused addresses takes no neighbor entries, unless a guest may have any address', async (t) => {
  const { lab, router, db } = world;
  const tag = await tagOf('b');
  const copy = processesOf(tag).find((pid) => argumentsOf(pid)[0].endsWith(router.id));
  const caller = await lab.guest('b', lab.topology.networks[1], ['10.0.0.6', 'fd02::6']);
  await caller.sh('ip address add fd02::6/64 dev eth0; ip route add fd01::/64 via fd02::1');
  const scan = async () => {
    await caller.sh(
      `bash -c 'for at in {100..199}; do echo >/dev/udp/10.0.1.$at/9; echo >/dev/udp/fd01::$at/9; done'`,
    );
    for (const { address } of db.port.fixedIps) t.true(await caller.ping(address));
    const entries = await sh(`nsenter -n -t ${copy} ip neighbor show nud all`);
    return [/^10\.0\.1\.1\d\d /gm, /^fd01::1\d\d /gm].map((scanned) => entries.match(scanned)?.length ?? 0);
  };
  t.true(await caller.ping('fd02::1'));
  t.deepEqual(await scan(), [0, 0]);
  db.port.portSecurity = false;
  await lab.sync();
  t.deepEqual(await scan(), [100, 100]);
  db.port.portSecurity = true;
  await lab.sync();
});

test('a guest reaches only the ports of the host that the operator opened, also from a provider network', async (t) => {
  const { lab, external, web } = world;
  const direct = await lab.guest('b', external, ['203.0.113.60'], { portSecurity: false });
  const servers = [80, 81].map((port) => createServer((socket) => socket.end('host')).listen(port));
  t.teardown(() => servers.map((server) => server.close()));
  t.is(await direct.call('198.51.100.1:80'), '203.0.113.60');
  const calls = [web, direct].flatMap((guest) => [
    guest.call('203.0.113.2:80', 1),
    guest.call('203.0.113.2:81'),
  ]);
  t.deepEqual(await Promise.all(calls), ['', 'host', '', 'host']);
  t.is((await sh('socat -t20 - TCP:203.0.113.50:22,connect-timeout=20')).trim(), '203.0.113.2');
});

test("a guest does not reach another host's storage address", async (t) => {
  const { internet, web } = world;
  await internet.sh('ip address add 198.51.100.7 dev lo; ip address add 198.51.100.8 dev lo');
  t.not(await web.call('198.51.100.8:80'), '');
  t.is(await web.call('198.51.100.7:80', 1), '');
});

test('outside names are resolved by the first forwarder that answers', async (t) => {
  const resolver = createSocket('udp4').bind(53, '127.0.0.1');
  t.teardown(() => resolver.close());
  resolver.on('message', (query, from) => {
    const question = query.subarray(12, query.indexOf(0, 12) + 5);
    const hex = `${query.toString('hex', 0, 2)}81800001000100000000${question.toString('hex')}c00c00010001000000000004c6336401`;
    resolver.send(Buffer.from(hex, 'hex'), from.port, from.address);
  });
  t.regex(
    await world.web.sh('busybox nslookup -type=a -timeout=20 -retry=20 www.example. 169.254.169.254'),
    /198\.51\.100\.1/,
  );
});

test('connections survive an agent restart without a quorum, and the loss of helper processes is repaired', async (t) => {
  const { lab, internet, web, db, other } = world;
  const connections = await Promise.all([
    keepOpen(internet, '203.0.113.50:22'),
    keepOpen(web, '10.0.1.5:22'),
    keepOpen(other, '198.51.100.1:80'),
  ]);
  const tag = await tagOf('b');
  const helpers = processesOf(tag);
  await lab.stop('b');
  lab.hasQuorum = false;
  await lab.start('b');
  await holderOf('b');
  t.regex(JSON.stringify(problems()), /no quorum/);
  t.deepEqual(processesOf(tag), helpers);
  t.is(await db.sh('curl -s --noproxy "*" -m20 169.254.169.254'), db.port.id);
  lab.hasQuorum = true;
  for (const echoes of connections) t.true(await echoes());

  // A machine keeps the switch alive.
  const machine = db.start('nsenter', '-n', '-t', String(await holderOf('b')), 'sh', '-c', 'echo; exec cat');
  await once(machine.stdout, 'data');
  for (const pid of helpers) process.kill(pid, 'SIGKILL');
  await until(
    'new helpers',
    () => processesOf(tag).filter((pid) => !helpers.includes(pid)).length === helpers.length,
  );
  await until('no problems', () => problems().length === 0, 60_000);
  await lab.sync();
  machine.kill();
  t.is(await db.call('198.51.100.1:80'), '203.0.113.50');
  t.is(await db.sh('curl -s --noproxy "*" -m20 169.254.169.254'), db.port.id);
});

test('a power cut interrupts no traffic of other hosts, and the host rebuilds everything', async (t) => {
  const { lab, internet, web, other } = world;
  const connections = await Promise.all([
    keepOpen(internet, '203.0.113.50:22'),
    keepOpen(other, '198.51.100.1:80'),
  ]);
  await lab.powerOff('a');
  for (const echoes of connections) t.true(await echoes());
  await lab.sync();
  t.true(await internet.ping('203.0.113.10'), "the router's own address has moved");
  await lab.start('a');
  await web.connect();
  t.is(await web.call('10.0.1.5:22'), '10.0.0.5');
  t.is(await web.call('198.51.100.1:80'), '203.0.113.100');
});

test('deleting the ports leaves no link, rule, process, file or external address', async (t) => {
  const { lab, before } = world;
  const tags = [await tagOf('a'), await tagOf('b')];
  for (const network of lab.topology.networks) network.ports = [];
  await until('the end of the data planes', () => tags.every((tag) => !existsSync(`/run/${tag}`)), 60_000);
  t.deepEqual(tags.flatMap(processesOf), []);
  t.is(await machineState(), before);
  t.deepEqual(lab.snatPorts, {});
});
