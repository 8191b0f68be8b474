/** The calls of openstack-cloud-controller-manager for nodes, routes and Services, with the cloud.conf of the guide. */

import { spreadsOver, visit, webServer } from '../e2e/web.ts';
import { until } from '../until.ts';
import { orMissing } from './client.ts';
import { guide, kubernetesSuite } from './project.ts';
import { openServices } from './services.ts';

const { world, test } = kubernetesSuite(2);
const [nodePort, otherNodePort, healthPort] = [30_080, 30_081, 31_000];
const web = {
  name: 'web',
  ports: [
    { protocol: 'TCP', port: 80, nodePort },
    { protocol: 'UDP', port: 80, nodePort },
  ],
};

/** Creates a server, and looks it up as the controller does for a node that has just registered. */
const join = async (t, name, zone) => {
  const { nova, neutron } = world;
  await world.addNode(name, webServer(nodePort, otherNodePort), `--zone ${zone}`);
  const [server, another] = await nova.list('servers/detail', { name: `^${name}$` });
  t.is(another, undefined);
  t.is((await nova.get(`flavors/${server.flavor.id}`)).flavor.name, 'm1.tiny');
  t.is(server['OS-EXT-AZ:availability_zone'], zone);
  const [port] = await neutron.list('ports', { device_id: server.id });
  t.is(port.status, 'ACTIVE');
  const [{ ip_address: address, subnet_id: subnetId }] = port.fixed_ips;
  t.like(server.addresses.k8s, [
    { addr: address, 'OS-EXT-IPS:type': 'fixed' },
    { 'OS-EXT-IPS:type': 'floating' },
  ]);
  return { id: server.id, name, address, subnetId, networkId: port.network_id };
};

/** Applies the Service, and checks that the next pass finds nothing to change. */
const ensure = async (t, service, nodes = world.nodes) => {
  const balancer = await world.services.ensure(service, nodes);
  t.deepEqual(await world.client.changesOf(() => world.services.ensure(service, nodes)), []);
  return balancer;
};

/** Adds or removes the route to a node's pods, and the address pair that lets their packets pass. */
const route = async (verb, { address, networkId }, cidr) => {
  const { neutron, config } = world;
  const router = { routes: [{ destination: cidr, nexthop: address }] };
  await neutron.put(`routers/${config.Route['router-id']}/${verb}_extraroutes`, { router });
  const [port] = await neutron.list('ports', { network_id: networkId, fixed_ips: `ip_address=${address}` });
  const others = port.allowed_address_pairs.filter(({ ip_address }) => ip_address !== cidr);
  const allowed_address_pairs = verb === 'add' ? [...others, { ip_address: cidr }] : others;
  await neutron.put(`ports/${port.id}`, { port: { allowed_address_pairs } });
};

/** A guest's command that asks until it gets an answer, for up to a minute. */
const get = (endpoint) =>
  `for try in $(seq 12); do timeout 4 wget -qO- http://${endpoint}/ && break; sleep 1; done`;

const routes = async () =>
  (await world.neutron.get(`routers/${world.config.Route['router-id']}`)).router.routes;

test('nodes: the controller finds each server by name, with its flavor, zone and addresses', async (t) => {
  [world.nova, world.neutron] = [await world.client.open('compute'), await world.client.open('network')];
  const first = await join(t, 'node10', 'shoal-1');
  // The spare one shares the first one's host, and joins the Services later.
  const [second, spare] = await Promise.all([join(t, 'node1', 'shoal-2'), join(t, 'node2', 'shoal-1')]);
  Object.assign(world, { nodes: [first, second], spare });
  const aliases = (await world.neutron.list('extensions')).map(({ alias }) => alias);
  t.true(aliases.includes('extraroute-atomic') && aliases.includes('allowed-address-pairs'));
});

test("routes: pods and nodes reach each other, within a host and across, with packets of the guide's MTU", async (t) => {
  const { neutron, config } = world;
  const nodes = [...world.nodes, world.spare];
  const routerPorts = await neutron.list('ports', { device_id: config.Route['router-id'] });
  t.true(routerPorts.some(({ network_id }) => network_id === nodes[0].networkId));
  await Promise.all(nodes.map((node, at) => route('add', node, `10.244.${at}.0/24`)));
  t.is((await routes()).length, 3);
  const [, mtu] = /\| Routed, with no tunnel \| (\d+)/.exec(guide);
  const addPod = (name, at) =>
    world.ssh(name, `ip addr add 10.244.${at}.1/32 dev lo; cat /sys/class/net/eth0/mtu`);
  t.deepEqual(await Promise.all(nodes.map(({ name }, at) => addPod(name, at))), [mtu, mtu, mtu]);
  for (const at of [1, 2]) {
    const { name, address } = nodes[at];
    const steps = [
      // From a node to a pod, the request passes the router and the answer does not.
      get(`10.244.${at}.1:${nodePort}`),
      // From a pod to a node, it is the other way round.
      `ip route add ${address} dev eth0 src 10.244.0.1`,
      get(`${address}:${nodePort}`),
      `ip route del ${address}`,
      `ping -c 1 -w 60 -I 10.244.0.1 -s ${mtu - 28} 10.244.${at}.1`,
    ];
    t.regex(await world.ssh('node10', `set -e; ${steps.join('; ')}`), new RegExp(`^${name}\n${name}\nPING`));
  }
});

test('services: the controller starts, and a new Service spreads connections over the nodes', async (t) => {
  const octavia = await world.client.open('load-balancer');
  // Before 2.16 it would leave out tags, source ranges, or HTTP monitors on UDP pools.
  t.true(Number((await octavia.versions()).at(-1).id.split('.')[1]) >= 16);
  world.octavia = octavia;
  world.services = openServices(world, world.config.LoadBalancer);
  world.balancer = await ensure(t, web);
  await spreadsOver(world.balancer.address, 80, ['node1', 'node10']);
  for (const address of [world.balancer.vip_address, world.balancer.address])
    t.regex(await world.ssh('node1', get(address)), /^node/);
});

test('services: a node that leaves or joins changes the members', async (t) => {
  await ensure(t, web, [world.nodes[1], world.spare]);
  await spreadsOver(world.balancer.address, 80, ['node1', 'node2']);
  await ensure(t, web);
  await spreadsOver(world.balancer.address, 80, ['node1', 'node10']);
});

test('services: with the local traffic policy, only a node that has a pod gets connections', async (t) => {
  await world.ssh('node10', `mkdir /proxy; echo ok >/proxy/healthz; httpd -p ${healthPort} -h /proxy`);
  await ensure(t, { ...web, healthPort });
  await spreadsOver(world.balancer.address, 80, ['node10']);
  await ensure(t, web);
  await spreadsOver(world.balancer.address, 80, ['node1', 'node10']);
});

test('services: source ranges shut others out, and the PROXY annotation replaces the pool', async (t) => {
  const ports = web.ports.slice(0, 1);
  await ensure(t, { ...web, ports, sourceRanges: ['192.0.2.0/24'] });
  await t.throwsAsync(visit(world.balancer.address, 80));
  await ensure(t, { ...web, ports, poolProtocol: 'PROXYV2' });
  t.like(await world.octavia.list('pools'), [{ protocol: 'PROXYV2' }]);
  await ensure(t, { ...web, ports, isSticky: true });
  const { address } = world.balancer;
  await until('the new pool answers', { catches: true }, async () =>
    (await visit(address, 80)).startsWith('node'),
  );
  await spreadsOver(address, 80, [await visit(address, 80)]);
});

test('services: a second Service shares the load balancer, and takes only its own parts away', async (t) => {
  const ports = [{ protocol: 'TCP', port: 8080, nodePort: otherNodePort }];
  const second = { name: 'second', sharesId: world.balancer.id, ports };
  t.is((await ensure(t, second)).address, world.balancer.address);
  await spreadsOver(world.balancer.address, 8080, ['node1', 'node10']);
  await world.services.remove(second);
  t.like(await world.octavia.list('loadbalancers'), [{ tags: world.balancer.tags }]);
  t.deepEqual(
    (await world.octavia.list('listeners')).map(({ protocol_port }) => protocol_port),
    [80],
  );
});

// The first Service's group has opened the node port, which the controller does not do by default.
test('services: the defaults work, with no monitor and no floating network named', async (t) => {
  const services = openServices(world, {});
  const plain = { name: 'plain', ports: web.ports.slice(0, 1) };
  const { address } = await services.ensure(plain, world.nodes);
  t.deepEqual(await world.client.changesOf(() => services.ensure(plain, world.nodes)), []);
  await spreadsOver(address, 80, ['node1', 'node10']);
  await services.remove(plain);
  t.like(await world.octavia.list('loadbalancers'), [{ id: world.balancer.id }]);
});

test('nodes: a stopped node is SHUTOFF, and the route of a deleted one can be removed', async (t) => {
  const { nova, neutron, config, nodes } = world;
  await route('remove', nodes[0], '10.244.0.0/24');
  const path = `servers/${nodes[1].id}`;
  await nova.post(`${path}/action`, { 'os-stop': null });
  await until(
    'it is SHUTOFF',
    { everyMs: 300 },
    async () => (await nova.get(path)).server.status === 'SHUTOFF',
  );
  await nova.delete(path);
  await until('it is gone', { everyMs: 300 }, async () => !(await nova.get(path).catch(orMissing)));
  await neutron.put(`routers/${config.Route['router-id']}/remove_extraroutes`, {
    router: { routes: await routes() },
  });
  t.deepEqual(await routes(), []);
});

test('services: deleting the last one leaves only the nodes on the network', async (t) => {
  const { neutron, octavia, nodes } = world;
  await world.services.remove(web);
  for (const kind of ['loadbalancers', 'listeners', 'pools', 'healthmonitors'])
    t.deepEqual(await octavia.list(kind), []);
  const ports = await neutron.list('ports', { network_id: nodes[0].networkId });
  t.deepEqual(
    ports.map(({ device_id }) => device_id).sort(),
    [nodes[0].id, world.spare.id, world.config.Route['router-id']].sort(),
  );
  t.false((await neutron.list('security-groups')).some(({ name }) => name.startsWith('lb-sg')));
});
