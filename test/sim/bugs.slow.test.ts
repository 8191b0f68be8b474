/**
 * Are the checkers any good? Each planted bug must be caught within 200 seeds, and the agent itself must pass the seed
 * that caught it. Which checker catches which: docs/design/simulator.md.
 */

import test from 'ava';
import { unvalidatedAddresses } from './bugs/addresses.ts';
import { checkThenCount, readThenPlace } from './bugs/admission.ts';
import { clearingBugs } from './bugs/clearing.ts';
import { clusterBugs } from './bugs/cluster.ts';
import { containerBugs } from './bugs/containers.ts';
import { diskBugs } from './bugs/disks.ts';
import { failoverBugs } from './bugs/failover.ts';
import { flowBugs } from './bugs/flow.ts';
import { growthBugs } from './bugs/growth.ts';
import { membershipBugs } from './bugs/membership.ts';
import { outageBugs } from './bugs/outage.ts';
import { pointBugs } from './bugs/points.ts';
import { registerBugs } from './bugs/register.ts';
import { ringBugs } from './bugs/ring.ts';
import { addressesScenario } from './scenario/addresses.ts';
import { admissionScenario } from './scenario/admission.ts';
import { clusterScenario } from './scenario/cluster.ts';
import { containersScenario } from './scenario/containers.ts';
import { disksScenario } from './scenario/disks.ts';
import { failoverScenario } from './scenario/failover.ts';
import { flowScenario } from './scenario/flow.ts';
import { growthScenario } from './scenario/growth.ts';
import { lossScenario } from './scenario/loss.ts';
import { membershipScenario } from './scenario/membership.ts';
import { namesScenario } from './scenario/names.ts';
import { outageScenario } from './scenario/outage.ts';
import { pointsScenario } from './scenario/points.ts';
import { registerScenario } from './scenario/register.ts';
import { ringScenario } from './scenario/ring.ts';
import { splitScenario } from './scenario/split.ts';
import { watchScenario } from './scenario/watch.ts';
import { type Report, runSeed, type Scenario } from './scenario.ts';

const seedsMax = 200;
/** A seed of a whole cluster takes up to 10 s on a busy machine, and a search may try them all. */
const searchMs = seedsMax * 10_000;

interface Planted {
  readonly broken: Scenario;
  readonly sound: Scenario;
  /** Where it was met last time. A change of the simulator may move it: then it is searched for, and found again here. */
  readonly seed: number;
  /** What the violation must say: by what was served, where a host's own word would give it away as well. */
  readonly seen?: RegExp | undefined;
}

const inRegister = (bug: keyof typeof registerBugs, seed: number): Planted => ({
  broken: registerScenario(registerBugs[bug]),
  sound: registerScenario(),
  seed,
});
const inMembership = (bug: keyof typeof membershipBugs, seed: number): Planted => ({
  broken: membershipScenario(membershipBugs[bug]),
  sound: membershipScenario(),
  seed,
});
const inRing = (bug: keyof typeof ringBugs, seed: number): Planted => ({
  broken: ringScenario(ringBugs[bug]),
  sound: ringScenario(),
  seed,
});
/** A cluster may come to no rest for many reasons. */
const seenInCluster: Partial<Record<keyof typeof clusterBugs, RegExp>> = {
  'a row served without a look at its checksum': /damaged rows/,
  'a damaged row taken for none': /damaged rows/,
};
const inCluster = (bug: keyof typeof clusterBugs, seed: number): Planted => ({
  broken: clusterScenario(clusterBugs[bug]),
  sound: clusterScenario(),
  seed,
  seen: seenInCluster[bug],
});
const inNames = (bug: keyof typeof clearingBugs, seed: number): Planted => ({
  broken: namesScenario(clearingBugs[bug]),
  sound: namesScenario(),
  seed,
});
const inFlow = (bug: keyof typeof flowBugs, seed: number): Planted => ({
  broken: flowScenario(flowBugs[bug]),
  sound: flowScenario(),
  seed,
});
const inDisks = (bug: keyof typeof diskBugs, seed: number): Planted => ({
  broken: disksScenario(diskBugs[bug]),
  sound: disksScenario(),
  seed,
  seen: /a flushed write is lost|two histories|stale epoch|reading clone.*no replica is intact/,
});
const inPoints = (bug: keyof typeof pointBugs, [seed, seen]: readonly [number, RegExp]): Planted => ({
  broken: pointsScenario(pointBugs[bug]),
  sound: pointsScenario(),
  seed,
  seen,
});
const inSplit = (bug: keyof typeof clusterBugs, seed: number): Planted => ({
  broken: splitScenario(clusterBugs[bug]),
  sound: splitScenario(),
  seed,
  seen: /not linearizable/,
});
const inWatch = (bug: keyof typeof clusterBugs, seed: number): Planted => ({
  broken: watchScenario(clusterBugs[bug]),
  sound: watchScenario(),
  seed,
  seen: /did not see/,
});
const inLoss = (bug: keyof typeof clusterBugs, seed: number): Planted => ({
  broken: lossScenario(clusterBugs[bug]),
  sound: lossScenario(),
  seed,
  seen: /not linearizable/,
});

const register: Readonly<Record<keyof typeof registerBugs, number>> = {
  'an acceptor that forgets its promise in a crash': 20,
  'a read quorum of one': 2,
  'an acknowledgement before fsync': 5,
  'a read of what is not on disk yet': 119,
  'a proposer that does not adopt the value it found': 1,
  'an acceptor that takes values below its promise': 1,
  'a retry that makes a change twice': 13,
  'a host that repeats its ballots after a crash': 157,
};
const membership: Readonly<Record<keyof typeof membershipBugs, number>> = {
  'a host that never tries those again that it lost': 2,
  'a suspect that gets no time to refute': 106,
  'a timer that goes off after its suspicion was refuted': 5,
};
const ring: Readonly<Record<keyof typeof ringBugs, number>> = {
  'a host that says it holds its share of a layout before it does': 1,
  'owners that serve hosts on an older layout': 42,
  'writes and reads that skip the joint quorum': 2,
};
const flow: Readonly<Record<keyof typeof flowBugs, number>> = {
  'a saga acknowledged before fsync': 1,
  'sagas that a new life does not take up': 1,
  'a saga that starts twice': 1,
};
const disks: Readonly<Record<keyof typeof diskBugs, number>> = {
  'a takeover that skips the seal': 10,
  'a flush that waits for one copy only': 6,
  'other copies of a log that are never synced': 6,
  'a replay that goes on after a segment that is not closed': 3,
  'a sweep that ignores pins': 4,
  'a writer with a stale epoch that is accepted': 4,
  'a log that is trimmed before its packs are committed': 9,
};
const points: Readonly<Record<keyof typeof pointBugs, readonly [number, RegExp]>> = {
  'a cut that is accepted after its hold has ended': [7, /is not one instant/],
  'a sweep that ignores older restore points': [3, /reading point.*no replica is intact/],
  'a sweep that ignores the point of a running backup': [4, /copying backup.*no replica is intact/],
};
const names: Readonly<Record<keyof typeof clearingBugs, number>> = {
  'registers cleared where an owner still lacks a value': 6,
  'registers cleared before all owners have promised': 1,
  'a change taken below what was promised for all registers': 63,
  'a change that cannot tell that its register was cleared': 10,
  'a copy taken below what was cleared': 10,
};
const loss = {
  'a host that answers from a lost disk': 10,
  'a host that takes its lost disk for a new one': 10,
} satisfies Partial<Record<keyof typeof clusterBugs, number>>;
const split = {
  'a caller that passes the fence of a range': 1,
  'a range whose heirs take over before they have its rows': 3,
  'a range that is collected while it is split': 25,
} satisfies Partial<Record<keyof typeof clusterBugs, number>>;
const watch = {
  'a put that those who watch may miss': 1,
} satisfies Partial<Record<keyof typeof clusterBugs, number>>;
const cluster: Readonly<
  Record<
    Exclude<keyof typeof clusterBugs, keyof typeof loss | keyof typeof split | keyof typeof watch>,
    number
  >
> = {
  'writes to the newest layout alone while an older one lives': 2,
  'tables that report a copy that they do not make': 9,
  'a write that asks nobody for the newest stamp': 1,
  'a read that writes nothing back': 26,
  'a read that repairs with a stamp of its own': 6,
  'a batch that some owners apply by half': 10,
  'rows acknowledged before fsync': 117,
  'a deleted row that leaves no tombstone': 1,
  'a tombstone dropped before all owners have it': 8,
  'a tombstone dropped though the row was written since': 1,
  'a chunk sent before its reference stands': 2,
  'an upload of a killed agent that is taken for an object': 6,
  'a reference given back while its upload is under way': 4,
  'references of a host that never comes back that nobody looks for': 30,
  'a chunk deleted by a decision of before it was put again': 22,
  'an owner that is never told what it missed': 3,
  'a row served without a look at its checksum': 24,
  'a damaged row taken for none': 24,
  'a chunk served without a look at its content': 2,
};

const entries = <Name extends string>(seeds: Readonly<Record<Name, number>>): readonly [Name, number][] =>
  Object.entries(seeds) as [Name, number][];

const planted: Readonly<Record<string, Planted>> = {
  'a quota checked before the server is counted': {
    broken: admissionScenario(checkThenCount),
    sound: admissionScenario(),
    seed: 2,
    seen: /exceed the quota/,
  },
  'a host chosen from a read of the server group': {
    broken: admissionScenario(readThenPlace),
    sound: admissionScenario(),
    seed: 2,
    seen: /affinity group/,
  },
  'an IP address claimed without validating the read': {
    broken: addressesScenario(unvalidatedAddresses),
    sound: addressesScenario(),
    seed: 4,
    seen: /duplicate IP/,
  },
  ...Object.fromEntries(
    Object.entries(failoverBugs).map(([bug, { plant, seed }]) => [
      bug,
      {
        broken: failoverScenario(plant),
        sound: failoverScenario(),
        seed,
        seen: /two running copies|outdated memory/,
      },
    ]),
  ),
  ...Object.fromEntries(
    Object.entries(containerBugs).map(([bug, { openDirectory, ...where }]) => [
      bug,
      { broken: containersScenario(openDirectory), sound: containersScenario(), ...where },
    ]),
  ),
  ...Object.fromEntries(
    Object.entries(growthBugs).map(([bug, { parts, ...where }]) => [
      bug,
      { broken: growthScenario(parts), sound: growthScenario(), ...where },
    ]),
  ),
  ...Object.fromEntries(
    Object.entries(outageBugs).map(([bug, { seed, seen, ...parts }]) => [
      bug,
      { broken: outageScenario(parts), sound: outageScenario(), seed, seen },
    ]),
  ),
  ...Object.fromEntries(entries(register).map(([bug, seed]) => [bug, inRegister(bug, seed)])),
  ...Object.fromEntries(entries(membership).map(([bug, seed]) => [bug, inMembership(bug, seed)])),
  ...Object.fromEntries(entries(ring).map(([bug, seed]) => [bug, inRing(bug, seed)])),
  ...Object.fromEntries(entries(names).map(([bug, seed]) => [bug, inNames(bug, seed)])),
  ...Object.fromEntries(entries(cluster).map(([bug, seed]) => [bug, inCluster(bug, seed)])),
  ...Object.fromEntries(entries(flow).map(([bug, seed]) => [bug, inFlow(bug, seed)])),
  ...Object.fromEntries(entries(points).map(([bug, found]) => [bug, inPoints(bug, found)])),
  ...Object.fromEntries(entries(disks).map(([bug, seed]) => [bug, inDisks(bug, seed)])),
  ...Object.fromEntries(entries(split).map(([bug, seed]) => [bug, inSplit(bug, seed)])),
  ...Object.fromEntries(entries(watch).map(([bug, seed]) => [bug, inWatch(bug, seed)])),
  ...Object.fromEntries(entries(loss).map(([bug, seed]) => [bug, inLoss(bug, seed)])),
};

const firstViolation = async (
  scenario: Scenario,
  likely: number,
  seen: RegExp,
): Promise<number | undefined> => {
  const all = Array.from({ length: seedsMax }, (_, index) => index + 1);
  for (const seed of new Set([likely, ...all])) {
    const { violation = '' } = await runSeed(scenario, seed);
    // No checker's merit: the planted code does not fit the agent any more.
    if (/^TypeError: .* is not a function/.test(violation)) throw new Error(violation);
    if (seen.test(violation)) return seed;
  }
  return undefined;
};

/** By scenario and seed: many bugs are caught by the same, and a run is the same each time. */
const soundRuns = new Map<string, Report>();
const soundRun = async (sound: Scenario, seed: number): Promise<Report> => {
  const key = `${sound.name} ${seed}`;
  const report = soundRuns.get(key) ?? (await runSeed(sound, seed));
  soundRuns.set(key, report);
  return report;
};

for (const [bug, { broken, sound, seed: likely, seen = /./ }] of Object.entries(planted))
  test.serial(`simulator: ${bug} is caught, and the agent itself passes the same seed`, async (t) => {
    t.timeout(searchMs);
    const seed = await firstViolation(broken, likely, seen);
    if (seed === undefined) return t.fail(`no violation in ${seedsMax} seeds`);
    if (seed !== likely) t.log(`it moved from seed ${likely} to ${seed}: write that here, a search is slow`);
    t.is((await soundRun(sound, seed)).violation, undefined);
  });
