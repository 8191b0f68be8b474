/** The calls of Cluster API's OpenStack provider for its default template, with tags and a root volume besides. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { bootSector } from '../compute/samples.ts';
import { spreadsOver, webServer } from '../e2e/web.ts';
import { until } from '../until.ts';
import { orMissing } from './client.ts';
import { guide, kubernetesSuite } from './project.ts';

const { world, test } = kubernetesSuite(1);
const name = 'k8s-clusterapi-cluster-default-reef';
const description = 'Of the cluster default-reef';
const tags = ['reef'];
const [cidr, apiPort] = ['10.6.0.0/24', 6443];
const [, zone] = /`OPENSTACK_FAILURE_DOMAIN` \| `(\w+)`/.exec(guide);

/** The provider looks for each resource before it creates it. `lookUp` is the list's filter. */
const ensure = async (service, path, kind, lookUp, fields = {}) => {
  const [found, another] = await service.list(path, lookUp);
  if (another) throw new Error(`Several ${path} match ${JSON.stringify(lookUp)}`);
  return found ?? (await service.post(path, { [kind]: { ...lookUp, ...fields } }))[kind];
};

const ensureTagged = async (kind, lookUp, fields) => {
  const path = `${kind.replace('_', '-')}s`;
  const resource = await ensure(world.neutron, path, kind, lookUp, fields);
  if (resource.tags.length === 0) await world.neutron.put(`${path}/${resource.id}/tags`, { tags });
  return resource;
};

const reaches = (service, path, kind, field, value) =>
  until(`${path} is ${value}`, { everyMs: 300 }, async () => {
    const resource = (await service.get(path))[kind];
    if (/error/i.test(resource[field])) throw new Error(JSON.stringify(resource));
    return resource[field] === value && resource;
  });
const active = () =>
  reaches(
    world.octavia,
    `loadbalancers/${world.balancer.id}`,
    'loadbalancer',
    'provisioning_status',
    'ACTIVE',
  );

const ensureNetwork = async () => {
  const { neutron } = world;
  [world.external] = await neutron.list('networks', { 'router:external': true });
  world.network = await ensureTagged('network', { name }, { admin_state_up: true });
  const subnetFields = { name, description, ip_version: 4, dns_nameservers: ['192.0.2.53'] };
  world.subnet = await ensureTagged('subnet', { network_id: world.network.id, cidr }, subnetFields);
  const external_gateway_info = { network_id: world.external.id };
  world.router = await ensureTagged('router', { name }, { description, external_gateway_info });
  const ports = await neutron.list('ports', { device_id: world.router.id });
  if (!ports.some(({ fixed_ips }) => fixed_ips.some(({ subnet_id }) => subnet_id === world.subnet.id)))
    await neutron.put(`routers/${world.router.id}/add_router_interface`, { subnet_id: world.subnet.id });
};

const allow = (protocol, port_range_min, port_range_max, remote) => ({
  ...{ direction: 'ingress', ethertype: 'IPv4', protocol, port_range_min, port_range_max, ...remote },
});
const ruleKey = (rule) =>
  'direction ethertype protocol port_range_min port_range_max remote_group_id remote_ip_prefix'
    .split(' ')
    .map((field) => rule[field] || '')
    .join();

/** A rule that comes back in another form, such as `ipip` for `4`, would be replaced at every pass. */
const ensureGroups = async () => {
  const ensureGroup = (role) =>
    ensureTagged('security_group', { name: `k8s-cluster-default-reef-secgroup-${role}` });
  world.groups = { controlplane: await ensureGroup('controlplane'), worker: await ensureGroup('worker') };
  const peers = Object.values(world.groups).map(({ id }) => ({ remote_group_id: id }));
  const common = [
    ...['IPv4', 'IPv6'].map((ethertype) => ({ direction: 'egress', ethertype })),
    ...peers.flatMap((peer) => [
      allow('tcp', 10_250, 10_250, peer),
      allow('tcp', 179, 179, peer),
      allow('4', undefined, undefined, peer),
    ]),
  ];
  const own = {
    controlplane: [allow('tcp', apiPort, apiPort), allow('tcp', 2379, 2380, peers[0])],
    worker: [...peers, { remote_ip_prefix: cidr }].flatMap((remote) =>
      ['tcp', 'udp'].map((protocol) => allow(protocol, 30_000, 32_767, remote)),
    ),
  };
  for (const [role, { id, security_group_rules }] of Object.entries(world.groups)) {
    const present = security_group_rules.map(ruleKey);
    for (const rule of [...common, ...own[role]].filter((each) => !present.includes(ruleKey(each))))
      await world.neutron.post('security-group-rules', {
        security_group_rule: { ...rule, description, security_group_id: id },
      });
  }
};

const ensureBalancer = async () => {
  const { neutron, octavia } = world;
  await octavia.list('providers');
  const vip = { vip_subnet_id: world.subnet.id, vip_network_id: world.network.id, description, tags };
  world.balancer = await ensure(octavia, 'loadbalancers', 'loadbalancer', { name: `${name}-kubeapi` }, vip);
  const { id, vip_port_id } = await active();
  const lookUp = world.floatingIp
    ? { floating_ip_address: world.floatingIp.floating_ip_address }
    : { description };
  world.floatingIp = await ensureTagged('floatingip', lookUp, { floating_network_id: world.external.id });
  const floatingPath = `floatingips/${world.floatingIp.id}`;
  if (world.floatingIp.port_id !== vip_port_id)
    await neutron.put(floatingPath, { floatingip: { port_id: vip_port_id } });
  await reaches(neutron, floatingPath, 'floatingip', 'status', 'ACTIVE');

  await octavia.versions();
  const ensurePart = async (kind, fields) => {
    const part = await ensure(octavia, `${kind}s`, kind, { name: `${name}-kubeapi-${apiPort}` }, fields);
    await active();
    return part;
  };
  const common = { protocol: 'TCP', tags };
  const listener = await ensurePart('listener', { ...common, protocol_port: apiPort, loadbalancer_id: id });
  await octavia.get(`listeners/${listener.id}`);
  world.pool = await ensurePart('pool', { ...common, lb_algorithm: 'ROUND_ROBIN', listener_id: listener.id });
  const timing = { delay: 10, timeout: 5, max_retries: 5, max_retries_down: 3 };
  await ensurePart('healthmonitor', { type: 'TCP', pool_id: world.pool.id, ...timing });
};

const ensureRootVolume = async (machine, imageId) => {
  const { cinder, client } = world;
  const volume = { name: `${machine}-root`, size: 1, imageRef: imageId, availability_zone: zone };
  await cinder.list('volumes/detail', { name: volume.name, project_id: client.projectId });
  const { id } = (await cinder.post('volumes', { volume }, [202])).volume;
  await reaches(cinder, `volumes/${id}`, 'volume', 'status', 'available');
  return id;
};

/** Resolves with the running server. It gets a port that the provider has made, and has no floating IP. */
const addMachine = async (
  machine,
  role,
  { imageName = 'guest', hasRootVolume = false, isTagged = false, script = '#!/bin/sh\n' },
) => {
  const { nova, glance } = world;
  const [image] = await glance.list('images', { name: imageName });
  const flavor = (await nova.list('flavors/detail')).find((each) => each.name === 'm1.tiny');
  const port = await ensureTagged(
    'port',
    { name: `${machine}-0`, network_id: world.network.id },
    { description, security_groups: [world.groups[role].id], fixed_ips: [{ subnet_id: world.subnet.id }] },
  );
  const root = hasRootVolume
    ? { source_type: 'volume', destination_type: 'volume', uuid: await ensureRootVolume(machine, image.id) }
    : { source_type: 'image', destination_type: 'local', uuid: image.id };
  const server = {
    ...{
      name: machine,
      imageRef: hasRootVolume ? '' : image.id,
      flavorRef: flavor.id,
      availability_zone: zone,
    },
    ...{ networks: [{ port: port.id }], user_data: btoa(script), config_drive: false },
    ...(isTagged && { tags }),
    block_device_mapping_v2: [{ ...root, boot_index: 0, delete_on_termination: true }],
  };
  const { id } = (await nova.at(isTagged ? '2.53' : '2.38').post('servers', { server }, [200, 202])).server;
  return { ...(await reaches(nova, `servers/${id}`, 'server', 'status', 'ACTIVE')), portId: port.id };
};

const addMember = async (machine) => {
  const path = `pools/${world.pool.id}/members`;
  const fields = { address: machine.addresses[name][0].addr, protocol_port: apiPort, tags };
  const { id } = await ensure(world.octavia, path, 'member', { name: `${name}-${machine.name}` }, fields);
  await reaches(world.octavia, `${path}/${id}`, 'member', 'provisioning_status', 'ACTIVE');
  await active();
};

const removeMachine = async (machine) => {
  const path = `pools/${world.pool.id}/members`;
  for (const { id } of await world.octavia.list(path, { name: `${name}-${machine.name}` })) {
    await world.octavia.delete(`${path}/${id}`);
    await active();
  }
  await world.nova.delete(`servers/${machine.id}`);
  await until(
    'it is gone',
    { everyMs: 300 },
    async () => !(await world.nova.get(`servers/${machine.id}`).catch(orMissing)),
  );
  await world.neutron.delete(`ports/${machine.portId}`);
};

test('start-up: the provider reads its token, the microversions, the zones and the extensions', async (t) => {
  const { client } = world;
  t.true(Date.parse((await client.validateToken()).token.expires_at) > Date.now());
  const nova = await client.open('compute');
  t.like(await nova.versions(), [{ min_version: '2.1', version: '2.93' }]);
  world.nova = nova.at('2.38');
  for (const [key, type] of Object.entries({ neutron: 'network', glance: 'image', cinder: 'block-storage' }))
    world[key] = await client.open(type);
  t.like(await world.nova.list('os-availability-zone'), [{ zoneName: zone, zoneState: { available: true } }]);
  t.true((await world.neutron.list('extensions')).some(({ alias }) => alias === 'standard-attr-tag'));
});

test('cluster: the network and the security groups are created once', async (t) => {
  const ensureBoth = () => ensureNetwork().then(ensureGroups);
  await ensureBoth();
  t.deepEqual(await world.client.changesOf(ensureBoth), []);
  t.is(world.router.external_gateway_info.external_fixed_ips.length, 1);
});

test('machines: a worker boots from a root volume, and is found by its name and address', async (t) => {
  writeFileSync(join(world.cloud.directory, 'tiny.img'), bootSector('A'));
  await world.sh('shoal image create tiny --file tiny.img');
  world.worker = await addMachine('reef-md-0-abcde', 'worker', {
    imageName: 'tiny',
    hasRootVolume: true,
    isTagged: true,
  });
  const { id, addresses, portId } = world.worker;
  t.like(await world.nova.list('servers/detail', { name: '^reef-md-0-abcde$' }), [{ id, tags }]);
  const filters = { device_id: id, fixed_ips: `ip_address=${addresses[name][0].addr}`, limit: 1 };
  t.like(await world.neutron.list('ports', filters), [{ id: portId, tags }]);
});

test("cluster: the API's load balancer is created once, before it has a member", async (t) => {
  world.octavia = await world.client.open('load-balancer');
  await ensureBalancer();
  t.deepEqual(await world.client.changesOf(ensureBalancer), []);
});

// kubeadm on the first machine waits until it reaches itself at the cluster's endpoint.
test('machines: the only control plane machine reaches itself through the floating IP', async (t) => {
  const address = world.floatingIp.floating_ip_address;
  const callSelf = `until timeout 5 wget -qO /www/self http://${address}:${apiPort}/; do sleep 1; done`;
  const script = `${webServer(apiPort)}${callSelf}\necho "reached $(cat /www/self)" >/www/index.html\n`;
  world.first = await addMachine('reef-cp-1', 'controlplane', { script });
  await addMember(world.first);
  await t.notThrowsAsync(spreadsOver(address, apiPort, ['reached reef-cp-1']));
});

test('machines: a rolling update replaces the control plane behind the same address', async (t) => {
  world.second = await addMachine('reef-cp-2', 'controlplane', { script: webServer(apiPort) });
  await addMember(world.second);
  await removeMachine(world.first);
  await t.notThrowsAsync(spreadsOver(world.floatingIp.floating_ip_address, apiPort, ['reef-cp-2']));
});

test('deleting the cluster leaves nothing, and no step has to be repeated', async (t) => {
  const { neutron, octavia, balancer, router, network } = world;
  for (const machine of [world.worker, world.second]) await removeMachine(machine);
  const [{ id }] = await neutron.list('floatingips', { port_id: balancer.vip_port_id });
  await neutron.put(`floatingips/${id}`, { floatingip: {} });
  await reaches(neutron, `floatingips/${id}`, 'floatingip', 'status', 'DOWN');
  await neutron.delete(`floatingips/${id}`);
  await octavia.delete(`loadbalancers/${balancer.id}?cascade=true`);
  t.deepEqual(await octavia.list('loadbalancers', { name: balancer.name }), []);
  await neutron.put(`routers/${router.id}/remove_router_interface`, { subnet_id: world.subnet.id });
  await neutron.delete(`routers/${router.id}`);
  t.deepEqual(await neutron.list('ports', { network_id: network.id }), []);
  await neutron.delete(`networks/${network.id}`);
  for (const group of Object.values(world.groups)) await neutron.delete(`security-groups/${group.id}`);
  for (const kind of ['networks', 'subnets', 'routers', 'ports', 'security-groups', 'floatingips'])
    t.deepEqual(await neutron.list(kind, { tags }), []);
  await until(
    'the root volume is gone',
    { everyMs: 300 },
    async () => (await world.cinder.list('volumes/detail')).length === 0,
  );
});
