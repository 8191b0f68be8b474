/** The repair of a whole cloud's records, which a backup read at different times. */
import test from 'ava';
import { balancerRepairs } from '../../agent/balancer/restore-records.ts';
import { repairRecords } from '../../agent/flow/repair-records.ts';
import { RestoreDraft } from '../../agent/flow/restore-draft.ts';
import { mapExternalNetworks } from '../../agent/network/map-external.ts';
import { networks, subnets } from '../../agent/network/model/collections.ts';
import { deleteNetwork } from '../../agent/network/resources/networks.ts';
import { ensureDefaultGroup } from '../../agent/network/resources/security-groups.ts';
import { networkRepairs } from '../../agent/network/restore-records.ts';
import { shardOf } from '../../agent/table/transaction/keys.ts';
import { check, memberAt, serving, startBalancers } from '../balancer/requests.ts';
import { draftOf, kinds } from './drafts.ts';
import { brokenInvariants } from './invariants.ts';
import { absent, at, provider, startRequests } from './requests.ts';

const rowOf = (draft, kind, { id }) => draft.get(`network.${kind}`, shardOf(id), id);
const repair = async (draft) =>
  repairRecords(draft, kinds, [
    ...(await networkRepairs(draft, (id) => id === 'vm')),
    ...balancerRepairs(draft),
  ]);

test('each record that disagrees with the others is changed or dropped, with a note', async (t) => {
  const net = await startBalancers(t);
  const { network, create, get } = net;
  const [external, back] = [await net.outside(), await net.lan('10.1.0.0/24')];
  const router = await net.route(external, [network.subnet]);
  const [gateway] = await get('/ports?device_owner=network:router_gateway', 'admin');
  const server = await net.plug({ networkId: network.id });
  await net.topology.setPlugged(server, 'h1', true);
  const snat = await net.topology.ensureSnatPort(external.id, 'h1');
  const group = await create('security_group');
  const port = await network.addPort({ ...at('10.0.0.7', '10.0.0.8'), security_groups: [group.id] });
  const [ip, forwarder] = await Array.fromAsync([server.id, null, null], (port_id) =>
    create('floatingip', { floating_network_id: external.id, port_id }),
  );
  const port_forwarding = { protocol: 'tcp', external_port: 1, internal_port: 1, internal_port_id: port.id };
  await net.is(net.call('POST', `/floatingips/${forwarder.id}/port_forwardings`, { port_forwarding }));
  const rbac_policy = {
    object_type: 'network',
    object_id: back.id,
    action: 'access_as_shared',
    target_tenant: absent,
  };
  const policy = await net.is(net.call('POST', '/rbac-policies', { rbac_policy }));
  const made = await net.balancer(
    serving([memberAt('10.1.0.9', { subnet_id: back.subnet.id })], 'TCP', { healthmonitor: check }),
  );
  const [[pool], [listener], vip] = [made.pools, made.listeners, { id: made.vip_port_id }];
  const whole = await draftOf(net, () => true);
  /** Null leaves the record out. With another id, the changed record is an additional one. */
  const repaired = async (kind, resource, changes) => {
    const draft = new RestoreDraft(net.runtime);
    for (const { table } of kinds)
      for (const { partitionKey, sortKey, row } of whole.list(table))
        draft.set(table, partitionKey, sortKey, row);
    const row = { ...rowOf(draft, kind, resource), ...changes };
    draft.set(`network.${kind}`, shardOf(row.id), row.id, changes ? row : undefined);
    await repair(draft);
    return draft;
  };
  const older = { id: absent, createdAtMs: 0 };
  const moved = { fixedIps: [{ subnetId: network.subnet.id, address: '10.0.0.99' }] };
  const lacks = (type, what) => `${type}: its ${what} is not in the backup`;
  const orphans = [
    lacks('pool', 'load balancer'),
    lacks('listener', 'load balancer'),
    lacks('healthmonitor', 'pool'),
  ];
  const [noVip, released] = [
    lacks('loadbalancer', 'port'),
    'port: Released, because its load balancer is not in the backup',
  ];
  const unrouted = ['floatingip: association', 'floatingip: forwarding'];
  for (const [change, ...expected] of [
    [['network', back, {}]],
    [['network', back, older], 'network: a newer network has its segment'],
    [['network', back, { subnetIds: [absent], hasPolicies: false }], 'network: subnetIds, hasPolicies'],
    [
      ['network', back, null],
      lacks('subnet', 'network'),
      'rbac policy: its network was deleted',
      'pool: members',
    ],
    [['subnet', back.subnet, null], 'network: subnetIds', 'pool: members'],
    [['subnet', back.subnet, { subnetPoolId: absent }], 'subnet: subnetPoolId'],
    [['rbac_policy', policy, older], 'rbac policy: a newer policy has its target'],
    [
      ['rbac_policy', policy, { action: 'access_as_external' }],
      'rbac policy: its network is no longer external',
    ],
    [
      ['security_group', group, null],
      'security group rule: its security group was deleted',
      'port: securityGroupIds',
    ],
    [['port', port, older], 'port: a newer port has its MAC address'],
    [['port', port, { ...older, macAddress: '02:00:00:00:00:01' }], 'port: fixedIps'],
    [['port', port, { ...older, networkId: absent }], 'port: its network was deleted'],
    [['port', port, { deviceOwner: 'compute:z', deviceId: 'gone' }], 'port: deviceId, deviceOwner'],
    [['port', port, moved], unrouted[1]],
    [['port', server, moved], unrouted[0]],
    [['port', server, { deviceId: 'gone' }], 'port: its server is not restored', unrouted[0]],
    [['port', gateway, older], 'port: its router has no such gateway'],
    [['router', router, null], lacks('port', 'router'), ...unrouted],
    [['floatingip', ip, null], lacks('port', 'floating IP')],
    [
      ['port', { id: rowOf(whole, 'floatingip', ip).externalPortId }, null],
      'floatingip: its address was released',
    ],
    [['port', vip, null], noVip, ...orphans],
    [['port', vip, { balancerId: null }], noVip, ...orphans],
    [['port', vip, moved], noVip, released, ...orphans],
    [['pool', pool, null], 'listener: poolId', orphans[2]],
    [['listener', listener, { ...older, protocol: 'HTTP' }], 'listener: a newer listener has its port'],
    [['listener', listener, { ...older, protocol: 'UDP' }]],
    [['healthmonitor', pool.healthmonitor, older], 'healthmonitor: its pool has a newer monitor'],
  ]) {
    const { notes } = await repaired(...change);
    const reasons = notes.map(
      ({ type, text }) => `${type}: ${text.replace(/^Dropped, because |^Changed.*: |\.$/g, '')}`,
    );
    t.deepEqual([...new Set(reasons)].sort(), expected.sort());
  }
  const draft = await repaired('pool', pool, { changedIn: 7, members: [] });
  t.like(rowOf(draft, 'loadbalancer', made), { revision: 8, memberSubnets: [undefined] });
  t.like(rowOf(draft, 'port', server), { deviceId: 'vm', hostId: null, isPlugged: false });
  t.is(rowOf(draft, 'port', snat), undefined);
  t.is(await ensureDefaultGroup(draft.transaction('network'), 'a'), server.securityGroupIds[0]);
  t.deepEqual(await brokenInvariants(draft.transaction('network')), []);
});

test("an external network's subnets map to the equal ones of another site, and the rest by IP version", async (t) => {
  const [net, site] = [await startRequests(t), await startRequests(t)];
  await net.publish('old', { physicalNetworks: ['old', 'lone'] });
  await site.publish('new');
  const saved = await net.outside('10.1.0.0/24', {
    name: 'public',
    shared: true,
    ...provider('flat', 'old'),
  });
  for (const cidr of ['10.2.0.0/24', '10.3.0.0/24', 'fd00::/64']) await saved.addSubnet(cidr);
  await net.create('network', { name: 'public' });
  await net.outside(undefined, { name: 'lone', ...provider('flat', 'lone') });
  const port = await saved.addPort(at('10.1.0.20', '10.1.0.21', '10.2.0.5', '10.3.0.5', 'fd00::5'));
  await net.plug({ portId: port.id }, {}, 'p-admin');
  const ip = await net.create(
    'floatingip',
    { floating_network_id: saved.id, floating_ip_address: '10.2.0.9' },
    'admin',
  );
  await site.outside(undefined, { name: 'public' });
  const own = await site.outside('fd01::/64', { name: 'public', mtu: 1400, ...provider('flat', 'wire') });
  await own.addSubnet('10.2.0.0/24', { allocation_pools: [{ start: '10.2.0.50', end: '10.2.0.60' }] });
  await own.addSubnet('10.7.0.0/24', {
    allocation_pools: [
      { start: '10.7.0.5', end: '10.7.0.5' },
      { start: '10.7.0.10', end: '10.7.0.20' },
    ],
  });
  const [draft, reader] = [await draftOf(net, () => true), site.store.reader()];
  await mapExternalNetworks(draft, await networks.all(reader), await subnets.all(reader));
  await repair(draft);
  t.deepEqual(
    draft.notes.map(({ kind, type, text }) => `${kind} ${type}: ${text.split(',')[0]}`),
    [
      "changed network: It is mapped to this site's network of the same name.",
      'unavailable network: This site has no external network of its name',
      'changed port: Its address 10.1.0.20 is now 10.7.0.20.',
      'changed port: Its address 10.1.0.21 is now 10.7.0.5.',
      'changed port: Its address fd00::5 is now fd01::5.',
    ],
  );
  t.is(
    rowOf(draft, 'port', port)
      .fixedIps.map(({ address }) => address)
      .join(),
    '10.7.0.20,10.7.0.5,10.2.0.5,10.3.0.5,fd01::5',
  );
  t.deepEqual(
    [rowOf(draft, 'network', saved).mtu, rowOf(draft, 'floatingip', ip).address],
    [1400, '10.2.0.9'],
  );
  const { networkIdsOf, hostFilter } = site.service.draftPorts(draft);
  t.deepEqual([new Set(networkIdsOf('vm')), networkIdsOf('other')], [new Set([saved.id]), []]);
  t.deepEqual(['old', 'new'].filter(await hostFilter([saved.id])), ['new']);
  t.deepEqual(['old', 'new'].filter(await hostFilter([])), ['old', 'new']);
});

test('a floating IP that a restore drops leaves no port, and its network can be deleted', async (t) => {
  const net = await startRequests(t);
  const external = await net.outside();
  await net.create('floatingip', { floating_network_id: external.id });
  const draft = await draftOf(net, () => true);
  // As after a promotion to a site with no free address, or when a newer port has the address.
  for (const { row } of draft.list('network.port')) row.fixedIps = [];
  await repair(draft);
  t.is(draft.list('network.floatingip').length, 0);
  const tx = draft.transaction('network');
  await t.notThrowsAsync(deleteNetwork(tx, await networks.require(tx, external.id), { isAdmin: true }));
});
