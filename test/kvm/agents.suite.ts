/** Two whole agents boot a guest on a tenant network, and migrate it live while it serves an SSH connection. */
import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { findMachineProcess } from '../../agent/hypervisor/machine-process.ts';
import { shoalBin, startCloud } from '../e2e/cloud.ts';
import { guestImage } from '../guest/guest.ts';
import { until } from '../until.ts';

const cloud = await startCloud(2);
const hosts = await cloud.hosts();
console.log('The cluster is up.');
let server: { id: string };

/** The hosts on which the server has a QEMU process, and whether that process holds a virtual CPU of KVM. */
const machines = async () => {
  const found = [];
  for (const { name, dataDir } of hosts) {
    const machine = await findMachineProcess(join(dataDir, 'machines', server.id), server.id);
    if (machine)
      found.push({ name, usesKvm: readFileSync(`/proc/${machine.pid}/maps`).includes('kvm-vcpu') });
  }
  return found;
};

/** One SSH connection, in which the guest counts in memory and appends each number to its disk. */
const openCounter = (t) => {
  const script = `dmesg | grep -o 'Hypervisor detected.*'; n=0
    while sleep 1; do n=$((n + 1)); echo $n >>log; sync; echo "count $n $(wc -l <log)."; done`;
  const words = [shoalBin, 'server', 'ssh', 'dory', '--data', cloud.directory, '--', script];
  const ssh = spawn(process.execPath, words);
  t.teardown(() => {
    ssh.kill();
    for (const stream of ssh.stdio) stream.destroy();
  });
  let text = '';
  for (const stream of [ssh.stdout, ssh.stderr]) stream.on('data', (bytes) => (text += bytes));
  const counts = () => Array.from(text.matchAll(/count (\d+) (\d+)\./g), ([, ...both]) => both.map(Number));
  const advances = () => {
    const wanted = counts().length + 2;
    return until('the guest counts on', async () => {
      if (ssh.exitCode !== null) throw new Error(`The connection ended: ${text}`);
      await sleep(250);
      return counts().length >= wanted;
    });
  };
  return { counts, advances, text: () => text };
};

let passed = 0;
test.afterEach(() => {
  passed += 1;
});
test.after.always(() => {
  if (passed < 2)
    for (const { dataDir } of hosts) console.log(readFileSync(join(dataDir, 'agent.log'), 'utf8'));
});

test.serial('an agent boots a guest under KVM', async (t) => {
  const flavor = 'flavor create movable --vcpus 1 --ram 192 --disk 1 --spec shoal:root_disk=replicated';
  await cloud.shoalOk(...flavor.split(' '));
  const options = '--name dory --flavor movable --output json'.split(' ');
  server = JSON.parse(await cloud.shoalOk('launch', await guestImage(), ...options));
  const [{ name, usesKvm }] = await machines();
  t.true(usesKvm);
  console.log('The server is active.');
  const log = join(hosts.find((host) => host.name === name).dataDir, 'machines', server.id, 'console.log');
  await until('the guest is ready', () =>
    sleep(500, /guest: ready \S+ dory/.test(readFileSync(log, 'latin1'))),
  );
});

test.serial(
  'a guest keeps its memory, its disk and an SSH connection through a live migration',
  async (t) => {
    const counter = openCounter(t);
    await counter.advances();
    t.regex(counter.text(), /Hypervisor detected: KVM/);
    const [source] = await machines();
    const target = hosts.find(({ name }) => name !== source.name);

    await cloud.shoalOk('server', 'migrate', 'dory', '--host', target.name, '--wait');
    await until('the source has ended', async () => (await sleep(250, await machines())).length === 1);
    t.deepEqual(await machines(), [{ name: target.name, usesKvm: true }]);
    await counter.advances();
    const counts = counter.counts();
    t.deepEqual(
      counts,
      counts.map((_, index) => [index + 1, index + 1]),
    );
  },
);
