/** What the kernel says of a real QEMU's limits. It runs with this host's cgroups, and with v2 on the nested kernel. */
import { randomUUID } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { MiB } from '../../proto/units.ts';
import { specOf } from '../conform/hypervisor.ts';
import { until } from '../until.ts';
import { machinesDirectory, openDriver } from './real-qemu.ts';

/** KVM's worker for huge pages. It can inherit the cgroup of the first vCPU that runs. */
const kvmWorker = 'kvm-nx-lpage-re';

export const read = (...path) => readFileSync(join(...path), 'utf8').trim();

/** The folder of the group of a process or thread. */
export const groupOf = (task, controller = 'cpu') => {
  const membership = read('/proc', String(task), 'cgroup');
  const [, list, path] =
    new RegExp(`^\\d+:((?:\\w+,)*${controller}(?:,\\w+)*):(.*)$`, 'm').exec(membership) ??
    /^0:():(.*)$/m.exec(membership);
  return join('/sys/fs/cgroup', list, path);
};

const bandwidthOf = (group) =>
  existsSync(join(group, 'cpu.max'))
    ? read(group, 'cpu.max')
    : `${read(group, 'cpu.cfs_quota_us').replace('-1', 'max')} ${read(group, 'cpu.cfs_period_us')}`;

/** A machine with two vCPUs, the first of which spins in its boot sector. */
export const spinningSpec = (baseFile) => {
  const image = Buffer.alloc(MiB);
  image.set([0xeb, 0xfe]);
  image.set([0x55, 0xaa], 510);
  writeFileSync(baseFile, image);
  const source = { kind: 'image', baseFile, baseFormat: 'raw', sizeBytes: MiB };
  const cpuLimits = { shares: 2048, bandwidth: { quotaUs: 15_000, periodUs: 50_000 } };
  const spec = specOf(randomUUID(), baseFile, 'guest');
  return { ...spec, vcpus: 2, disks: [{ id: 'root', source }], nics: [], hasBalloon: true, cpuLimits };
};

/** Returns the machine's group. */
export const assertLimited = (t, folder) => {
  const pid = read(folder, 'pid');
  const group = groupOf(pid);
  t.is(bandwidthOf(group), 'max 100000');
  const isV2 = existsSync(join(group, 'cpu.weight'));
  t.is(read(group, isV2 ? 'cpu.weight' : 'cpu.shares'), isV2 ? '200' : '2048');
  t.is(read(groupOf(pid, 'memory'), isV2 ? 'memory.swap.max' : 'memory.swappiness'), '0');
  t.is(read('/proc', pid, 'oom_score_adj'), '500');
  const vcpus = ['vcpu0', 'vcpu1'].map((name) => join(group, name));
  for (const vcpu of vcpus) {
    t.is(bandwidthOf(vcpu), '15000 50000');
    const threads = read(vcpu, isV2 ? 'cgroup.threads' : 'tasks').match(/\d+/g) ?? [];
    const names = threads.map((thread) => read('/proc', thread, 'comm'));
    t.is(names.filter((name) => name !== kvmWorker).length, 1, `it holds one thread: ${names}`);
  }
  t.true(readdirSync(`/proc/${pid}/task`).length > vcpus.length);
  return group;
};

export const checkLimitsHold = async (t) => {
  t.timeout(400_000);
  const { signal } = new AbortController();
  const [from, to] = [machinesDirectory(t), machinesDirectory(t)];
  const [source, target] = [await openDriver(from), await openDriver(to)];
  const spec = spinningSpec(join(from, '../base.raw'));
  const { id } = spec;
  await source.define(spec, signal);
  await source.setPower(id, 'running');
  const first = assertLimited(t, join(from, id));
  await until(
    'the kernel throttles the vCPU',
    () => /^nr_throttled [1-9]/m.test(read(first, 'vcpu0/cpu.stat')),
    120_000,
  );

  // Saved memory loads only with the balloon that it was saved with.
  await source.suspend(id, signal);
  t.false(existsSync(first));
  await source.define({ ...spec, hasBalloon: undefined, configDrive: 'keep' }, signal);
  await source.restore(id, signal);
  await source.setPower(id, 'running');
  assertLimited(t, join(from, id));

  await source.setPower(id, 'stopped');
  await source.define({ ...spec, cpuLimits: undefined, configDrive: 'keep' }, signal);
  await source.setPower(id, 'running');
  t.false(existsSync(join(groupOf(read(from, id, 'pid')), 'vcpu0')), 'a new flavor lifts the limit');
  await source.destroy(id);

  // A machine with local disks cannot migrate.
  await source.define({ ...spec, disks: [] }, signal);
  await source.setPower(id, 'running');
  await target.defineTwin(await source.describe(id), 2);
  await target.awaitMemory(id);
  await target.receiveMemory(id, await source.sendMemory(id, signal), signal);
  await source.destroy(id);
  await target.setPower(id, 'running');
  assertLimited(t, join(to, id));
};
