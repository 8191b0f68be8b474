/**
 * A server's states and the requests that move it, as pure changes of its record. A request sets what is wanted and
 * the task; the keeper of the server's host does it and clears the task. While a task is set, others must wait.
 *
 *   building ──> active <──────> stopped        any ──> deleted (the record goes)
 *       │         │  ^              ^           any ──> error
 *       v         v  │              │           error ── reboot HARD ──> active
 *     error     paused ─────────────┘ (host restarted)
 */

import { ShoalError } from '../../../proto/error.ts';
import { isAdmin, type Principal } from '../../http/port.ts';
import type { Server, TaskState, VmState } from '../records.ts';

interface Request {
  /** Nova's name in `Cannot 'start' instance …`. */
  readonly name: string;
  readonly from: readonly VmState[];
  /** Tasks that it may interrupt. */
  readonly over?: readonly TaskState[];
  readonly task: TaskState;
  readonly wanted: Server['wanted'];
}

export const requests = {
  start: { name: 'start', from: ['stopped'], task: 'powering-on', wanted: 'running' },
  stop: { name: 'stop', from: ['active', 'error'], task: 'powering-off', wanted: 'stopped' },
  rebootSoft: { name: 'reboot', from: ['active'], task: 'rebooting', wanted: 'running' },
  rebootHard: {
    name: 'reboot',
    from: ['active', 'stopped', 'paused', 'suspended', 'error'],
    over: ['rebooting', 'rebooting_hard', 'powering-off', 'powering-on', 'pausing', 'unpausing'],
    task: 'rebooting_hard',
    wanted: 'running',
  },
  pause: { name: 'pause', from: ['active'], task: 'pausing', wanted: 'paused' },
  unpause: { name: 'unpause', from: ['paused'], task: 'unpausing', wanted: 'running' },
} as const satisfies Record<string, Request>;

export type RequestName = keyof typeof requests;

export const vmStateOf = ({ vmState, mode, host, taskState }: Server): VmState => {
  if (!mode || vmState === 'error' || taskState === 'shelving' || taskState === 'rescuing') return vmState;
  return mode === 'shelved' && host === null ? 'shelved_offloaded' : mode;
};

/** Throws CONFLICT in Nova's words unless the server is in one of the states, with no task but those in `over`. */
export const requireState = (
  server: Server,
  action: string,
  from: readonly VmState[],
  over: readonly TaskState[] = [],
): void => {
  const refuse = (attribute: string, state: string): ShoalError =>
    new ShoalError(
      'CONFLICT',
      `Cannot '${action}' instance ${server.id} while it is in ${attribute} ${state}`,
    );
  if (server.wanted === 'deleted') throw refuse('task_state', 'deleting');
  if (!from.includes(vmStateOf(server))) throw refuse('vm_state', vmStateOf(server));
  if (server.taskState !== null && !over.includes(server.taskState))
    throw refuse('task_state', server.taskState);
  if (server.move) throw refuse('task_state', 'migrating');
  if (server.job) throw refuse('task_state', server.job.kind);
};

export const requireUnlocked = (principal: Principal, server: Server): void => {
  if (server.lock && !isAdmin(principal)) throw new ShoalError('CONFLICT', `Instance ${server.id} is locked`);
};

export const applyRequest = (server: Server, name: RequestName, nowMs: number): Server => {
  const request: Request = requests[name];
  requireState(server, request.name, request.from, request.over);
  if (server.host === null) throw new ShoalError('CONFLICT', `Instance ${server.id} is not ready`);
  // A hard reboot ends a suspension. In ERROR, the rescue disk may still come first.
  const mode = server.mode === 'rescued' ? server.mode : undefined;
  return { ...server, mode, wanted: request.wanted, taskState: request.task, updatedAtMs: nowMs };
};

export const applyDelete = (server: Server, nowMs: number): Server =>
  server.wanted === 'deleted'
    ? server
    : { ...server, wanted: 'deleted', taskState: 'deleting', updatedAtMs: nowMs };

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
  resized: 1,
  rescued: 1,
  paused: 3,
  stopped: 4,
  suspended: 4,
  shelved: 4,
  shelved_offloaded: 4,
};

export const powerStateOf = ({ vmState }: Pick<Server, 'vmState'>): number => powerStates[vmState] ?? 0;

export const failed = (server: Server, message: string, nowMs: number, code = 500): Server => ({
  ...server,
  vmState: 'error',
  taskState: null,
  updatedAtMs: nowMs,
  fault: { code, message, createdAtMs: nowMs },
});
