import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import ava from 'ava';
import { planDhcp } from '../../agent/fabric/plan/dhcp.ts';
import { allPids, argumentsOf } from '../../agent/fabric/system/processes.ts';
import { lacking, skipIf } from '../skip.ts';
import { until } from '../until.ts';
import { notIsolated, sh } from './box.ts';
import { openLab, rule, subnet } from './lab.ts';

const test = skipIf(
  ava.serial,
  notIsolated() || lacking('nftables', 'dnsmasq-base', 'socat', 'iputils-ping', 'isc-dhcp-client'),
);
const folder = mkdtempSync(join(tmpdir(), 'shoal-dhcp-'));
const world = {};
ava.after.always(async () => {
  await world.lab?.close();
  rmSync(folder, { recursive: true });
});
ava.afterEach((t) =>
  t.deepEqual(
    Object.values(world.lab.hosts).flatMap((host) => host.problems()),
    [],
  ),
);

/** Sends a raw ICMPv6 message to all nodes. */
const sendIcmp6 = (guest, hex) =>
  guest.sh(
    `echo ${Buffer.from(hex, 'hex').toString('base64')} | base64 -d | socat -u - 'IP6-SENDTO:[ff02::1%eth0]:58'`,
  );
const advertFor = (last) => `8800000020000000fd000000000000000000000000000${last}`;

/** Resolves with the lease file of a DHCPv6 client whose DUID ends in this byte. */
const leaseIpv6 = async (guest, duid: string): Promise<string> => {
  const leases = join(folder, `leases-${duid}`);
  writeFileSync(leases, `default-duid 00:02:00:00:ab:11:00:00:00:${duid};\n`);
  const client = guest.start('dhclient', '-6', '-d', '--no-pid', '-sf', '/bin/true', '-lf', leases, 'eth0');
  await until('a DHCPv6 lease', () => readFileSync(leases, 'utf8').includes('iaaddr '), 30_000);
  client.kill();
  await once(client, 'exit');
  return readFileSync(leases, 'utf8');
};

test('guests on two hosts exchange full-sized packets; a network with the same CIDR sees none of them', async (t) => {
  await sh(
    'ip link add under type veth peer name far; ip address add 192.0.2.1/24 dev under; ip link set under up',
  );
  const lab = await openLab(['a', 'b'], { address: '192.0.2.1' });
  world.lab = lab;
  const hostRoutes = [{ destination: '10.9.0.0/16', nexthop: '10.0.0.9' }];
  const blue = lab.network([
    subnet('10.0.0.0/24', { hostRoutes }),
    subnet('fd00::/64', { ipv6AddressMode: 'dhcpv6-stateful' }),
  ]);
  const dhcpOptions = Object.entries({
    'bootfile-name': 'a,tag:b #c',
    'server-ip-address': '10.0.0.7',
    'domain-search': 'a.example,b.example',
    'ntp-server': '10.0.0.8',
  }).map(([name, value]) => ({ name, value, ipVersion: 4 }));
  const one = await lab.guest('a', blue, ['10.0.0.11', 'fd00::11'], { dnsName: 'ignore', dhcpOptions });
  const two = await lab.guest('b', blue, ['10.0.0.12', 'fd00::12'], { dnsName: 'two' });
  const loose = await lab.guest('a', blue, ['10.0.0.13'], { portSecurity: false, dnsName: 'x\n6.6.6.6 two' });
  const other = await lab.guest('b', lab.network([subnet('10.0.0.0/24')]), ['10.0.0.11']);
  Object.assign(world, { blue, one, two, loose });
  await lab.sync();
  const seen = await other.counter('icmp type { echo-request, echo-reply }');
  t.true(await one.ping('-M do -s 1422 10.0.0.12'));
  t.true(await two.ping('-s 4000 10.0.0.11'), 'fragments');
  t.false(await other.ping('10.0.0.12', 1));
  t.is(await seen(), 0);
});

test('DHCP, DHCPv6 and DNS give a guest what its port says, and user text stays data', async (t) => {
  const { one } = world;
  const script = join(folder, 'script');
  writeFileSync(script, '#!/bin/sh\nenv\n', { mode: 0o755 });
  const lease = await one.sh(
    `busybox udhcpc -fnq -T1 -t20 -i eth0 -O staticroutes -O mtu -O search -O bootfile -s ${script}`,
  );
  t.like(Object.fromEntries(lease.split('\n').map((line) => line.split('='))), {
    ...{
      ip: '10.0.0.11',
      mask: '24',
      router: '10.0.0.1',
      mtu: '1450',
      dns: '169.254.169.254',
      hostname: 'ignore',
    },
    ...{ bootfile: 'a,tag:b #c', siaddr: '10.0.0.7', search: 'a.example b.example', ntpsrv: '10.0.0.8' },
    staticroutes: '169.254.169.254/32 0.0.0.0 0.0.0.0/0 10.0.0.1 10.9.0.0/16 10.0.0.9',
  });
  t.regex(await leaseIpv6(one, '01'), /iaaddr fd00::11 .*domain-search "openstacklocal/s);
  await one.sh('ip route add 169.254.169.254 dev eth0');
  const answer = await one.sh('busybox nslookup two. 169.254.169.254');
  t.deepEqual(answer.match(/(?<=Address: ).*/g).sort(), ['10.0.0.12', 'fd00::12']);
});

test('DHCPv6 gives the name servers of the subnet that uses it, also beside one with SLAAC', (t) => {
  for (const mode of ['dhcpv6-stateless', 'dhcpv6-stateful']) {
    const subnets = ['slaac', mode].map((ipv6AddressMode, at) =>
      subnet(`fd0${at}::/64`, { ipv6AddressMode, dnsNameservers: [`fd53::${at + 1}`] }),
    );
    const network = { ...world.blue, subnets };
    const port = world.lab.portOn(network, ['fd00::5', 'fd01::5']);
    const { dhcpOptions } = planDhcp(network, [port], { dev: 'sv1', forwardsDns: false, unbound: [] });
    t.is(dhcpOptions[0], `tag:${port.id},option6:23,[fd53::2]`);
  }
});

test('a machine that starts with a new DUID, as after a rebuild, gets its IPv6 address', async (t) => {
  const { lab, one } = world;
  await lab.hosts.a.plug(one.port, { kind: 'veth', peerName: 'eth0' });
  t.regex(await leaseIpv6(one, '02'), /iaaddr fd00::11 /);
});

test('a dnsmasq that has given a lease survives the reload for a new name', async (t) => {
  const { lab, blue, one, two } = world;
  const servers = () => allPids().filter((pid) => argumentsOf(pid)[1]?.endsWith(`${blue.id}/dnsmasq.conf`));
  const before = servers();
  await one.sh('busybox udhcpc -fnq -T1 -t20 -i eth0 -s /bin/true');
  two.port.dnsName = 'second';
  lab.topology.unboundNames = { [blue.id]: [{ dnsName: 'vip', fixedIps: [{ address: '10.0.0.200' }] }] };
  lab.announce(blue.id);
  await until('the new name', () => one.can('busybox nslookup second. 169.254.169.254'), 30_000);
  t.regex(await one.sh('busybox nslookup -type=a vip. 169.254.169.254'), /Address: 10.0.0.200/);
  t.is(before.length, 2);
  t.deepEqual(servers(), before);
});

test('a guest gets its own metadata, and not that of an address it borrows', async (t) => {
  const { one, loose } = world;
  const curl = 'curl -s --noproxy "*"';
  t.is(await one.sh(`${curl} -m20 169.254.169.254`), one.port.id);
  t.is(await one.sh(`${curl} -m20 'http://[fe80::a9fe:a9fe%25eth0]/'`), one.port.id);
  await loose.sh('ip route add 169.254.169.254 dev eth0; ip address add 10.0.0.11/32 dev eth0');
  t.is(await loose.sh(`${curl} -m20 169.254.169.254`), loose.port.id);
  t.false(await loose.can(`${curl} -m0.5 --interface 10.0.0.11 169.254.169.254`));
  await loose.sh('ip address delete 10.0.0.11/32 dev eth0');
});

test('forged addresses, ARP, DHCP and advertisements pass only without port security', async (t) => {
  const { lab, one, loose } = world;
  const kinds = [
    ...['ip saddr 10.0.0.66', 'arp saddr ip 10.0.0.66', 'ether saddr 02:00:00:00:00:66', 'udp dport 68'],
    ...[
      'ip6 saddr fd00::66',
      'icmpv6 type nd-router-advert',
      'icmpv6 type nd-neighbor-advert @th,176,16 0x77',
    ],
  ];
  const counters = await Promise.all(kinds.map(loose.counter));
  const forge = async () => {
    await one.sh(`ip address add 10.0.0.66/32 dev eth0; ip address add fd00::66/64 dev eth0
      echo | socat -u - UDP-SENDTO:10.0.0.255:9,broadcast,bind=10.0.0.66
      echo | socat -u - UDP-SENDTO:10.0.0.99:9,bind=10.0.0.66
      echo | socat -u - 'UDP6-SENDTO:[ff02::1%eth0]:9,bind=[fd00::66]'
      echo | socat -u - UDP-SENDTO:10.0.0.255:68,broadcast,bind=:67
      ip address delete 10.0.0.66/32 dev eth0; ip address delete fd00::66/64 dev eth0
      ip link set eth0 address 02:00:00:00:00:66
      echo | socat -u - UDP-SENDTO:10.0.0.255:9,broadcast
      ip link set eth0 address ${one.port.macAddress}`);
    await sendIcmp6(one, `86${'00'.repeat(15)}`);
    await sendIcmp6(one, advertFor('077'));
    t.true(await one.ping('10.0.0.13'));
    const counts = await Promise.all(counters.map((count) => count()));
    return kinds.filter((_, at) => counts[at] > 0);
  };
  t.deepEqual(await forge(), []);
  one.port.addressPairs = ['10.0.0.64/30', 'fd00::70/124'].map((address) => ({
    address,
    macAddress: one.port.macAddress,
  }));
  await lab.sync();
  t.deepEqual(await forge(), [kinds[0], kinds[1], kinds[6]]);
  one.port.portSecurity = false;
  await lab.sync();
  t.deepEqual(await forge(), kinds);
  one.port.portSecurity = true;
  one.port.addressPairs = ['0.0.0.0/0', '::/0'].map((address) => ({
    address,
    macAddress: one.port.macAddress,
  }));
  await lab.sync();
});

test('security groups are stateful, follow remote groups, and a removed rule cuts its connections', async (t) => {
  const { lab, one, two, loose } = world;
  await Promise.all([two.listen(22), two.listen(256), one.listen(80)]);
  two.port.securityGroupIds = ['web'];
  const setRules = (...rules) => {
    lab.topology.rules.web = rules;
    return lab.sync();
  };
  lab.topology.groupAddresses.admins = ['10.0.0.11', '10.0.0.10/31'];
  await setRules(
    rule('ingress', { protocol: 6, portMin: 20, portMax: 255, remoteGroupId: 'admins' }),
    rule('ingress', { protocol: 1, portMin: 8, portMax: 0, remoteCidr: '10.0.0.13/32' }),
    rule('ingress', { ipVersion: 6, protocol: 132, portMin: 1, portMax: 1, remoteGroupId: 'admins' }),
    rule('egress', { ipVersion: 6, protocol: 58, portMin: 128, remoteCidr: '::/0' }),
  );
  t.is(await one.call('10.0.0.12:22'), '10.0.0.11');
  t.true(await loose.ping('10.0.0.12'));
  const refused = [
    one.call('10.0.0.12:256', 1),
    loose.call('10.0.0.12:22', 1),
    two.call('10.0.0.11:80', 1),
    one.ping('10.0.0.12', 1),
  ];
  t.deepEqual(await Promise.all(refused), ['', '', '', false]);

  const connection = one.start('socat', '-', 'TCP:10.0.0.12:22');
  await once(connection.stdout, 'data');
  await setRules(rule('egress', { remoteCidr: '0.0.0.0/0' }));
  const arrived = await two.counter('tcp dport 22');
  connection.stdin.write('too late\n');
  t.is(await two.call('10.0.0.11:80'), '10.0.0.12');
  t.is(await arrived(), 0);
});

test('a rule for AH opens nothing for the packet inside it', async (t) => {
  const { lab, one, two } = world;
  await Promise.all([one, two].map((guest, at) => guest.sh(`ip address add fd00::1${at + 1}/64 dev eth0`)));
  const send = (protocol: number, hex: string): string =>
    `echo ${Buffer.from(hex, 'hex').toString('base64')} | base64 -d |
      socat -u - 'IP6-SENDTO:[fd00::12]:${protocol}'`;
  lab.topology.rules.web = [rule('ingress', { ipVersion: 6, protocol: 51 })];
  await lab.sync();

  // Connection tracking looks behind AH, so these two are one connection. The checksum is that of the addresses.
  const datagram = '00090009000805a8';
  const [inside, plain] = await Promise.all(['ip6 nexthdr 51', 'ip6 nexthdr 17'].map(two.counter));
  const guarded = send(51, `1104${'00'.repeat(22)}${datagram}`);
  await one.sh([guarded, send(17, datagram), guarded].join('\n'));
  await until('both packets with AH', async () => (await inside()) === 2, 30_000);
  t.is(await plain(), 0);
});

test('a rule for "no next header" or for any protocol passes such a packet from its remote only', async (t) => {
  const { lab, one, two } = world;
  const arrived = await two.counter('ip6 nexthdr 59');
  const counts = [];
  for (const fields of [
    { protocol: 17 },
    { protocol: 59, remoteCidr: 'fd00::99/128' },
    { protocol: 59, remoteCidr: 'fd00::11/128' },
    {},
  ]) {
    lab.topology.rules.web = [fields, { protocol: 58 }].map((each) =>
      rule('ingress', { ipVersion: 6, ...each }),
    );
    await lab.sync();
    await one.sh("echo | socat -u - 'IP6-SENDTO:[fd00::12]:59'");
    t.true(await one.ping('fd00::12'));
    counts.push(await arrived());
  }
  t.deepEqual(counts, [0, 0, 1, 2]);
});

test('a port that is administratively down passes nothing', async (t) => {
  const { lab, one, loose } = world;
  for (const isUp of [false, true]) {
    loose.port.adminStateUp = isUp;
    await lab.sync();
    t.is(await one.ping('10.0.0.13', isUp ? 20 : 1), isUp);
  }
});

test('VXLAN is accepted from a machine only while it is on the roster', async (t) => {
  const { lab, blue, loose } = world;
  const far = await lab.box();
  const port = lab.portOn(blue, ['10.0.0.50'], { hostId: 'far' });
  await sh(`ip link set far netns ${far.pid}`);
  await far.sh(`ip address add 192.0.2.2/24 dev far; ip link set far up
    ip link add vx address ${port.macAddress} up type vxlan id ${blue.segment.vni} remote 192.0.2.1 dstport 4789
    ip address add 10.0.0.50/24 dev vx`);
  blue.ports.push(port);
  lab.endpoints.push({ hostId: 'far', tunnel: { address: '192.0.2.2', port: 4789 } });
  lab.roster.add('far');
  await lab.sync();
  t.true(await far.ping('10.0.0.13'));
  lab.roster.delete('far');
  await lab.sync();
  const arrived = await loose.counter(`ether saddr ${port.macAddress}`);
  t.false(await far.ping('10.0.0.13', 1));
  t.is(await arrived(), 0);
});
