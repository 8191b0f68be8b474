/**
 * `shoal cluster stop` and `shoal rebalance` with real agents and guests. The agents are no systemd service, so they end
 * in place of a power-off (`agent/compose/host-power.ts`).
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { totalmem } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { findMachineProcess } from '../../../agent/hypervisor/machine-process.ts';
import { MiB, minuteMs } from '../../../proto/units.ts';
import { must, run, shoalBin } from '../../e2e/cloud.ts';
import { skipIf } from '../../skip.ts';
import { until } from '../../until.ts';
import { obstacle, openCluster, textOf } from '../move/guest-cluster.ts';

// Each host would count other tests' work as its own load, and no server is moved to a busy host.
const idleCpus = `import os from "node:os"; import { syncBuiltinESMExports } from "node:module";
  const cpus = os.cpus(); os.cpus = () => cpus; syncBuiltinESMExports();`;
process.env.NODE_OPTIONS = `${process.env.NODE_OPTIONS ?? ''} --import=data:text/javascript,${encodeURIComponent(idleCpus)}`;

/** A boot sector, which needs no CPU time: it prints `@`, polls ACPI's power button, and then powers off. */
const guestDisk = () => {
  const disk = Buffer.alloc(MiB);
  disk.write('fbba0206b80001efbaf803b040eeba0006f4edf6c40174f9ba0406b80020eff4ebfd', 'hex');
  disk.write('55aa', 510, 'hex');
  return disk;
};

skipIf(test, obstacle)('a stopped cluster starts in order, without a failover, and rebalances', async (t) => {
  t.timeout(15 * minuteMs);
  await using cleanUp = new AsyncDisposableStack();
  let isStopping = false;
  const { hosts, call } = await openCluster(cleanUp, () => isStopping);
  const [first, second, third] = hosts;
  const shoal = async (host, ...words) => {
    const result = await run(process.execPath, [
      shoalBin,
      ...words,
      '--data',
      host.dataDir,
      '--output',
      'json',
    ]);
    must(words.join(' '), result);
    return JSON.parse(result.out);
  };
  const image = await call('POST', '/image/v2/images', {
    name: 'guest',
    disk_format: 'raw',
    container_format: 'bare',
  });
  await call('PUT', `/image/v2/images/${image.id}/file`, undefined, guestDisk());
  const create = async (name, host, priority) => {
    const server = {
      ...{ name, imageRef: image.id, flavorRef: '42', config_drive: true },
      ...{ availability_zone: `:${host.name}`, metadata: { 'shoal:priority': priority } },
    };
    const { id } = (await call('POST', '/compute/v2.1/servers', { server })).server;
    const folder = join(host.dataDir, 'machines', id);
    await until(`${name} is ready`, () =>
      sleep(300).then(() => /@/.test(textOf(join(folder, 'console.log')))),
    );
    return { id, runs: () => findMachineProcess(folder, id) };
  };
  const [db, web, app] = await Promise.all([
    create('db', third, '90'),
    create('web', first, '10'),
    create('app', first, '10'),
  ]);
  const timeWhen = (what, holds) => until(what, () => sleep(100).then(holds)).then(() => performance.now());

  isStopping = true;
  const offTimes = Promise.all(
    [db, web, app].map(({ runs }) => timeWhen('off', async () => !(await runs()))),
  );
  const outcome = await shoal(second, 'cluster', 'stop');
  t.deepEqual(
    [outcome.isStored, outcome.hosts.map(({ state }) => state)],
    [true, ['stopping', 'stopping', 'stopping']],
  );
  const [dbOffMs, ...clientsOffMs] = await offTimes;
  t.true(dbOffMs > Math.max(...clientsOffMs));
  await until('the agents have ended', () => sleep(100).then(() => hosts.every(({ isUp }) => !isUp)));
  await Promise.all(hosts.map((host) => host.cutPower()));

  // Two guests then take over half of a host's memory.
  for (const { dataDir } of hosts) {
    const file = join(dataDir, 'config.json');
    const reservedMemoryMiB = Math.floor(totalmem() / MiB) - 1_200;
    writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, 'utf8')), reservedMemoryMiB }));
  }
  const onTimes = Promise.all([db, web, app].map(({ runs }) => timeWhen('on', runs)));
  first.launch();
  await second.start();
  await until('the third host is awaited', async () => {
    await sleep(500);
    const { health } = await call('GET', '/cluster/v1/health');
    return health.details.some(({ code }) => code === 'CLUSTER_STARTING');
  });
  await third.start();
  const [dbOnMs, ...clientsOnMs] = await onTimes;
  t.true(Math.min(...clientsOnMs) > dbOnMs + 10_000);
  const actions = (await call('GET', '/cluster/v1/events?limit=500')).events.map(({ action }) => action);
  t.deepEqual(
    actions.filter((action) => /failover|shutdown|cluster\./.test(action)),
    ['cluster.stop'],
  );

  // It is refused until the stop is over.
  const moves = await until('a rebalance', async () => {
    await sleep(2_000);
    const { moves, notes } = await shoal(first, 'rebalance', '--wait').catch((error) => {
      if (!/back from their stop/.test(error.message)) throw error;
      return { moves: [], notes: [error.message] };
    });
    t.log(`${moves.length} moves`, ...notes);
    return moves.length > 0 && moves;
  });
  t.like(moves, [{ state: 'done', fromName: first.name, toName: second.name }]);
  t.regex(moves[0].reason, /^Servers take \d+% of the memory of host-1/);
  t.deepEqual((await shoal(second, 'rebalance', '--wait')).moves, []);
});
