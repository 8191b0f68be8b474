/** From the request for a server to its guest's greeting, beside QEMU started by hand on the same image. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { probeKernel } from '../../agent/fabric/system/probe.ts';
import { buildIso } from '../../agent/hypervisor/iso9660.ts';
import { probeQemu } from '../../agent/hypervisor/qemu/probe.ts';
import { run } from '../../cli/guest/run.ts';
import { bootSector } from '../compute/samples.ts';
import { qemuMissing } from '../e2e/cloud.ts';
import { guestImage } from '../guest/guest.ts';
import { startDevCloud } from '../network/dev-cloud.ts';
import { until } from '../until.ts';
import { sized } from './size.ts';
import { printTable, round } from './table.ts';
import { quantile } from './times.ts';

const rounds = sized(3, 1);
const greeting = sized('shoal-guest: ready', '!');
const storages = sized(['local', 'replicated'], ['local']);
const memoryMiB = 128;
const pollMs = 100;

/** With a config drive and QEMU's own DHCP server, which is the least that this guest needs. */
const bootBare = async (directory, image) => {
  const [disk, drive] = [join(directory, 'bare.qcow2'), join(directory, 'bare.iso')];
  const bytes = Buffer.from('{"uuid":"bare","hostname":"bare"}');
  await writeFile(drive, buildIso('config-2', [{ path: 'openstack/latest/meta_data.json', bytes }], 0));
  await run('qemu-img', ['create', '-q', '-f', 'qcow2', '-F', 'qcow2', '-b', image, disk, '1G']);
  const { system, accel } = await probeQemu('auto');
  const startMs = performance.now();
  const qemu = spawn(system, [
    ...['-accel', accel, '-cpu', accel === 'kvm' ? 'host' : 'max', '-m', String(memoryMiB)],
    ...['-nodefaults', '-display', 'none', '-vga', 'std', '-serial', 'stdio', '-device', 'virtio-rng-pci'],
    ...['-drive', `if=virtio,file=${disk}`, '-drive', `if=virtio,format=raw,readonly=on,file=${drive}`],
    ...['-nic', 'user,model=virtio-net-pci,restrict=on'],
  ]);
  const closed = once(qemu, 'close');
  try {
    let output = '';
    for await (const piece of qemu.stdout) {
      output += piece;
      if (output.includes(greeting)) return performance.now() - startMs;
    }
    throw new Error('QEMU ended before the guest greeted');
  } finally {
    qemu.kill('SIGKILL');
    await closed;
  }
};

const bootServer = async ({ nova }, server) => {
  const startMs = performance.now();
  const { id } = (await nova('POST', '/servers', { server })).server;
  await until('the greeting', async () => {
    await sleep(pollMs);
    const { fault } = (await nova('GET', `/servers/${id}`)).server;
    if (fault) throw new Error(fault.message);
    const answer = await nova('POST', `/servers/${id}/action`, { 'os-getConsoleOutput': {} }).catch(
      () => ({}),
    );
    return answer.output?.includes(greeting);
  });
  const tookMs = performance.now() - startMs;
  await nova('DELETE', `/servers/${id}`);
  await until('the server is gone', async () => (await nova('GET', '/servers')).servers.length === 0);
  return tookMs;
};

/** For the tiny size: a boot sector that greets at once. */
const tinyImage = async ({ directory }) => {
  const [raw, image] = [join(directory, 'tiny.raw'), join(directory, 'tiny.qcow2')];
  await writeFile(raw, bootSector(greeting));
  await run('qemu-img', ['convert', '-f', 'raw', '-O', 'qcow2', raw, image]);
  return image;
};

const measure = async (cloud) => {
  const image = await sized(() => guestImage(), tinyImage)(cloud);
  const [imageRef, network] = [await cloud.addImage(image), await cloud.addNetwork({ cidr: '10.1.0.0/24' })];
  const boots = { 'bare QEMU': () => bootBare(cloud.directory, image) };
  for (const name of storages) {
    const { flavor } = await cloud.nova('POST', '/flavors', {
      flavor: { name, ram: memoryMiB, vcpus: 1, disk: 1 },
    });
    await cloud.nova('POST', `/flavors/${flavor.id}/os-extra_specs`, {
      extra_specs: { 'shoal:root_disk': name },
    });
    const place = { availability_zone: cloud.hosts[0].name, networks: [{ uuid: network.id }] };
    boots[`server, ${name} disk`] = () =>
      bootServer(cloud, { name, imageRef, flavorRef: flavor.id, ...place });
  }
  // The cases take turns, so that other load hits all alike. The first round only fills the caches.
  const times = Object.values(boots).map(() => []);
  for (let turn = sized(0, 1); turn <= rounds; turn++)
    for (const [index, boot] of Object.values(boots).entries()) {
      const tookMs = await boot();
      if (turn > 0) times[index].push(tookMs);
    }
  const medians = times.map((list) => quantile(list, 0.5));
  return Object.keys(boots).map((name, index) => [
    name,
    round(medians[index]),
    round(medians[index] / medians[0]),
    times[index].map(round).join(', '),
  ]);
};

export const benchBoot = async (): Promise<void> => {
  const kernel = await probeKernel();
  const obstacle = 'refusal' in kernel ? kernel.refusal : qemuMissing();
  if (obstacle) return console.log(`boot: not measured, ${obstacle}`);
  const cloud = await startDevCloud(sized(3, 1));
  try {
    printTable(['boot', 'median, ms', 'against bare QEMU', 'all'], await measure(cloud));
  } finally {
    await cloud.stop();
  }
};
