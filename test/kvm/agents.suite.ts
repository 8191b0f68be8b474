/** Two whole agents boot a guest on a tenant network, and migrate it live while it counts in memory and on its disk. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { findMachineProcess } from '../../agent/hypervisor/machine-process.ts';
import { startCloud } from '../e2e/cloud.ts';
import { guestImage } from '../guest/guest.ts';
import { until } from '../until.ts';

/** User data runs at the first boot only, so a guest that has booted again is silent. Each process is slow to start here. */
const counter = `#!/bin/sh
n=0
while :; do
  n=$((n + 1)); echo $n >>/log; sync
  lines=0; while read line; do lines=$((lines + 1)); done </log
  echo "count $n $lines." >/dev/console; sleep 2
done
`;

const cloud = await startCloud(2);
const hosts = await cloud.hosts();
console.log('The cluster is up.');
let server: { id: string };

const folderOn = (host) => join(host.dataDir, 'machines', server.id);

/** The hosts on which the server has a QEMU process, and whether that process holds a virtual CPU of KVM. */
const machines = async () => {
  const found = [];
  for (const host of hosts) {
    const machine = await findMachineProcess(folderOn(host), server.id);
    if (machine)
      found.push({ host, usesKvm: readFileSync(`/proc/${machine.pid}/maps`).includes('kvm-vcpu') });
  }
  return found;
};

/** Waits until the guest has counted past `after` on this host. Gives each count there, with the lines on its disk. */
const countsOn = (host, after) =>
  until(`the guest counts past ${after} on ${host.name}`, async () => {
    await sleep(250);
    const log = join(folderOn(host), 'console.log');
    const text = existsSync(log) ? readFileSync(log, 'latin1') : '';
    const counts = Array.from(text.matchAll(/count (\d+) (\d+)\./g), ([, ...both]) => both.map(Number));
    return counts.at(-1)?.[0] > after && counts;
  });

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
  const userData = join(cloud.directory, 'counter');
  writeFileSync(userData, counter);
  const options = ['--name', 'dory', '--flavor', 'movable', '--user-data', userData, '--output', 'json'];
  server = JSON.parse(await cloud.shoalOk('launch', await guestImage(), ...options));
  const [{ host, usesKvm }] = await machines();
  t.true(usesKvm);
  console.log('The server is active.');
  t.deepEqual((await countsOn(host, 0))[0], [1, 1]);
});

test.serial('a guest keeps running, with its memory and its disk, through a live migration', async (t) => {
  const [{ host: source }] = await machines();
  const target = hosts.find((host) => host !== source);
  const [before] = (await countsOn(source, 0)).at(-1);

  await cloud.shoalOk('server', 'migrate', 'dory', '--host', target.name, '--wait');
  console.log('The server has moved.');
  await until('the source has ended', async () => (await sleep(250, await machines())).length === 1);
  t.deepEqual(await machines(), [{ host: target, usesKvm: true }]);
  const [moved] = (await countsOn(target, before)).at(-1);
  for (const [count, lines] of await countsOn(target, moved)) t.is(lines, count);
});
