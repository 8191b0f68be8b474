/** Failover and resizes between hosts with different CPUs, on fake hypervisors. */
import test from 'ava';
import { createServer, showServer, untilStatus } from '../cloud.ts';
import { newer, offerOf, old, setUp } from './mixed-hosts.ts';

test('cpu: a server keeps its x86-64 level wherever a host has it, and fails over to an older one only as the last', async (t) => {
  const { cloud, addHost, a, create, reboot, cpuOn } = await setUp(t);
  const id = await create();
  const [b, c] = [await addHost('b', old, { memoryMiB: 8192 }), await addHost('c', newer)];
  await reboot(id);
  t.true(cpuOn(a, id).features.includes('avx2'));
  await a.kill();
  await cloud.fastForwardUntil('the failover', async () => c.hypervisor.disk.get(id)?.power === 'running');
  t.true(cpuOn(c, id).features.includes('avx2'));
  await c.kill();
  await cloud.fastForwardUntil('the next', async () => b.hypervisor.disk.get(id)?.power === 'running');
  t.deepEqual(cpuOn(b, id).features, old.features);
});

test("cpu: a flavor's model binds creation, cold moves and failover", async (t) => {
  const { cloud, addHost, a, api, act, flavorWith, create, faultOf, cpuOn } = await setUp(t);
  await addHost('b', old, { memoryMiB: 8192 });
  for (const model of ['host,pmu=on', 'a b', '-x', 'host,'])
    t.is((await flavorWith(model)).status, 400, model);
  const { flavorRef } = await flavorWith('Skylake-Server');
  t.regex(await faultOf({ flavorRef }), /lack a CPU that can run the model Skylake-Server/);
  const id = await create('x86-64-v3');
  t.deepEqual(cpuOn(a, id).features, offerOf('x86-64-v3').features);
  t.regex((await act(id, { migrate: null })).text, /lack the CPU features abm, avx, avx2/);
  await a.kill();
  await cloud.fastForwardUntil('no host', async () => (await showServer(api, id)).status === 'ERROR');
  t.regex((await showServer(api, id)).fault.message, /lack the CPU features abm, avx, avx2/);
});

test('cpu: a resize needs a host for the new model, and none for the old one', async (t) => {
  const { cloud, addHost, api, act, actUntil, flavorWith, cpuOn } = await setUp(t);
  const id = await createServer(api, cloud, { flavorRef: (await flavorWith('x86-64-v3')).flavorRef });
  await untilStatus(api, id, 'ACTIVE');
  const resizeTo = async (model) => ({ resize: { flavorRef: (await flavorWith(model)).flavorRef } });
  t.regex(
    (await act(id, await resizeTo('x86-64-v4'))).text,
    /server's own host .* lack the CPU features avx512bw/,
  );
  const b = await addHost('b', old);
  await actUntil(id, await resizeTo('x86-64-v2'), 'VERIFY_RESIZE');
  t.deepEqual(cpuOn(b, id).features, offerOf('x86-64-v2').features);
});
