/** Serves the operator API on the network port and on the admin socket, each with the routes that only it has. */
import type { BackupSample } from '../backup/run/open-runs.ts';
import { type AdminSocket, openAdminSocket } from '../cluster/admin-socket.ts';
import { type ReadinessParts, serveReadiness } from '../cluster/readiness.ts';
import type { Rollouts } from '../cluster/rollout/open-rollouts.ts';
import { serveClusterStop } from '../cluster/serve-load.ts';
import { guardColdStart } from '../cluster/unlock/guards.ts';
import type { Unlock } from '../cluster/unlock/open-unlock.ts';
import { type Api, frame } from '../http/frame.ts';
import { plainFrontend } from '../http/frontend.ts';
import type { Http } from '../http/port.ts';
import { serveAdminCredentials } from './admin-credentials.ts';
import type { AlertingCore } from './alerts.ts';
import { openMetrics } from './metrics.ts';
import { openOperatorApi } from './operator-api.ts';
import { openHostRollouts } from './rollouts.ts';
import type { Services } from './services.ts';
import { openHostUnlock } from './unlock.ts';

/** The socket does not listen yet. */
export const openOperatorListeners = (
  core: AlertingCore,
  services: Services,
  isReady: () => boolean,
  backups: () => BackupSample[],
): {
  readonly adminSocket: AdminSocket;
  readonly operatorApi: Api;
  readonly readiness: ReadinessParts;
  readonly rollouts: Rollouts;
  readonly unlock: Unlock;
} => {
  const { http } = services;
  const { requireWritable } = services.site;
  const socket = openAdminSocket({ ...core, ...core.machine.listeners }, core.directory, {
    ...plainFrontend,
    requireWritable,
  });
  const both: Http = {
    ...http,
    serve(route, handler) {
      http.serve(route, handler);
      socket.serve(route, handler);
    },
  };
  const unlock = openHostUnlock(core, frame(socket, core.journal));
  const askHealth = openOperatorApi(core, { ...services, http: both }, isReady, unlock);
  const rollouts = openHostRollouts(core, { ...services, http: both }, socket, askHealth, unlock);
  const isInMaintenance = (): boolean => services.compute.upkeep.current()?.hostId === core.members.self;
  const readiness = { ...core, isReady, isInMaintenance };
  serveReadiness(http, readiness);
  openMetrics(core, services, readiness, backups);
  serveAdminCredentials(core, socket, services, isReady);
  const checkColdStart = guardColdStart({ rpc: core.peer.rpc, members: core.members }, unlock);
  serveClusterStop(frame(socket, core.journal), services.compute.stopCluster, checkColdStart);
  services.volumes.serveAdminSocket(socket);
  return { adminSocket: socket, operatorApi: frame(both, core.journal), readiness, rollouts, unlock };
};
