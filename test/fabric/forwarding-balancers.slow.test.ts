/** Port forwarding to a load balancer's VIP, from the API to the packets. */
import ava from 'ava';
import { lacking, skipIf } from '../skip.ts';
import { until } from '../until.ts';
import { namesAt, openBalancerLab, waitMs } from './balancer-lab.ts';
import { notIsolated } from './box.ts';

const test = skipIf(ava.serial, notIsolated() || lacking('nftables', 'dnsmasq-base', 'socat', 'haproxy'));

test('one floating IP leads to two load balancers and a server, and outlives a host and a load balancer', async (t) => {
  const lab = await openBalancerLab(3, { providers: { public: 'outside' } });
  t.teardown(lab.close);
  const { internet, external } = await lab.outside();
  const [front, back] = [await lab.subnet('10.0.0.0/24'), await lab.subnet('10.0.1.0/24')];
  await lab.router([front], external);
  // No router leads to the member, so at first only the load balancers make any host build the router.
  const member = await lab.guest('member', lab.hosts[2], [back]);
  const web = await lab.balancer(front, [member.member(80, { subnet_id: back.id })]);
  const dns = await lab.balancer(front, [member.member(53, { subnet_id: back.id })], { protocol: 'UDP' });
  const ip = await lab.api.create('floatingip', { floating_network_id: external.network_id });
  const path = `/floatingips/${ip.id}/port_forwardings`;
  const forward = async (protocol, external_port, internal_port_id, internal_port) => {
    const port_forwarding = { protocol, external_port, internal_port_id, internal_port };
    t.is((await lab.api.call('POST', path, { port_forwarding })).status, 201);
  };
  const at = (port) => `${ip.floating_ip_address}:${port}`;
  const answers = (box, port, name) =>
    until(
      `${name} answers on port ${port}`,
      waitMs,
      async () => `${await namesAt(box, at(port), 1, 1)}` === name,
    );
  const balances = async (box) => {
    await answers(box, 8080, 'member');
    const ask = () => box.sh(`echo | socat -t1 - UDP:${at(5353)}`).catch(() => '');
    await until('the member answers a datagram', waitMs, async () => (await ask()) === 'member');
  };
  await forward('tcp', 8080, web.vip_port_id, 80);
  await forward('udp', 5353, dns.vip_port_id, 53);
  await balances(internet);

  const first = await lab.guest('first', lab.hosts[0], [front]);
  const last = await lab.guest('last', lab.hosts[2], [front]);
  const { security_group_id } = last.rules[0];
  await lab.api.create('security_group_rule', { security_group_id, direction: 'ingress' });
  await forward('tcp', 2222, last.port.id, 80);
  await answers(internet, 2222, 'last');
  for (const client of [internet, first, last]) await balances(client);

  // A member that becomes the load balancer itself when the port is forwarded.
  await web.setMembers([
    member.member(80, { subnet_id: back.id }),
    { address: ip.floating_ip_address, protocol_port: 8081 },
  ]);
  await forward(
    'tcp',
    8081,
    (await lab.balancer(front, [{ address: web.vip_address, protocol_port: 80 }])).vip_port_id,
    80,
  );
  const statuses = async () =>
    (await lab.octavia(`GET ${web.poolPath}/members`)).map((each) => each.operating_status);
  await until(
    'the member is left out',
    waitMs,
    async () => `${(await statuses()).sort()}` === 'ERROR,NO_MONITOR',
  );
  t.deepEqual(await namesAt(internet, at(8080), 4), Array(4).fill('member'));

  await lab.hosts[0].powerOff();
  lab.hosts[0].seem('dead');
  await balances(internet);

  await web.remove();
  const { port_forwardings } = (await lab.api.call('GET', path)).body;
  t.deepEqual(
    port_forwardings.map(({ external_port }) => external_port),
    [5353, 2222, 8081],
  );
  await answers(internet, 2222, 'last');
});
