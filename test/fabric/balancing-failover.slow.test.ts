/** What happens to load balancers when a host fails. The test plays the membership's part. */
import ava from 'ava';
import { run } from '../../agent/base/command.ts';
import { inside } from '../../agent/fabric/system/command.ts';
import { ports } from '../../agent/network/model/collections.ts';
import { lacking, skipIf } from '../skip.ts';
import { until } from '../until.ts';
import { hold, namesAt, openBalancerLab, target, waitMs } from './balancer-lab.ts';
import { notIsolated, sh } from './box.ts';

const test = skipIf(ava.serial, notIsolated() || lacking('nftables', 'dnsmasq-base', 'socat', 'haproxy'));
const world = {};
ava.after.always(() => world.lab?.close());

const serves = (box, at) =>
  until(`${at} answers`, waitMs, async () => `${await namesAt(box, at, 1, 1)}` === 'member');
const hostsOf = (balancer) =>
  until(
    'it has a standby',
    waitMs,
    async () => (await balancer.placed()).every(Boolean) && balancer.placed(),
  );
/** The standby's copy is ready when it reaches the member. */
const readyHostsOf = async (balancer) => {
  const hosts = await hostsOf(balancer);
  await until('both copies stand', waitMs, () =>
    hosts.every((host) => world.lab.namespaces(`balancer-${balancer.id}`).some((each) => each.host === host)),
  );
  return hosts;
};
/** How many machines answer one ARP request for the address. */
const answerers = async (address) => {
  const { internet } = world;
  const count = await internet.counter(`arp operation reply arp saddr ip ${address}`);
  await internet.sh(`ip neighbor flush all; echo | socat -u - UDP-SENDTO:${address}:9; sleep 0.5`);
  return count();
};
/** Its tunnel falls silent, and its agent has no quorum. It still sees the external network. */
const cutOff = async (host) => {
  host.isCutOff = true;
  await sh(
    `nft 'table inet cut { chain in { type filter hook input priority -10; udp dport ${host.tunnel.port} drop; }; }'`,
  );
  host.seem('suspect');
};
const reconnect = async (host) => {
  await sh('nft delete table inet cut');
  host.isCutOff = false;
  host.seem('alive');
};

test('when the answering host dies, the standby takes the floating IP, and clients on other hosts notice nothing', async (t) => {
  const lab = await openBalancerLab(3, { providers: { public: 'outside' } });
  world.lab = lab;
  const { internet, external } = await lab.outside();
  const subnet = await lab.subnet('10.0.0.0/24');
  const router = await lab.router([subnet], external);
  const web = await lab.balancer(subnet, []);
  t.is(web.provisioning_status, 'ACTIVE');
  const [first, second] = await hostsOf(web);
  const third = lab.hosts.find((host) => host !== first && host !== second);
  const member = await lab.guest('member', third, [subnet]);
  await web.setMembers([member.member()]);
  const floating = await lab.api.create('floatingip', {
    floating_network_id: external.network_id,
    port_id: web.vip_port_id,
  });
  const address = floating.floating_ip_address;
  Object.assign(world, { internet, external, subnet, member, web, address, third });
  await serves(internet, target(address));

  // From inside, the floating IP leads to the local copy, which sees the router's address as in Neutron.
  const gatewayIp = router.external_gateway_info.external_fixed_ips[0].ip_address;
  const allow = (allowed_cidrs) =>
    web.edit(`PUT /listeners/${web.listeners[0].id}`, { listener: { allowed_cidrs } });
  await allow([`${gatewayIp}/32`, subnet.cidr]);
  await until(
    'outsiders are refused',
    waitMs,
    async () => (await namesAt(internet, target(address), 1, 1)).length === 0,
  );
  await serves(member, target(address));
  await allow(null);
  const held = [web.at, target(address)].map((at) => hold(member, `TCP:${at}`));
  for (const each of held) t.regex(await each.next(), /^member/);

  await first.powerOff();
  first.seem('suspect');
  await until('the standby answers', waitMs, async () => (await web.placed())[0] === second);
  await serves(internet, target(address));
  first.seem('dead');
  t.deepEqual(await hostsOf(web), [second, third]);
  for (const each of held) t.is(await each.say('still'), 'still');

  // It boots with the records from before, and has no quorum yet.
  const announced = await internet.counter(`arp saddr ip ${address} ether saddr != ${await macOf(address)}`);
  const outsider = hold(internet, `TCP:${target(address)}`);
  await outsider.next();
  first.isCutOff = true;
  await first.start();
  await until('it has built its switch', waitMs, () =>
    lab.namespaces('router-').some(({ host }) => host === first),
  );
  await first.fabric.namespace();
  t.is(await announced(), 0);
  first.isCutOff = false;
  first.seem('alive');
  await until('it has given back its ports', waitMs, async () =>
    (await ports.all(lab.store.reader())).every(({ hostId }) => hostId !== first.id),
  );
  t.is(await outsider.say('still'), 'still');
  t.is((await web.placed())[0], second);
  for (const each of [...held, outsider]) each.close();
});

const macOf = async (address) =>
  /lladdr (\S+)/.exec(await world.internet.sh(`ip neighbor show ${address}`))[1];

test('a host that is cut off, or frozen too, stops answering for the floating IP without its agent', async (t) => {
  const { web, internet, address } = world;
  const [old, standby] = await readyHostsOf(web);
  await old.stop();
  await cutOff(old);
  await until('the standby answers', waitMs, async () => (await web.placed())[0] === standby);
  await serves(internet, target(address));
  t.is(await answerers(address), 1);
  // A restart without a quorum does not bring its claim back.
  await old.start();
  await old.fabric.namespace();
  t.is(await answerers(address), 1);
  await reconnect(old);
  await serves(internet, target(address));
});

test('a VIP on a provider network is shown by one host, also after a failover, in IPv4 and IPv6', async (t) => {
  const { lab, internet, external, subnet, member, web, third } = world;
  await web.remove();
  const external6 = await lab.subnet('2001:db8::/64', { network_id: external.network_id }, 'admin');
  const members = [member.member(80, { subnet_id: subnet.id })];
  // Keeps the member's host from being chosen, since the test cuts the answering hosts off.
  await third.publish({ hasHaproxy: false });
  for (const vipSubnet of [external, external6]) {
    const one = await lab.balancer(vipSubnet, members);
    const [old, standby] = await readyHostsOf(one);
    await serves(internet, one.at);
    const isFour = vipSubnet === external;
    if (isFour) t.is(await answerers(one.vip_address), 1);
    await cutOff(old);
    await until('the standby answers', waitMs, async () => (await one.placed())[0] === standby);
    // Both answer until the standby has announced the address.
    const switched = lab.namespaces('switch').find(({ host }) => host === old);
    await until('the old host has yielded', waitMs, async () =>
      (await run(inside(switched, ['nft', 'list set bridge claims ports']))).includes('elements'),
    );
    await serves(internet, one.at);
    await internet.sh('ip neighbor flush all');
    t.deepEqual(await namesAt(internet, one.at, 3), Array(3).fill('member'));
    if (isFour) t.is(await answerers(one.vip_address), 1);
    await reconnect(old);
    await one.remove();
  }
});

test('without a host that can run it, a load balancer is in ERROR until there is one', async (t) => {
  const { lab, subnet, member } = world;
  for (const host of lab.hosts) await host.publish({ tunnel: null });
  // The only host with a data plane is no member of the cluster.
  await lab.hosts[0].publish({ hostId: 'gone' });
  const one = await lab.balancer(subnet, [member.member()]);
  t.is(one.provisioning_status, 'ERROR');
  for (const host of lab.hosts) await host.publish();
  await until(
    'it is ACTIVE',
    waitMs,
    async () => (await lab.settled(one.id)).provisioning_status === 'ACTIVE',
  );
  await serves(member, one.at);
});
