/** What clients and the data plane read of load balancers. */
import test from 'ava';
import { balancerSpecsOn } from '../../agent/balancer/specs.ts';
import { balancerStatus, memberStatus, poolStatus, provisioningStatus } from '../../agent/balancer/status.ts';
import { idsOf } from '../network/requests.ts';
import { check, memberAt, poolOf, serving, startBalancers } from './requests.ts';

test('each setting starts at its default, reads back, reaches the data plane, and is reset by null', async (t) => {
  const { balancer, create, change, show, store, network, is, remove, events, get } = await startBalancers(t);
  const made = await balancer();
  const own = { loadbalancer_id: made.id };
  const listener = await create('listener', { ...own, protocol: 'HTTP', protocol_port: 80 });
  const pool = await create('pool', poolOf('HTTP', { listener_id: listener.id }));
  const member = await create(`pools/${pool.id}/member`, memberAt('10.0.0.9'));
  const second = await create(`pools/${pool.id}/member`, memberAt('10.0.0.8'));
  const monitor = await create('healthmonitor', { ...check, pool_id: pool.id, expected_codes: '' });
  /** The default, and another value. */
  const settings = new Map([
    [made, { name: ['', 'x'], description: ['', 'y'], tags: [[], ['z']], admin_state_up: [true, false] }],
    [
      listener,
      {
        connection_limit: [-1, 0],
        insert_headers: [{}, { 'X-Forwarded-Port': 'true' }],
        allowed_cidrs: [null, ['10.0.0.0/8']],
        timeout_client_data: [50_000, 1],
        timeout_member_connect: [5_000, 2],
        timeout_member_data: [50_000, 3],
        timeout_tcp_inspect: [0, 4],
      },
    ],
    [
      member,
      { weight: [1, 7], backup: [false, true], monitor_address: [null, 'FD00::1'], monitor_port: [null, 81] },
    ],
    [
      monitor,
      {
        max_retries_down: [3, 4],
        http_method: ['GET', 'HEAD'],
        url_path: ['/', '/up'],
        expected_codes: ['200', '200-204'],
        http_version: [null, 1.1],
        domain_name: [null, 'example.org'],
      },
    ],
  ]);
  const valuesOf = (part, pick) =>
    Object.fromEntries(Object.entries(settings.get(part)).map(([name, values]) => [name, pick(values)]));
  const has = (shown, fields) => t.deepEqual(shown, { ...shown, ...fields });
  const spec = async () => (await balancerSpecsOn(store.reader(), network.id))[0];
  for (const part of settings.keys()) {
    has(
      part,
      valuesOf(part, ([usual]) => usual),
    );
    const others = valuesOf(part, ([, other]) => other);
    await change(part, others);
    has(await change(part, {}), others);
  }
  await change(pool, { lb_algorithm: 'LEAST_CONNECTIONS' });
  t.like(await spec(), {
    adminStateUp: false,
    listeners: [{ connectionLimit: null, timeoutsMs: { clientData: 1, tcpInspect: 4 } }],
    pools: [
      {
        algorithm: 'LEAST_CONNECTIONS',
        members: [{ weight: 7, isBackup: true, monitorAddress: 'fd00::1', monitorPort: 81 }, { weight: 1 }],
        monitor: { type: 'HTTP', delaySeconds: 5, rise: 1, fall: 4, http: { version: '1.1' } },
      },
    ],
  });
  for (const part of settings.keys()) {
    const [nulls, defaults] = [valuesOf(part, () => null), valuesOf(part, ([usual]) => usual)];
    has(await change(part, nulls), defaults);
  }
  t.is((await spec()).pools[0].monitor.http.version, '1.0');
  has(await change(monitor, { http_version: '1.0' }), { http_version: 1, pools: [{ id: pool.id }] });
  has(await change(listener, { allowed_cidrs: ['10.0.0.7'], tags: ['', 'x', 'x'] }), {
    allowed_cidrs: ['10.0.0.7/32'],
    tags: ['x'],
  });
  has(made, { provider: 'amphora', additional_vips: [], flavor_id: null });
  has(listener, { sni_container_refs: [], l7policies: [], client_authentication: 'NONE', tls_ciphers: null });
  has(await show(pool), {
    listeners: [{ id: listener.id }],
    healthmonitor_id: monitor.id,
    tls_enabled: false,
  });
  has(await create('pool', poolOf('TCP', own)), { listeners: [], healthmonitor_id: null });
  t.regex(made.created_at, /T\d\d:\d\d:\d\d$/);
  t.like((await get(`/lbaas/loadbalancers/${made.id}/statuses`)).loadbalancer.listeners[0].pools, [
    { health_monitor: { id: monitor.id, type: 'HTTP' }, members: [memberAt('10.0.0.9')] },
    undefined,
  ]);

  events.length = 0;
  await change(pool, { admin_state_up: false });
  t.like(await spec(), { listeners: [{ poolId: null }], pools: [undefined] });
  await change(listener, { admin_state_up: false });
  t.deepEqual((await spec()).listeners, []);
  for (const [title, part] of Object.entries({
    Member: member,
    'Health Monitor': monitor,
    Listener: listener,
  })) {
    await is(remove(part));
    await is(remove(part), new RegExp(`^404 ${title} ID not found`));
  }
  t.deepEqual((await show(pool)).members, [{ id: second.id }]);
  const actions = ['pool.update', 'listener.update', 'member.delete', 'monitor.delete', 'listener.delete'];
  t.like(
    events,
    actions.map((action) => ({ action: `load_balancer_${action}`, outcome: 'accepted' })),
  );
});

test('the status of a member, its pool and its load balancer follows from what the host runs', (t) => {
  const [down, added, failed] = [
    { adminStateUp: false },
    { createdIn: 3, changedIn: 3 },
    { failedMemberIds: ['member'] },
  ];
  for (const [expected, changes] of [
    ['ACTIVE ONLINE ONLINE ONLINE', {}],
    ['ACTIVE OFFLINE ONLINE ONLINE', { member: down, monitor: down, report: failed }],
    ['PENDING_CREATE OFFLINE ONLINE ONLINE', { member: added }],
    ['PENDING_UPDATE ONLINE ONLINE ONLINE', { member: { changedIn: 3 } }],
    ['ACTIVE NO_MONITOR ONLINE ONLINE', { monitor: added }],
    ['ACTIVE NO_MONITOR ONLINE ONLINE', { monitor: { poolId: 'other' } }],
    ['ACTIVE ERROR DEGRADED DEGRADED', { monitor: down, report: failed }],
    ['ACTIVE NO_MONITOR ONLINE ONLINE', { monitor: down, report: failed, balancer: { revision: 3 } }],
    ['ACTIVE OFFLINE OFFLINE ONLINE', { listener: down }],
    ['ACTIVE OFFLINE OFFLINE ONLINE', { pool: added }],
    ['ACTIVE NO_MONITOR OFFLINE OFFLINE', { balancer: down }],
  ]) {
    const part = (id, more?) => ({
      id,
      adminStateUp: true,
      createdIn: 2,
      changedIn: 2,
      poolId: 'pool',
      ...more,
      ...changes[id],
    });
    const [member, pool] = [part('member'), part('pool', { members: [part('member'), part('second')] })];
    const state = {
      balancer: part('balancer', { revision: 2, updatedAtMs: 0 }),
      listeners: [part('listener'), part('spare', { poolId: 'other' })],
      pools: [pool, part('other', { members: [] })],
      monitors: [part('monitor')],
      report: { revision: 2, appliedRevision: 2, problem: null, failedMemberIds: [], ...changes.report },
      nowMs: 120_000,
    };
    const own = [provisioningStatus(member, state), memberStatus(member, state)];
    t.is(
      [...own, poolStatus(pool, state), balancerStatus(state)].join(' '),
      expected,
      JSON.stringify(changes),
    );
  }
});

test('lists filter by project and parent, and link only to pages that exist', async (t) => {
  const { balancer, get, call, is } = await startBalancers(t);
  const [a, b, c] = await Array.fromAsync('abc', (name) =>
    balancer({ name, project_id: name, ...serving([]) }, 'admin'),
  );
  for (const [path, ...expected] of [
    ['loadbalancers?project_id=b&flavor_id=', b],
    ['loadbalancers?project_id=a&project_id=c', a, c],
    [`loadbalancers?name=c&marker=${a.id}`, c],
    ['loadbalancers?sort_key=provider,name&sort_dir=asc,DESC&limit=0', c, b, a],
    [`listeners?loadbalancer_id=${a.id}&loadbalancer_id=${c.id}`, ...a.listeners, ...c.listeners],
    [`pools?listener_id=${b.listeners[0].id}`, ...b.pools],
  ])
    t.deepEqual(idsOf(await get(`/lbaas/${path}`, 'admin')), idsOf(expected), path);
  t.deepEqual(idsOf(await get('/lbaas/loadbalancers')), [a.id]);
  let query = '?limit=1';
  for (const [expected, way] of [
    ['a next', 0],
    ['b previous,next', 1],
    ['c previous', 0],
    ['b previous,next', 0],
    ['a next', 0],
  ]) {
    const [[{ name }], links] = Object.values(
      (await call('GET', `/lbaas/loadbalancers${query}`, undefined, 'admin')).body,
    );
    t.is(`${name} ${links.map(({ rel }) => rel)}`, expected);
    query = new URL(links[way].href).search;
  }
  await balancer(serving([]));
  for (const [query, expected] of Object.entries({
    'x=1': /^400 'x' is not a valid filter/,
    'limit=1x': /^400 .*limit '1x'/,
    'limit=x1': /^400 .*limit 'x1'/,
    'marker=x': /^400 .*marker 'x'/,
    'sort=x': /^400 .*sort key 'x'/,
    'sort=name:up': /^400 .*direction 'up'/,
    'sort=listeners': /^400 Cannot sort/,
  }))
    await is(call('GET', `/lbaas/pools?${query}`), expected);
});

test('clients discover versions, providers and quotas', async (t) => {
  const { get, url, is, call, events } = await startBalancers(t);
  const versions = await get('/lbaas/../..');
  t.like(versions[0], { id: 'v2.0', status: 'SUPPORTED' });
  t.like(versions.at(-1), {
    id: 'v2.22',
    status: 'CURRENT',
    links: [{ rel: 'self', href: `${url}/load-balancer/v2` }],
  });
  t.deepEqual(await get('/lbaas/..'), versions.at(-1));
  t.deepEqual(await get('/lbaas/flavors'), []);
  t.is(
    (await get('/lbaas/providers?marker=amphora')).map(({ name }) => name).join(),
    'amphorav2,octavia,ovn',
  );
  for (const id of 'cadb') await is(call('PUT', `/lbaas/quotas/${id}`, { quota: { pool: 7 } }, 'admin'));
  await is(call('DELETE', '/lbaas/quotas/c', undefined, 'admin'));
  t.is((await get('/lbaas/quotas?marker=a', 'admin')).map(({ project_id }) => project_id).join(), 'b,d');
  t.like(await get('/lbaas/quotas'), [
    { project_id: 'a', pool: 7, health_monitor: 500, l7policy: -1, l7rule: -1 },
  ]);
  await is(call('GET', '/lbaas/quotas/b'), /^403/);
  t.like(events.slice(-2), [
    { action: 'load_balancer_quota.update' },
    { action: 'load_balancer_quota.delete' },
  ]);
});
