/** Connects upgrades and reboots of all hosts to the machine, and to the operator API. */
import type { MaintenanceParts } from '../cluster/host-maintenance.ts';
import { knownQuorums } from '../cluster/loss/quorums.ts';
import { watchOldVersions } from '../cluster/old-versions.ts';
import { openRollouts, type Rollouts } from '../cluster/rollout/open-rollouts.ts';
import { guardInstallation } from '../cluster/unlock/guards.ts';
import type { Unlock } from '../cluster/unlock/open-unlock.ts';
import { frame } from '../http/frame.ts';
import type { ApiServer } from '../http/port.ts';
import type { Core } from './core.ts';
import { releaseFormat } from './formats.ts';
import type { Services } from './services.ts';

export const openHostRollouts = (
  core: Core,
  { http, compute }: Services,
  socket: ApiServer,
  askHealth: MaintenanceParts['askHealth'],
  unlock: Unlock,
): Rollouts => {
  const { runtime, directory, members, journal, chunks } = core;
  const { files, programs } = core.machine;
  const rollouts = openRollouts({
    ...core,
    rpc: core.peer.rpc,
    timers: runtime.timers,
    layout: core.ring,
    maintenance: compute.upkeep,
    quorums: () => knownQuorums(core.ring, core.peer.roster, chunks.codesInUse()),
    askHealth,
    content: chunks.content,
    files,
    release: programs.release,
    installation: guardInstallation(programs.openInstallation(directory, core.stopping), unlock),
    releaseFormat: () => releaseFormat(members),
    http: frame(http, journal),
    socket: frame(socket, journal),
  });
  core.closing('rollouts', rollouts.stop);
  core.addHealthCheck(rollouts.findings);

  const oldVersions = watchOldVersions({
    ...core,
    findUpdates: () => programs.findUnusedUpdates(directory),
    ownServers: () => compute.serversOn(members.self),
  });
  core.closing('old versions', oldVersions.stop);
  core.addHealthCheck(oldVersions.findings);
  return rollouts;
};
