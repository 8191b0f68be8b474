/** The soak's work without its waits, until what one agent holds no longer grows. That agent is never restarted. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { MiB, minuteMs } from '../../proto/units.ts';
import { namespacesMissing } from '../chaos/network.ts';
import { openRig } from '../chaos/rig.ts';
import { runRound } from '../chaos/round.ts';
import { qemuMissing } from '../e2e/cloud.ts';
import { lacking, skipIf } from '../skip.ts';
import { openProbe } from './probe.ts';
import { freeSpace, openWorkloads } from './soak.ts';

const missing =
  (await namespacesMissing()) ||
  qemuMissing() ||
  lacking('qemu-utils', 'nftables', 'dnsmasq-base', 'haproxy', 'gcc', 'libc6-dev');

/** What each gauge may gain over `flatRounds` rounds. */
const slack = {
  heap: 1,
  buffers: 2,
  native: 4,
  resident: 24,
  files: 5,
  handles: 5,
  timers: 10,
  promises: 100,
};
const flatRounds = 2;
const roundsMax = 12;
const faultsMs = 30_000;
/** Idle worker threads end after 20 s, and free pages go back to the kernel after 15 s. */
const restMs = 25_000;
/** A round takes over two minutes on idle cores, and eight beside other files. */
const roundMsMax = 20 * minuteMs;

skipIf(test.serial, missing)('an agent that is never restarted stops growing', async (t) => {
  t.timeout(roundMsMax);
  await using cleanup = new AsyncDisposableStack();
  const directory = mkdtempSync(join(tmpdir(), 'shoal-leaks-'));
  cleanup.defer(() => rmSync(directory, { recursive: true, force: true }));
  const probe = openProbe(directory);
  const rig = await openRig(cleanup, directory, { hosts: 3, seed: 5, hasProvider: true });
  const workloads = await openWorkloads(rig, faultsMs, 0);
  const [spared] = rig.town.hosts;
  const faults = ['kill', 'pause', 'cut off', 'cut one way'];
  const held: Record<string, number>[] = [];
  const growing = (): string[] =>
    Object.keys(slack).filter(
      (name) => !(held.at(-1)?.[name] - held.at(-1 - flatRounds)?.[name] <= slack[name]),
    );

  while (growing().length > 0 && held.length < roundsMax) {
    t.timeout(roundMsMax);
    const round = await runRound(rig, workloads, {
      seconds: faultsMs / 1_000,
      least: { put: 300 },
      work: { workers: 6, pauseMs: 0, bytesMax: 150 * MiB, policy: 'ec-2-1', prefix: `n${held.length}-` },
      nemesis: {
        plan: 'mixed',
        faults,
        faultsMax: faults.length,
        spared,
        holdMs: [200, 2_000],
        restMs: [4_000, 8_000],
      },
    });
    await round.clear();
    await freeSpace(rig);
    await sleep(restMs);
    held.push(await probe(spared.pid));
    const operations = round.operations.values().reduce((sum, count) => sum + count);
    t.log(
      `${operations} operations: ${Object.entries(held.at(-1))
        .map(([name, value]) => `${name} ${value.toFixed(1)}`)
        .join(', ')}`,
    );
  }
  t.deepEqual(rig.violations, []);
  t.deepEqual(growing(), []);
});
