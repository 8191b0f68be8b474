/**
 * VXLAN inside real WireGuard: the kernel's, or else wireguard-go. Three hosts share this machine, as in a dev cluster, and
 * its loopback link with an MTU of 1500 is their LAN. Each test begins where the last one has ended.
 */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import ava from 'ava';
import { run } from '../../agent/base/command.ts';
import { inside } from '../../agent/fabric/system/command.ts';
import { allPids, argumentsOf, endProcess } from '../../agent/fabric/system/processes.ts';
import { wireguardRefusal } from '../../agent/fabric/system/wireguard.ts';
import { lacking, skipIf } from '../skip.ts';
import { until } from '../until.ts';
import { keepOpen, notIsolated, sh } from './box.ts';
import { marked, startCapture } from './capture.ts';
import { openLab, subnet, withoutAudits } from './lab.ts';

const obstacle =
  notIsolated() ||
  lacking('wireguard-tools', 'tcpdump', 'socat') ||
  ((await wireguardRefusal()) && lacking('wireguard-go'));
const test = skipIf(ava.serial, obstacle);
const addresses = { a: '10.0.0.5', b: '10.0.0.6', c: '10.0.0.7' };
const guests = {};
let [lab, capture, stillEchoes, countForged] = [];

const send = async (bytes, port = 9) => {
  await using socket = createSocket('udp4');
  await new Promise((resolve) => socket.send(bytes, port, '127.0.0.1', resolve));
};
const sawMarker = () => capture.sawMarker(send);
/** With packets of the network's whole MTU that must not be fragmented. */
const reaches = (from, to, seconds = 90) =>
  guests[from].ping(`-M do -s 1422 ${marked} ${addresses[to]}`, seconds);
const pathOf = async (from, to) => {
  await sawMarker();
  if (!(await reaches(from, to))) return 'none';
  return (await sawMarker()) ? 'plain' : 'encrypted';
};
const change = async (hostIds, facts) => {
  for (const hostId of hostIds) lab.encrypt(hostId, facts);
  await lab.sync();
};
const said = (hostId) =>
  lab.hosts[hostId]
    .problems()
    .map(({ text }) => text)
    .join();
const namespaceOf = (hostId) => lab.hosts[hostId].sight().namespaces.get('wireguard');
const behind = async (hostId, script) =>
  (
    await run(
      inside(namespaceOf(hostId), ['sh', '-ec', `link=$(grep -o 's[0-9a-f]*wg' /proc/net/dev); ${script}`]),
    )
  ).trim();
const processesOf = (link) => allPids().filter((pid) => argumentsOf(pid)[1] === link);

/** Sends host a a broadcast in plain VXLAN, from the address of the other hosts. Resolves with whether its guest gets it. */
const takesPlain = async () => {
  const before = await countForged();
  const arp = '0806 0001 0800 0604 0001 020000000bad 0a000063 000000000000 0a000062';
  await send(
    Buffer.from(`08000000 00006400 ffffffffffff 020000000bad ${arp}`.replaceAll(' ', ''), 'hex'),
    4789,
  );
  await reaches('b', 'a');
  return (await countForged()) > before;
};

ava.after.always(async () => {
  capture?.close();
  await lab?.close();
});

test("without the setting, the LAN shows guests' bytes and can forge their frames", async (t) => {
  await sh('ip link set lo up mtu 1500');
  capture = await startCapture('lo');
  lab = await openLab(Object.keys(addresses), { runtime: withoutAudits() });
  const network = lab.network([subnet('10.0.0.0/24')]);
  for (const [hostId, address] of Object.entries(addresses))
    guests[hostId] = await lab.guest(hostId, network, [address]);
  await lab.sync();
  // Else an unanswered ARP request would end a ping before its time, and hold back the packets that might leak.
  for (const guest of Object.values(guests))
    await guest.sh(
      network.ports
        .map(
          ({ fixedIps, macAddress }) =>
            `ip neighbor add ${fixedIps[0].address} lladdr ${macAddress} dev eth0`,
        )
        .join(';'),
    );
  await guests.b.listen(80);
  stillEchoes = await keepOpen(guests.a, `${addresses.b}:80`);
  countForged = await guests.a.counter('ether saddr 02:00:00:00:0b:ad');
  t.is(await pathOf('a', 'b'), 'plain');
  t.true(await takesPlain());
  t.is(namespaceOf('a'), undefined);
});

test('it is turned on pair by pair, and a host whose agent is down keeps its traffic', async (t) => {
  await lab.stop('c');
  await change(['a']);
  t.is(await pathOf('a', 'b'), 'plain');
  await change(['b']);
  t.is(await pathOf('a', 'b'), 'encrypted');
  t.is(await pathOf('a', 'c'), 'plain');
  t.is(said('a'), 'It still has a plain VXLAN path to c');
  t.true(await stillEchoes());
});

test('the plain path and its finding outlast a restart of the agent', async (t) => {
  await lab.stop('a');
  await lab.start('a');
  await lab.sync();
  t.is(await pathOf('a', 'c'), 'plain');
  t.is(await pathOf('a', 'b'), 'encrypted');
  t.is(said('a'), 'It still has a plain VXLAN path to c');
});

test('a broadcast arrives once while a bridge has both tunnels', async (t) => {
  const count = await guests.b.counter('ip daddr 10.0.0.255');
  await guests.c.sh('echo | socat -u - UDP-SENDTO:10.0.0.255:9,broadcast');
  t.true(await reaches('a', 'b'));
  t.is(await count(), 1);
});

test('once it is on everywhere, no plain path is left, also without any firewall', async (t) => {
  lab.encrypt('c');
  await lab.start('c');
  await lab.sync();
  await sh('nft flush ruleset');
  t.is(await pathOf('a', 'c'), 'encrypted');
  t.false(await takesPlain());
  t.is(said('a'), '');
});

test('connections survive a rotation of the keys', async (t) => {
  const before = await behind('b', 'wg show $link public-key');
  await change(['a', 'b', 'c'], { generation: 1 });
  t.false((await behind('a', 'wg show $link peers')).includes(before));
  t.is(await pathOf('a', 'b'), 'encrypted');
  t.true(await stillEchoes());
});

test('a restart of the agent leaves WireGuard alone, and the audit repairs it', async (t) => {
  const before = await behind('a', 'ip link show dev $link');
  await lab.stop('a');
  t.is(await pathOf('a', 'b'), 'encrypted');
  await lab.start('a');
  await lab.sync();
  t.is(await behind('a', 'ip link show dev $link'), before);
  t.deepEqual(await lab.hosts.a.audit(), []);
  await behind('a', `wg set $link peer ${lab.endpoints[1].wireguard.publicKey} remove`);
  t.deepEqual(await lab.hosts.a.audit(), ['wireguard']);
  t.is(await pathOf('b', 'a'), 'encrypted');
});

test('a lost link, process or namespace is replaced, and nothing leaks meanwhile', async (t) => {
  const link = await behind('a', 'echo $link');
  for (const harm of [
    () => behind('a', 'ip link delete $link'),
    () =>
      processesOf(link).length > 0 ? endProcess(processesOf(link)[0]) : behind('a', 'ip link set $link down'),
    () => endProcess(namespaceOf('a').pid),
  ]) {
    await harm();
    t.true(await reaches('a', 'b'));
    await lab.sync();
    t.false(await sawMarker());
  }
  t.true(await stillEchoes(60));
});

test('a host that cannot start WireGuard after a reboot drops the traffic, and says why', async (t) => {
  await lab.powerOff('c');
  const squatter = createSocket('udp4').unref();
  await once(squatter.bind(lab.endpoints[2].wireguard.port), 'listening');
  await lab.start('c');
  await guests.c.connect();
  await guests.c.sh(`ip neighbor add ${addresses.a} lladdr ${guests.a.port.macAddress} dev eth0`);
  t.false(await reaches('c', 'a', 1));
  t.false(await sawMarker());
  t.regex(said('c'), /^Cannot configure WireGuard: port 9722\/udp: .*in use/);
  squatter.close();
  t.is(await pathOf('c', 'a'), 'encrypted');
  await until('the end of the finding', () => said('c') === '');
});

test('a removed host reaches no guest', async (t) => {
  lab.roster.delete('c');
  await lab.sync();
  const count = await guests.a.counter(`ip saddr ${addresses.c}`);
  t.false(await reaches('c', 'a', 1));
  t.is(await count(), 0);
  lab.roster.add('c');
  await lab.sync();
});

test('it is turned off pair by pair, and leaves nothing behind', async (t) => {
  const link = await behind('a', 'echo $link');
  await lab.stop('c');
  await change(['a', 'b'], { isOn: false });
  t.is(await pathOf('a', 'b'), 'plain');
  t.is(await pathOf('a', 'c'), 'encrypted');
  await lab.start('c');
  await change(['c'], { isOn: false });
  t.is(await pathOf('a', 'c'), 'plain');
  t.true(await stillEchoes());
  t.deepEqual([namespaceOf('a'), processesOf(link), said('a')], [undefined, [], '']);
  t.is(await sh('ss -Hlun sport 9702'), '');
});
