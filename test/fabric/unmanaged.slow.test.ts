/** A LAN with a DHCP server of its own, beside shoal's. */
import { once } from 'node:events';
import ava from 'ava';
import { lacking, skipIf } from '../skip.ts';
import { until } from '../until.ts';
import { notIsolated, sh } from './box.ts';
import { openLab, subnet, withoutAudits } from './lab.ts';

const test = skipIf(
  ava,
  notIsolated() || lacking('nftables', 'dnsmasq-base', 'iputils-ping', 'isc-dhcp-client'),
);

const leaseOf = async (guest) => {
  const client = guest.start(
    'dhclient',
    ...'-d -cf /dev/null -sf /bin/true -lf /dev/null --no-pid eth0'.split(' '),
  );
  let said = '';
  client.stderr.on('data', (data) => {
    said += data;
  });
  await until('an answer', () => /bound to|DHCPNAK/.test(said));
  client.kill();
  return said;
};

test("only a guest without an address and port security gets its lease from the LAN's server", async (t) => {
  const lab = await openLab(['a'], { runtime: withoutAudits(), address: '192.0.2.2' });
  t.teardown(() => sh('ip link delete nic').then(lab.close));
  const lan = await lab.box();
  await sh(
    `ip link add nic up type veth peer name eth0 netns ${lan.pid}; ip address add 192.0.2.2/24 dev nic`,
  );
  await lan.sh('ip link set eth0 up; ip address add 192.0.2.1/24 dev eth0');
  const office = '-d -C/dev/null -p0 --dhcp-range=192.0.2.20,192.0.2.29 --no-ping --leasefile-ro';
  const server = lan.start('dnsmasq', ...office.split(' '));
  await once(server.stderr, 'data');
  let heard = '';
  server.stderr.on('data', (data) => {
    heard += data;
  });

  const segment = { type: 'flat', physicalNetwork: '192.0.2.0/24' };
  const network = lab.network([subnet('192.0.2.0/24')], { segment, mtu: 1500 });
  const managed = await lab.guest('a', network, ['192.0.2.60']);
  const free = await lab.guest('a', network, [], { portSecurity: false });
  await lab.sync();
  t.regex(await leaseOf(managed), /bound to 192\.0\.2\.60 /);
  const contradictions = await free.counter('udp sport 67 ip saddr != 192.0.2.1');
  t.regex(await leaseOf(free), /bound to 192\.0\.2\.2\d /);
  t.is(await contradictions(), 0);
  t.false(heard.includes(managed.port.macAddress));

  await free.sh('ip address add 192.0.2.77/24 dev eth0');
  t.true(await lan.ping('192.0.2.77'));

  network.subnets.length = 0;
  managed.port.fixedIps.length = 0;
  await lab.sync();
  t.deepEqual(lab.hosts.a.problems(), []);
  t.regex(await leaseOf(free), /bound to 192\.0\.2\.2\d /, 'on a network without a subnet');
});
