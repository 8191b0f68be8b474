/** A cloud in one process whose hosts have different CPUs. */

import { cpuRequestOf } from '../../../agent/compute/place/cpu-choice.ts';
import { openCpuOffers } from '../../../agent/compute/place/cpu-offers.ts';
import { hasLocalDisks } from '../../../agent/compute/record/disks.ts';
import { fakeHypervisor } from '../../fake/hypervisor.ts';
import { until } from '../../until.ts';
import { createServer, startCloud, untilStatus } from '../cloud.ts';

const admin = { token: 'admin:p1', headers: { 'openstack-api-version': 'compute 2.80' } };
export const live = (host = null) => ({ 'os-migrateLive': { host, block_migration: 'auto' } });

export const offerOf = (model, changes = {}) => ({
  ...{ accel: 'kvm', vendor: 'GenuineIntel', addressBits: 46, models: [], machineTypes: ['pc-7.2'] },
  features: cpuRequestOf(model).features.sort(),
  ...changes,
});
export const [newest, newer, old] = [
  'x86-64-v3,+aes,+pdcm,+sha-ni',
  'x86-64-v3,+aes,+pdcm',
  'x86-64-v2,+aes',
].map((model) => offerOf(model));

export const setUp = async (t, firstOptions = {}) => {
  const cloud = await startCloud(t);
  const settings = {};
  const offers = openCpuOffers({ tables: cloud.tables, members: { get: () => ({}) } });
  const addHost = async (name, cpu, { memoryMiB = 4096, ...options } = {}) => {
    const hypervisor = fakeHypervisor(new Map());
    hypervisor.name = `qemu-${cpu.accel}`;
    hypervisor.capabilities = { ...hypervisor.capabilities, cpu };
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
    cpuModel: () => settings.cpuModel,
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
