/** A server's state as clients see it, and the way into ERROR. `state-table.ts` says which requests each state allows. */

import { failRequest, failTask } from './outcomes.ts';
import type { Server, TaskState, VmState } from './server.ts';

export const vmStateOf = ({ vmState, mode, host, taskState }: Server): VmState => {
  if (!mode || vmState === 'error' || vmState === 'resized') return vmState;
  if (taskState === 'shelving' || taskState === 'rescuing') return vmState;
  return mode === 'shelved' && host === null ? 'shelved_offloaded' : mode;
};

const statusByTask: Partial<Record<TaskState, string>> = {
  migrating: 'MIGRATING',
  resize_migrating: 'RESIZE',
  resize_finish: 'RESIZE',
  resize_reverting: 'REVERT_RESIZE',
  rebuild_spawning: 'REBUILD',
  rebuilding: 'REBUILD',
};

/** Nova's status for the API. */
export const statusOf = ({ vmState, taskState }: Pick<Server, 'vmState' | 'taskState'>): string => {
  if (taskState === 'rebooting' && vmState === 'active') return 'REBOOT';
  if (taskState === 'rebooting_hard' && vmState !== 'error') return 'HARD_REBOOT';
  const ofTask = taskState && statusByTask[taskState];
  if (ofTask) return ofTask;
  return {
    building: 'BUILD',
    active: 'ACTIVE',
    stopped: 'SHUTOFF',
    paused: 'PAUSED',
    resized: 'VERIFY_RESIZE',
    error: 'ERROR',
    unknown: 'UNKNOWN',
    rescued: 'RESCUE',
    suspended: 'SUSPENDED',
    shelved: 'SHELVED',
    shelved_offloaded: 'SHELVED_OFFLOADED',
    deleted: 'DELETED',
  }[vmState];
};

/** Nova's power states: 1 running, 3 paused, 4 shut down. Any other state has 0. */
const powerStates: Partial<Record<VmState, number>> = {
  active: 1,
  rescued: 1,
  paused: 3,
  stopped: 4,
  suspended: 4,
  shelved: 4,
  shelved_offloaded: 4,
};

export const powerStateOf = ({ vmState, wanted }: Pick<Server, 'vmState' | 'wanted'>): number => {
  if (vmState === 'resized') return wanted === 'stopped' ? 4 : 1;
  return powerStates[vmState] ?? 0;
};

/** The code of a fault that is its host's. The host starts the server again once it can. */
export const hostFaultCode = 503;

export const failed = (server: Server, message: string, nowMs: number, code = 500): Server => ({
  ...failRequest(failTask(server, message), 'evacuation', message),
  vmState: 'error',
  taskState: server.wanted === 'deleted' ? server.taskState : null,
  updatedAtMs: nowMs,
  fault: { code, message, createdAtMs: nowMs },
});

/** The state in which every server begins. */
export const newBuild = (nowMs: number) =>
  ({
    createdAtMs: nowMs,
    updatedAtMs: nowMs,
    launchedAtMs: null,
    host: null,
    epoch: 0,
    wanted: 'running',
    vmState: 'building',
    taskState: 'scheduling',
    fault: null,
  }) satisfies Partial<Server>;
