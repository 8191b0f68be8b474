/** What projects may do with each other's networks, and what their purge leaves for the others. */
import test from 'ava';
import { withBalancerResources } from '../../agent/balancer/project-resources.ts';
import { setSeal } from '../../agent/network/model/seals.ts';
import { networkResources } from '../../agent/network/project-resources.ts';
import { absent, callerOf, idsOf, provider, startRequests, withoutIds } from './requests.ts';

const [b, copy] = ['b', 'c'].map((letter) => letter.repeat(32));
const [shared, external] = ['access_as_shared', 'access_as_external'];
const share = ({ call }, { id }, action, target_tenant, token?) =>
  call(
    'POST',
    '/rbac-policies',
    { rbac_policy: { object_type: 'network', object_id: id, action, target_tenant } },
    token,
  );

test('a refusal to give or withdraw a share says why', async (t) => {
  const net = await startRequests(t);
  const { is, remove } = net;
  const [network, token] = [await net.lan(), `member:${b}`];
  const { id } = await is(share(net, network, external, b));
  await is(share(net, network, shared, absent));
  await is(share(net, network, external, b), /^409 .*already exists/);
  await is(share(net, network, shared, b, token), /^400 .*only its owner may share/);
  await is(share(net, network, shared, '*'), /^403 .*Only an administrator/);
  for (const target of [`x${b}`, `${b}x`])
    await is(share(net, network, shared, target), /^400 .*project's id/);
  await is(net.post('subnet', { network_id: network.id }, token), /^403 .*may add a subnet/);
  await is(net.post('floatingip', { floating_network_id: network.id }, `member:${absent}`), /No RBAC policy/);
  t.like(await net.service.networks(callerOf(absent)), [{ id: network.id, isExternal: false }]);
  t.deepEqual(await net.get('/subnets', token), []);
  const ip = await net.create('floatingip', { floating_network_id: network.id }, token);
  await is(remove(network), /^409 .*other projects have floating IPs/);
  const router = await net.route(network, [], token);
  for (const [kind, user] of Object.entries({ router, 'floating IP': ip })) {
    await is(net.call('DELETE', `/rbac-policies/${id}`), new RegExp(`^409 .*: ${kind} ID of project ${b}`));
    await is(remove(user, token));
  }
  await net.create('floatingip', { floating_network_id: network.id });
  await is(remove(network));
  t.deepEqual([await net.get('/floatingips'), await net.get('/subnets')], [[], []]);
});

test("a sealed copy inherits its original's external networks, and shares nothing", async (t) => {
  const net = await startRequests(t);
  const { is, post, lan } = net;
  const [original, token] = [`member:${b}`, `member:${copy}`];
  await net.store.transact(copy, async (tx) => setSeal(tx, copy, { originalId: b }));
  await net.publish('h1');
  const [own, hidden, owned] = await Array.fromAsync([token, original, original], (as) =>
    lan(undefined, {}, as),
  );
  const [granted, lent] = [await lan(), await lan()];
  await is(share(net, owned, external, absent, original));
  await is(share(net, granted, external, b));
  await is(share(net, lent, shared, b));
  const offered = await net.service.networks(callerOf(copy));
  t.deepEqual(idsOf(offered), idsOf([own, owned, granted]));
  t.deepEqual(
    offered.map(({ trusted }) => trusted),
    [[shared, external], [external], []],
  );
  for (const network of [owned, granted]) await net.route(network, [], token);
  for (const { id } of [hidden, lent]) await is(post('port', { network_id: id }, token), /^404/);
  await is(share(net, lent, shared, copy), /^409 ProjectSealed .*shared with it/);
  await is(share(net, lent, external, copy));
  await is(
    post('network', { project_id: copy, ...provider('flat', 'wire') }, 'admin'),
    /^409 ProjectSealed .*provider/,
  );
  await is(post('port', { network_id: own.id }, 'admin'), /^409 ProjectSealed .*no other project/);
  await is(
    post('port', { network_id: lent.id, project_id: copy }, 'admin'),
    /^409 ProjectSealed .*only its own/,
  );
  t.deepEqual(await Promise.all([copy, b].map(net.service.ports.isSealed)), [true, false]);
});

test('a purge leaves what a server or another project uses, and names the user', async (t) => {
  const net = await startRequests(t);
  const { store, create, is, remove } = net;
  const servers = new Set(['vm']);
  const { kinds } = withBalancerResources(
    store,
    networkResources({ store, hasServer: async (id) => servers.has(id) }),
  );
  const owned = async () =>
    (
      await Array.fromAsync(kinds, async ({ kind, list, isSetting }) =>
        (await list('a')).map(() => (isSetting ? `(${kind})` : kind)),
      )
    )
      .flat()
      .sort()
      .join(', ');
  const purge = async () => {
    const refusals = [];
    for (const { kind, list, remove } of kinds)
      for (const { id } of await list('a'))
        await remove(id, { projectId: 'a' }).catch(({ message }) =>
          refusals.push(`${kind}: ${withoutIds(message)}`),
        );
    return refusals.sort();
  };
  const [network, outer] = [await net.lan(), await net.outside(undefined, { project_id: 'a' })];
  await net.route(outer, [network.subnet]);
  await net.plug({ networkId: network.id });
  await create('loadbalancer', { vip_network_id: network.id });
  await create('subnetpool', { prefixes: ['10.0.0.0/8'] });
  const [group, foreign] = [await create('security_group'), await create('security_group', {}, 'member:b')];
  await create(
    'security_group_rule',
    { security_group_id: foreign.id, direction: 'ingress', project_id: 'a' },
    'admin',
  );
  for (const path of ['/quotas/a', '/lbaas/quotas/a'])
    await is(net.call('PUT', path, { quota: {} }, 'admin'));
  t.is(
    await owned(),
    '(default security group), (load balancer quota), (network quota), load balancer, network, network, ' +
      'port, router, security group, security group rule, subnet, subnet pool',
  );
  await net.get('/auto-allocated-topology/a');
  t.regex(await owned(), /^\(automatic network setting\)/);
  const port = await network.addPort({ project_id: 'b', security_groups: [group.id] }, 'admin');
  const ip = await create('floatingip', { floating_network_id: outer.id }, 'member:b');
  const router = await net.route(outer, [], 'member:b');
  const usedBy = (kind, user, project = 'b') => `${kind}: It is used by ${user} ID of project ${project}.`;
  t.true((await purge()).includes('port: It is used by server vm.'));
  servers.clear();
  const held = ['network', 'router', 'security group', 'subnet'].map((kind) => usedBy(kind, 'port'));
  for (const [user, ...expected] of [
    [port, usedBy('network', 'floating IP'), ...held],
    [ip, usedBy('network', 'floating IP')],
    [router, usedBy('network', 'router')],
    [outer.subnet, usedBy('network', 'subnet', 'p-admin')],
  ]) {
    t.deepEqual(await purge(), expected);
    await is(remove(user, 'admin'));
  }
  t.deepEqual([await purge(), await owned()], [[], '']);
});
