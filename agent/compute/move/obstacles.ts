/** What keeps a drain or a maintenance from moving a server. Pure. */

import { isRemote } from '../../hypervisor/kinds.ts';
import { hasLocalDisks } from '../record/disks.ts';
import { describeDevices } from '../record/passed-devices.ts';
import type { Server } from '../record/server.ts';
import { refusalOf } from '../record/state-table.ts';

/** Whether a reboot of its host would interrupt its guest. */
export const runsOnHost = ({ wanted, mode, driver }: Server): boolean =>
  wanted !== 'stopped' && mode !== 'suspended' && mode !== 'shelved' && !isRemote(driver);

/** Its guest runs until its host has carried out the request, as after a stop or a deletion. */
export const isShuttingDown = ({ wanted, vmState, taskState, driver }: Server): boolean =>
  (wanted === 'stopped' || wanted === 'deleted') &&
  taskState !== null &&
  vmState !== 'stopped' &&
  !isRemote(driver);

/** A stop that has failed may have left its guest running. Only its host can tell. */
export const mayRunInError = (server: Server): boolean =>
  server.vmState === 'error' && !runsOnHost(server) && !isShuttingDown(server) && !isRemote(server.driver);

/** A reason that lasts until somebody acts. */
export const obstacleOf = (server: Server): string | undefined => {
  if (server.wanted === 'deleted' || server.taskState !== null) return undefined;
  if (isRemote(server.driver)) return 'it is on a remote hypervisor';
  if (server.vmState === 'resized') return 'it waits for a resize or migration to be confirmed or reverted';
  if (server.vmState === 'error') return 'it is in error';
  if (server.mode === 'suspended' || server.mode === 'shelved') return `it is ${server.mode}`;
  // Also if it is stopped: another server could get the device, with the data on it.
  const devices = describeDevices(server.flavor);
  if (devices) return `it has ${devices} of its host`;
  return hasLocalDisks(server) ? 'it has local disks' : undefined;
};

/** A reason that should end by itself. */
export const taskOf = (server: Server): string | undefined => {
  const action = server.vmState === 'stopped' ? 'migrate' : 'vacate';
  if (!refusalOf(server, action, { isAdmin: true, host: 'up' })) return undefined;
  if (server.vmState === 'building') return 'building';
  return server.taskState ?? server.job?.kind ?? 'changing its devices';
};
