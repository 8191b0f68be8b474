/** CPU models in a cloud of mixed hosts, on fake hypervisors. The real QEMU is in test/hypervisors/cpu.slow.test.ts. */
import test from 'ava';
import { hasLocalDisks } from '../../../agent/compute/host/description.ts';
import { chooseCpu, cpuRequestOf } from '../../../agent/compute/place/cpu-choice.ts';
import { openCpuOffers } from '../../../agent/compute/place/cpu-offers.ts';
import { lackToContinue } from '../../../agent/hypervisor/cpu.ts';
import { downtimeMs } from '../../../agent/hypervisor/qemu/downtime.ts';
import { fixedFormats } from '../../../agent/membership/formats.ts';
import { ShoalError } from '../../../proto/error.ts';
import { GiB } from '../../../proto/units.ts';
import { fakeHypervisor } from '../../fake/hypervisor.ts';
import { fakeTables } from '../../fake/tables.ts';
import { until } from '../../until.ts';
import { createServer, showServer, startCloud, untilStatus } from '../cloud.ts';

const admin = { token: 'admin:p1', headers: { 'openstack-api-version': 'compute 2.80' } };
const live = (host = null) => ({ 'os-migrateLive': { host, block_migration: 'auto' } });

const offerOf = (model, changes = {}) => ({
  ...{ accel: 'kvm', vendor: 'GenuineIntel', addressBits: 46, models: [], machineTypes: ['pc-7.2'] },
  features: cpuRequestOf(model).features.sort(),
  ...changes,
});
const [newest, newer, old] = ['x86-64-v3,+aes,+pdcm,+sha-ni', 'x86-64-v3,+aes,+pdcm', 'x86-64-v2,+aes'].map(
  (model) => offerOf(model),
);

const setUp = async (t, firstOptions = {}) => {
  const cloud = await startCloud(t);
  const settings = {};
  const offers = openCpuOffers({ tables: cloud.tables, members: { get: () => ({}) } });
  const addHost = async (name, cpu, { memoryMiB = 4096, ...options } = {}) => {
    const hypervisor = fakeHypervisor(new Map());
    hypervisor.name = `qemu-${cpu.accel}`;
    hypervisor.capabilities = { ...hypervisor.capabilities, cpu };
    hypervisor.cpuInUse = async (id) => (await hypervisor.definition(id)).cpu;
    const capacity = { vcpus: 8, memoryMiB, diskGiB: 100 };
    const host = await cloud.addHost(name, {
      hypervisor,
      capacity,
      cpuModel: () => settings.cpuModel,
      ...options,
    });
    await until('its offer', async () =>
      (await offers.list()).some(({ hostIds }) => hostIds.includes(host.id)),
    );
    return host;
  };
  const a = await addHost('a', newest, firstOptions);
  const api = await cloud.addHost('api', {
    capacity: { vcpus: 0, memoryMiB: 0, diskGiB: 0 },
    ...firstOptions,
  });
  const call = (method, path, body) => api.call(method, `/v2.1${path}`, { ...admin, body });
  const act = (id, body) => call('POST', `/servers/${id}/action`, body);
  const actUntil = async (id, body, status) => {
    const answer = await act(id, body);
    t.true(answer.status < 300, answer.text);
    await untilStatus(api, id, status);
  };
  const flavorWith = async (model) => {
    const { id } = (await call('POST', '/flavors', { flavor: { name: model, ram: 128, vcpus: 1, disk: 1 } }))
      .body.flavor;
    const { status } = await call('POST', `/flavors/${id}/os-extra_specs`, {
      extra_specs: { 'shoal:cpu_model': model },
    });
    return { flavorRef: id, status };
  };
  /** With a replicated disk. */
  const create = async (model) => {
    const id = await createServer(api, cloud, model && { flavorRef: (await flavorWith(model)).flavorRef });
    await untilStatus(api, id, 'ACTIVE');
    if (!hasLocalDisks(await cloud.records.servers.get('p1', id))) return id;
    await actUntil(id, { 'os-stop': null }, 'SHUTOFF');
    await actUntil(id, { 'shoal-convertDisks': null }, 'SHUTOFF');
    await actUntil(id, { 'os-start': null }, 'ACTIVE');
    return id;
  };
  const faultOf = async (fields) =>
    (await untilStatus(api, await createServer(api, cloud, fields), 'ERROR')).fault.message;
  const reboot = (id) => actUntil(id, { reboot: { type: 'HARD' } }, 'ACTIVE');
  const cpuOn = (host, id) => host.hypervisor.disk.get(id)?.definition.cpu;
  return { cloud, settings, addHost, a, api, act, actUntil, flavorWith, create, faultOf, reboot, cpuOn };
};

test('cpu: the common model is what the hosts of one vendor and accelerator share', (t) => {
  const strangers = [
    offerOf('x86-64-v1', { vendor: 'AuthenticAMD' }),
    offerOf('x86-64-v1', { accel: 'tcg' }),
  ];
  const choose = (text, others, level) => chooseCpu(cpuRequestOf(text), newest, others, level);
  const featuresOf = (model) => offerOf(model).features;
  t.like(choose('common', [{ ...newer, addressBits: 39 }, ...strangers]), {
    model: 'qemu64',
    addressBits: 39,
  });
  t.deepEqual(choose('common', [newer, ...strangers]).features, featuresOf('x86-64-v3,+aes'));
  t.deepEqual(choose('common', [newer, old]).features, old.features);
  t.deepEqual(choose('common', [newer, old], 3).features, featuresOf('x86-64-v3,+aes'));
  t.deepEqual(choose('common,+avx2,-aes', [newer, old]).features, featuresOf('x86-64-v3'));
  t.deepEqual(choose('x86-64-v2', [newer]).features, featuresOf('x86-64-v2'));
  t.deepEqual(choose('host', [old]).features, newest.features);
});

test('cpu: a guest goes on wherever it finds all that it has, and otherwise is told what is missing', (t) => {
  const cpu = { ...chooseCpu(cpuRequestOf('common'), newer, []), machineType: 'pc-7.2' };
  t.is(lackToContinue(newest, cpu), undefined);
  const lacks = [
    { accel: 'tcg' },
    { vendor: 'AuthenticAMD' },
    { addressBits: 39 },
    { machineTypes: [] },
    old,
  ];
  t.deepEqual(
    lacks.map((changes) => lackToContinue({ ...newest, ...changes }, cpu)),
    [
      'KVM, which the guest runs on',
      "a CPU of the guest's vendor, GenuineIntel",
      'a CPU with 46 address bits',
      'a QEMU with the machine type pc-7.2',
      'the CPU features abm, avx, avx2, bmi1, bmi2, f16c, fma, movbe, xsave',
    ],
  );
});

test('cpu: 200 equal hosts store one offer, and a host replaces its own', async (t) => {
  const register = fakeTables().registers({ name: 'compute-cpu' });
  const on = (self) =>
    openCpuOffers({ tables: { registers: () => register }, members: { self, get: () => ({}) } });
  for (let host = 0; host < 200; host++) await on(`h${host}`).publish(newer);
  await on('h0').publish(old);
  await on('h1').publish(undefined);
  t.deepEqual(
    (await on('h2').list()).map(({ hostIds }) => hostIds.length),
    [198, 1],
  );
});

test('cpu: a host that joins later refuses by name what it cannot run, and counts from then on, also while down', async (t) => {
  const { addHost, a, api, act, actUntil, create, reboot, cpuOn } = await setUp(t);
  const id = await create();
  const b = await addHost('b', newer);
  const refusal = await act(id, live('b'));
  t.is(refusal.status, 400);
  t.regex(refusal.text, /1 of 1 hosts lack the CPU feature sha-ni\./);
  t.regex((await api.compute.upkeep.unplaceableOn(a.id))[0].reasons, /lack the CPU feature sha-ni/);
  await b.kill();
  await reboot(id);
  t.false(cpuOn(a, id).features.includes('sha-ni'));
  const c = await addHost('c', newer);
  await actUntil(id, live(), 'ACTIVE');
  t.truthy(cpuOn(c, id));
});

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

test('cpu: the setting applies at the next start, and a wrong one stops only new servers', async (t) => {
  const { settings, a, create, faultOf, reboot, cpuOn } = await setUp(t);
  const id = await create();
  settings.cpuModel = 'host';
  await reboot(id);
  t.is(cpuOn(a, id).model, 'host');
  settings.cpuModel = 'Skylak';
  await reboot(id);
  t.is(cpuOn(a, id).model, 'qemu64');
  t.regex(await faultOf(), /can run the model Skylak/);
  t.like(a.compute.findings(), [{ code: 'CPU_MODEL_UNAVAILABLE' }]);
});

test('cpu: until all hosts are upgraded, machines keep the old CPU and a flavor cannot ask for another', async (t) => {
  const { a, flavorWith, create, faultOf, cpuOn } = await setUp(t, { formats: fixedFormats(6) });
  t.is(cpuOn(a, await create()), undefined);
  t.regex(await faultOf({ flavorRef: (await flavorWith('host')).flavorRef }), /before all are upgraded/);
});

test('cpu: a resume that the host refuses leaves the server suspended', async (t) => {
  const { a, actUntil, create } = await setUp(t);
  const id = await create();
  await actUntil(id, { suspend: null }, 'SUSPENDED');
  a.hypervisor.restore = () =>
    Promise.reject(new ShoalError('CONFLICT', 'no aes', { details: { isMemoryKept: true } }));
  await actUntil(id, { resume: null }, 'SUSPENDED');
  t.true(a.hypervisor.disk.get(id).isSuspended);
});

test('health: a host that emulates is a finding only beside one with KVM', async (t) => {
  const { cloud, addHost, a } = await setUp(t);
  const b = await addHost('b', { ...old, accel: 'tcg' });
  t.deepEqual(a.compute.findings(), []);
  t.like(b.compute.findings(), [
    { code: 'HOST_EMULATES', text: 'It emulates its servers, while 1 other host uses KVM' },
  ]);
  cloud.removeHost(a.id);
  t.deepEqual(b.compute.findings(), []);
});

test("downtime: it rises from 50 to 500 ms in Nova's steps, and with each repeat of the memory", (t) => {
  t.deepEqual(
    [0, 224, 225, 450, 2250, 9999].map((seconds) => downtimeMs(3072, seconds * 1000, 0)),
    [50, 50, 95, 140, 500, 500],
  );
  t.is(downtimeMs(512, 149_000, 0), 50);
  t.deepEqual(
    [0.9, 1, 2.5, 99].map((times) => downtimeMs(1024, 0, times * GiB)),
    [50, 95, 140, 500],
  );
});
