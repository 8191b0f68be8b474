/**
 * Planted bugs for the scenario `dense`. A whole agent has no seams for them, so each changes one expression of the agent's source as that is
 * loaded. Import this file first, and the agent only afterwards.
 */
import { registerHooks } from 'node:module';
import type { Focus } from '../scenario/dense.ts';
import type { Scenario } from '../scenario.ts';

interface Bug {
  readonly file: string;
  readonly sound: string;
  readonly broken: string;
  readonly focus: Focus;
  readonly seen: RegExp;
}

const short = { hostCount: 1, operations: 120, faults: [], handsOver: false };

export const denseBugs: Record<string, Bug> = {
  'a rewind that skips the volumes': {
    file: 'agent/compute/rewind/rewind-job.ts',
    sound: 'job.disks.find(({ diskId }) => diskId === disk.id)?.source',
    broken: "job.disks.find(({ diskId }) => diskId === disk.id && disk.storage !== 'volume')?.source",
    focus: { ...short, actions: /(take|delete)ServerPoint|rewindServer|os-start/ },
    seen: /the data of volume/,
  },
  'a lock that does not hold': {
    file: 'agent/compute/record/state-table.ts',
    sound: 'server.lock && !isAdmin && !rule.ignoresLock',
    broken: 'false',
    focus: { ...short, actions: /actOnServer:(un)?lock|compute .*Metadata/ },
    seen: /Metadata.*the model forbids it/,
  },
  "a floating IP on another project's port": {
    file: 'agent/network/resources/floating-ips.ts',
    sound: '!owns(caller, port)',
    broken: 'false',
    focus: { ...short, operations: 300, actions: /(create|update|delete)Floatingip$/ },
    seen: /Floatingip.*names the port/,
  },
  'a volume that stays backing-up': {
    file: 'agent/volume/model/job-outcomes.ts',
    sound: "(await volumes.get(tx, task.volumeId))?.state === 'backing-up'",
    broken: 'false',
    focus: { ...short, actions: /volume (create|delete)Backup/ },
    seen: /status is "backing-up"/,
  },
  'a server that is not registered on its new host after a failover': {
    file: 'agent/compute/move/failover.ts',
    sound: 'register(parts, server, roomOf(server))',
    broken: 'undefined',
    focus: { ...short, hostCount: 3, operations: 40, actions: /updateServer/, faults: ['lost host'] },
    seen: /the fault "lost host"/,
  },
  "a project's restore that succeeds without one of its servers": {
    file: 'agent/backup/restore/running/attempt-plan.ts',
    sound: 'resultOf(items.map(copiedItem)).isComplete',
    broken: "items.every(({ status }) => status !== 'failed')",
    focus: {
      ...short,
      operations: 40,
      actions: /compute createServer|startBackupRuns/,
      faults: ['disks away'],
    },
    seen: /the project does not say/,
  },
  'a hand-over that waits for no accepted work': {
    file: 'agent/backup/site/hand-over.ts',
    sound: 'writers.unfinished(isLate)',
    broken: 'undefined',
    focus: { ...short, operations: 40, actions: /updateServer/, handsOver: true },
    seen: /after the hand-over: server/,
  },
};

registerHooks({
  load(url, context, next) {
    const loaded = next(url, context);
    for (const [name, { file, sound, broken }] of Object.entries(denseBugs)) {
      if (!url.endsWith(file)) continue;
      const [before, after, ...more] = String(loaded.source).split(sound);
      if (after === undefined || more.length > 0)
        throw new Error(`${file} must have "${sound}" once, for ${name}`);
      loaded.source = `${before}(globalThis.plantedBug === ${JSON.stringify(name)} ? ${broken} : ${sound})${after}`;
    }
    return loaded;
  },
});

export const withBug = (name: string, scenario: Scenario): Scenario => ({
  ...scenario,
  run(world) {
    globalThis.plantedBug = name;
    return scenario.run(world).finally(() => delete globalThis.plantedBug);
  },
});
