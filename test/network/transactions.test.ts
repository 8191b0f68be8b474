import { setImmediate as nextTick } from 'node:timers/promises';
import test from 'ava';
import { networks, ports, securityGroups } from '../../agent/network/model/collections.ts';
import { setLimits } from '../../agent/network/model/quotas.ts';
import { openStore } from '../../agent/network/model/store.ts';
import { chooseDefaultNetwork } from '../../agent/network/resources/auto-topology.ts';
import { createNetwork, deleteNetwork } from '../../agent/network/resources/networks.ts';
import { createPort } from '../../agent/network/resources/ports.ts';
import { createPolicy, deletePolicy } from '../../agent/network/resources/rbac-policies.ts';
import { addInterface } from '../../agent/network/resources/router-interfaces.ts';
import { createRouter } from '../../agent/network/resources/routers.ts';
import { createSubnet } from '../../agent/network/resources/subnets.ts';
import { shardOf, shards } from '../../agent/table/transaction/keys.ts';
import { fakeRuntime } from '../fake/http.ts';
import { fakeTables } from '../fake/tables.ts';
import { brokenInvariants } from './invariants.ts';

const caller = { projectId: 'a', isAdmin: false };
const times = (count, make) => Array.from({ length: count }, (_, index) => make(index));

/** Hosts that share tables. `before` runs ahead of each register operation of a host. */
const openCluster = async (cidr = '10.0.0.0/24') => {
  const inner = fakeTables();
  const opened = new Map();
  const announced = [];
  const addHost = (before: (method: string) => unknown = () => nextTick(), runtime = fakeRuntime()) => {
    const registers = (schema) => {
      if (!opened.has(schema.name)) opened.set(schema.name, inner.registers(schema));
      const wrap =
        (method) =>
        async (...args) => {
          await before(method);
          return opened.get(schema.name)[method](...args);
        };
      return { get: wrap('get'), change: wrap('change'), range: wrap('range') };
    };
    const store = openStore({
      runtime,
      tables: { ...inner, registers },
      checkWritable() {},
      announce: (ids) => announced.push(...ids),
    });
    return { ...store, run: (work) => store.transact('a', work) };
  };
  const host = addHost(() => {});
  const { id } = await host.run((tx) => createNetwork(tx, caller, {}));
  const subnet = await host.run((tx) => createSubnet(tx, caller, { network_id: id, cidr }));
  return {
    host,
    addHost,
    announced,
    subnet,
    networkId: id,
    newPort: (tx) => createPort(tx, caller, { network_id: id }),
  };
};

const refusals = async (calls) =>
  (await Promise.allSettled(calls)).flatMap((each) =>
    each.status === 'rejected' ? [each.reason.details.type] : [],
  );

test('transactions: racing hosts fill a subnet exactly, and make one default group', async (t) => {
  const { host, addHost, newPort } = await openCluster('10.0.0.0/28');
  t.deepEqual(
    await refusals(times(16, () => addHost().run(newPort))),
    Array(3).fill('IpAddressGenerationFailure'),
  );
  t.is((await securityGroups.all(host.reader())).length, 1);
  t.deepEqual(await brokenInvariants(host.reader()), []);
});

test('transactions: racing hosts fill a quota exactly', async (t) => {
  const { host, addHost, newPort } = await openCluster();
  await host.run((tx) => setLimits(tx, 'a', { port: 5 }));
  t.deepEqual(await refusals(times(9, () => addHost().run(newPort))), Array(4).fill('OverQuota'));
});

test('transactions: racing hosts agree on one default network', async (t) => {
  const { host, addHost } = await openCluster();
  const ids = await Promise.all(times(6, () => addHost().run((tx) => chooseDefaultNetwork(tx, 'b'))));
  const made = await networks.find(host.reader(), 'project', 'b');
  t.deepEqual(
    [...new Set(ids)],
    made.map(({ id }) => id),
  );
  t.is(made.length, 1);
});

test('transactions: a change to a port of a router is announced to those who follow the router', async (t) => {
  const { host, announced, subnet } = await openCluster();
  const router = await host.run((tx) => createRouter(tx, caller, {}));
  const port = await host.run((tx) => addInterface(tx, caller, router, { subnet_id: subnet.id }));
  announced.length = 0;
  await host.run(async (tx) => ports.update(tx, port, { adminStateUp: false }));
  t.true(announced.includes(router.id));
});

test('transactions: of deleting a network and creating a port on it, exactly one succeeds', async (t) => {
  const seen = new Set();
  for (let delay = 0; delay < 30; delay++) {
    const { host, addHost, newPort, networkId } = await openCluster();
    const remove = async () => {
      for (let tick = 0; tick < delay; tick++) await nextTick();
      await addHost().run(async (tx) => deleteNetwork(tx, await networks.require(tx, networkId)));
    };
    seen.add(String(await refusals([remove(), addHost().run(newPort)])));
    t.deepEqual(await brokenInvariants(host.reader()), []);
  }
  t.deepEqual([...seen].sort(), ['NetworkInUse', 'NetworkNotFound']);
});

test('transactions: of deleting an RBAC policy and using it, exactly one succeeds', async (t) => {
  const guest = { projectId: 'b'.repeat(32), isAdmin: false };
  for (const [action, use] of Object.entries({
    access_as_shared: (tx, network_id) => createPort(tx, guest, { network_id }),
    access_as_external: (tx, network_id) =>
      createRouter(tx, guest, { external_gateway_info: { network_id } }),
  })) {
    const seen = new Set();
    for (let delay = 0; delay < 36; delay += 3) {
      const { host, addHost, networkId } = await openCluster();
      const body = { object_type: 'network', object_id: networkId, action, target_tenant: guest.projectId };
      const policy = await host.run((tx) => createPolicy(tx, caller, body));
      const remove = async () => {
        for (let tick = 0; tick < delay; tick++) await nextTick();
        await addHost().run((tx) => deletePolicy(tx, caller, policy));
      };
      seen.add(String(await refusals([remove(), addHost().run((tx) => use(tx, networkId))])));
    }
    t.deepEqual([...seen].sort(), ['NetworkNotFound', 'RbacPolicyInUse'], action);
  }
});

test('transactions: a host that dies at any write leaves a whole port or nothing', async (t) => {
  const later = fakeRuntime();
  const runtime = { ...later, clock: { ...later.clock, wallMs: () => Date.now() + 3_600_000 } };
  const outcomes = new Set();
  for (let writesMax = 0, writes = 1; writes >= writesMax; writesMax++) {
    const { host, addHost, newPort } = await openCluster();
    await host.run(newPort);
    writes = 0;
    const dying = addHost((method) => {
      if (method === 'change' && ++writes > writesMax) throw new Error('killed');
    });
    const [{ status }] = await Promise.allSettled([dying.run(newPort)]);
    t.deepEqual(await brokenInvariants(host.reader()), []);
    const survivor = addHost(() => {}, runtime);
    for (const shard of shards) await survivor.sweep(shard);
    outcomes.add(`${status} ${(await ports.all(host.reader())).length}`);
    await survivor.run(newPort);
    t.deepEqual(await brokenInvariants(host.reader()), []);
  }
  t.deepEqual([...outcomes], ['rejected 1', 'fulfilled 2']);
});

test('transactions: creating a port takes the same operations among 300 ports as among one, and no scan', async (t) => {
  const { host, addHost, newPort } = await openCluster('10.0.0.0/22');
  const operationsAfter = async (count) => {
    await Promise.all(times(count, () => host.run(newPort)));
    const methods = [];
    await addHost((method) => methods.push(method)).run(newPort);
    return methods.sort();
  };
  const few = await operationsAfter(1);
  t.deepEqual(await operationsAfter(300), few);
  t.false(few.includes('range'));
});

test('transactions: a walk reads a little at a time, pauses, and stops when asked to', async (t) => {
  const { host, addHost } = await openCluster();
  const shard = shardOf('any');
  await host.run(async (tx) => times(250, (index) => tx.set(['mac', shard, `row-${index}`], index)));
  const steps = [];
  const runtime = fakeRuntime();
  const sleep = async (_ms, signal) => {
    signal?.throwIfAborted();
    steps.push('pause');
  };
  const { walk } = addHost((method) => steps.push(method), {
    ...runtime,
    timers: { ...runtime.timers, sleep },
  });
  t.is(new Set(await Array.fromAsync(walk('mac', shard))).size, 250);
  t.deepEqual(steps, ['range', 'pause', 'range', 'pause', 'range']);
  await t.throwsAsync(Array.fromAsync(walk('mac', shard, AbortSignal.abort(new Error('stopped')))), {
    message: 'stopped',
  });
});
