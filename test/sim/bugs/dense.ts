/** Planted bugs for the scenario `dense`. Import this file first, and the agent only afterwards. */
import type { Focus } from '../scenario/dense.ts';
import { type Edit, plant } from './plant.ts';

interface Bug extends Edit {
  readonly focus: Focus;
  readonly seen: RegExp;
}

const short = { hostCount: 1, operations: 120, faults: [], handsOver: false };

export const denseBugs: Record<string, Bug> = {
  'application credentials that return with their user': {
    file: 'agent/identity/credential-removal.ts',
    sound: 'await directory.applications.list(userId)',
    broken: '[]',
    focus: { ...short, actions: /(create|update)User$|createProjectUserGrant|createApplicationCredential/ },
    seen: /the roles that application \w+ must not give/,
  },
  'a rewind that skips the volumes': {
    file: 'agent/compute/rewind/rewind-job.ts',
    sound: 'job.disks.find(({ diskId }) => diskId === disk.id)?.source',
    broken: "job.disks.find(({ diskId }) => diskId === disk.id && disk.storage !== 'volume')?.source",
    focus: { ...short, actions: /(take|delete)ServerPoint|rewindServer|os-start/ },
    seen: /the data of volume/,
  },
  'a root disk that grows only in the flavor': {
    file: 'agent/compute/action/grow-job.ts',
    sound: 'withGrownRoot(now, flavor)',
    broken: '({ ...now, flavor })',
    focus: {
      ...short,
      actions: /growRootDisk|actOnServer:rebuild|os-start|(take|delete)ServerPoint|rewindServer/,
    },
    seen: /the machine of server .*sizes is/,
  },
  'a resized server that shows the storage of its flavor': {
    file: 'agent/compute/api/server-view.ts',
    sound: 'shownSpecsOf(server)',
    broken: 'flavor.extraSpecs',
    focus: { ...short, actions: /createServer$|deleteServer$|actOnServer:(resize|confirmResize)/ },
    seen: /the storage that server/,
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
      actions: /compute updateServer$/,
      faults: ['disks away'],
    },
    seen: /the project does not say/,
  },
  'a drain that removes a disk with its chunks': {
    file: 'agent/cluster/disks/host-disks.ts',
    sound: 'await disks.moveOff(path, signal)',
    broken: 'await disks.forget(path)',
    focus: { ...short, operations: 60, actions: /HostDisk/ },
    seen: /no replica is intact/,
  },
  'limits that outlive their service': {
    file: 'agent/identity/unified-limits.ts',
    sound: '(await limits.list()).filter(isIts)',
    broken: '[]',
    focus: { ...short, actions: /identity (create|delete)Service|identity create.*Limits/ },
    seen: /deleteService: limit .* should not exist/,
  },
  'a hand-over that waits for no accepted work': {
    file: 'agent/backup/site/hand-over.ts',
    sound: 'writers.unfinished(isLate)',
    broken: 'undefined',
    focus: { ...short, operations: 40, actions: /updateServer/, handsOver: true },
    seen: /after the hand-over: server/,
  },
};

for (const [name, bug] of Object.entries(denseBugs)) plant(name, [bug]);
