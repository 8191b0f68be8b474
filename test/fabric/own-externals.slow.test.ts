/** External networks that members make through RBAC policies, from the API to the packets. */
import ava from 'ava';
import { lacking, skipIf } from '../skip.ts';
import { until } from '../until.ts';
import { namesAt, openBalancerLab, waitMs } from './balancer-lab.ts';
import { notIsolated, sh } from './box.ts';

const test = skipIf(ava.serial, notIsolated() || lacking('nftables', 'dnsmasq-base', 'socat'));
const [a, b] = ['a', 'b'].map((letter) => letter.repeat(32));
const [owner, target] = [a, b].map((id) => `member:${id}`);
const world = {};
ava.after.always(() => world.lab?.close());

const offer = ({ network_id: object_id }, target_tenant, token) =>
  world.lab.api.call(
    'POST',
    '/rbac-policies',
    { rbac_policy: { object_type: 'network', object_id, action: 'access_as_external', target_tenant } },
    token,
  );
const openGuest = async (name, host, subnet, token) => {
  const guest = await world.lab.guest(name, host, [subnet], token);
  const { security_group_id } = guest.rules[0];
  await world.lab.api.create('security_group_rule', { security_group_id, direction: 'ingress' }, token);
  return guest;
};
const floatingIp = ({ network_id }, token, fields = {}) =>
  world.lab.api.create('floatingip', { floating_network_id: network_id, ...fields }, token);
const forward = ({ id }, { port }, token) => {
  const port_forwarding = {
    protocol: 'tcp',
    external_port: 80,
    internal_port_id: port.id,
    internal_port: 80,
  };
  return world.lab.api.call('POST', `/floatingips/${id}/port_forwardings`, { port_forwarding }, token);
};
const reaches = (box, address, name) =>
  until(
    `${name} answers at ${address}`,
    waitMs,
    async () => `${await namesAt(box, `${address}:80`, 1, 1)}` === name,
  );

test("a router behind another project's network reaches the outside, and its floating IPs are reached", async (t) => {
  const lab = await openBalancerLab(2, { providers: { public: 'outside' } });
  world.lab = lab;
  const [first, second] = lab.hosts.toSorted((x, y) => (x.id < y.id ? -1 : 1));
  const { internet, external } = await lab.outside();
  await internet.listen(80);
  const middle = await lab.subnet('10.0.0.0/24', {}, owner);
  await lab.router([middle], external, owner);
  const web = await openGuest('web', second, middle, owner);
  const ip = await floatingIp(external, owner);
  await forward(ip, web, owner);
  await offer(middle, b, owner);

  const inner = await lab.subnet('10.0.1.0/24', {}, target);
  await lab.router([inner], middle, target);
  const client = await openGuest('client', first, inner, target);
  await reaches(client, web.addresses[0], 'web');
  t.regex(await client.call('203.0.113.1:80', 5), /^203\.0\.113\./);
  // The first host has only a SNAT port on the owner's network, and now answers for the owner's forwarded address.
  await internet.sh('ip neighbor flush all');
  await reaches(internet, ip.floating_ip_address, 'web');

  const side = await lab.subnet('10.0.2.0/24', {}, owner);
  const [{ id }] = (await lab.api.call('GET', '/routers', undefined, owner)).body.routers;
  await lab.api.call('PUT', `/routers/${id}/add_router_interface`, { subnet_id: side.id }, owner);
  const visitor = await openGuest('visitor', second, side, owner);
  const behind = await floatingIp(middle, target, { port_id: client.port.id });
  await reaches(visitor, behind.floating_ip_address, 'client');
  t.deepEqual(lab.problems(), []);
  Object.assign(world, { internet, external, middle, second });
});

test("a member's copy of a public address neither shares its fence nor opens the hosts' filter", async (t) => {
  const { lab, internet, external, middle, second } = world;
  const address = '203.0.113.77';
  const real = await openGuest('real', second, middle, owner);
  await floatingIp(external, 'admin', { project_id: a, floating_ip_address: address, port_id: real.port.id });
  await reaches(internet, address, 'real');
  const copy = await lab.subnet(
    '203.0.113.0/24',
    { allocation_pools: [{ start: address, end: '203.0.113.99' }] },
    target,
  );
  await offer(copy, b, target);
  const twinIp = await floatingIp(copy, target);
  t.is(twinIp.floating_ip_address, address);
  const inner = await lab.subnet('10.0.3.0/24', {}, target);
  await lab.router([inner], copy, target);
  const twin = await openGuest('twin', second, inner, target);
  const neighbor = await openGuest('neighbor', second, copy, target);
  await forward(twinIp, twin, target);
  await reaches(neighbor, address, 'twin');

  const reached = async () => {
    for (const box of [internet, neighbor]) await box.sh('ip neighbor flush all');
    return Promise.all(
      [internet, neighbor].map((box) =>
        box.can(`ping -c1 -w2 ${address} || ip neighbor show ${address} | grep lladdr`),
      ),
    );
  };
  const inSwitch = `nsenter --net=${await second.fabric.namespace()}`;
  // As an earlier release leaves it.
  await sh(`${inSwitch} nft 'table bridge fence { set addresses { type ipv4_addr; flags timeout; }; }'`);
  await second.fabric.fence([twin.port.id, real.port.id], 600_000);
  t.deepEqual(await reached(), [true, true]);
  await second.fabric.fence([twin.port.id], 0);
  t.deepEqual(await reached(), [true, false]);
  await second.fabric.fence([real.port.id], 0);
  t.deepEqual(await reached(), [false, true]);
  await second.fabric.fence([], 0);

  const [{ master }] = JSON.parse(
    await sh(`${inSwitch} ip -json link show tap${neighbor.port.id.slice(0, 11)}`),
  );
  const filter = await sh(`${inSwitch} nft list chain inet shoal to_host`);
  t.deepEqual(
    filter.match(/^.*203\.0\.113\.77/gm).map((rule) => /iifname (\S+)/.exec(rule)?.[1]),
    [`"${master}"`],
  );
  t.deepEqual(lab.problems(), []);
  Object.assign(world, { copy, twin });
});

test("a gateway that a member moves to the host's own address is no problem of the host", async (t) => {
  const { lab, second, copy, twin } = world;
  const { fixedIps } = await lab.api.service.topology.ensureSnatPort(copy.network_id, second.id);
  const subnet = { gateway_ip: fixedIps[0].address, allocation_pools: [] };
  t.is((await lab.api.call('PUT', `/subnets/${copy.id}`, { subnet }, target)).status, 200);
  const { id, network_id: networkId } = twin.port;
  await second.fabric.plug({ id, networkId }, { kind: 'veth', peerName: 'eth0' });
  t.deepEqual(lab.problems(), []);
});
