/** The API of drills. */

import { ShoalError } from '../../../proto/error.ts';
import { backupDrillRoutes as routes, type ShownDrill } from '../../../proto/rest/cluster/backup-drill.ts';
import { drillResult } from '../../../proto/restore-result.ts';
import { mapLimit } from '../../base/map-limit.ts';
import { isUuid } from '../../base/uuid.ts';
import type { Server } from '../../compute/port.ts';
import type { Api, Call } from '../../http/frame.ts';
import { hasRole, principalOf } from '../../http/port.ts';
import type { Target } from '../port.ts';
import { requireRole } from '../restore/api/authority.ts';
import { type DrillParts, drillable } from './parts.ts';
import { type Drill, drillId, drills, type Job, jobId, jobs, newDrill, reasonOf } from './records.ts';

const callsMax = 8;

type Named = Pick<Server, 'id' | 'name' | 'projectId'>;

const view = (
  server: Named,
  target: Target,
  drill: Drill,
  job: Job | undefined,
  isAdmin: boolean,
  showsLog = false,
): ShownDrill => {
  const { result, postponed, isRequested } = drill;
  const isRunning = job !== undefined && drillId(job) === drill.id;
  return {
    serverId: server.id,
    name: server.name,
    projectId: server.projectId,
    target: isAdmin ? target.name : null,
    state: isRunning ? 'running' : isRequested ? 'queued' : postponed ? 'postponed' : 'idle',
    postponedBecause: postponed && reasonOf(postponed, isAdmin),
    result: result && {
      status: result.status,
      reason: reasonOf(result, isAdmin),
      atMs: result.atMs,
      backup: result.backup,
      restoreMs: result.restoreMs,
      bootMs: result.bootMs,
      hasScreenshot: result.hasScreenshot,
      ...drillResult(result),
      ...(showsLog && result.consoleLog !== undefined && { consoleLog: result.consoleLog }),
    },
    bootedAtMs: drill.bootedAtMs,
  };
};

const choose = (servers: readonly Named[], wanted: string): Named => {
  const [server, other] = servers.filter(({ id, name }) => id === wanted || name === wanted);
  if (other)
    throw new ShoalError('CONFLICT', `Several servers are named ${JSON.stringify(wanted)}. Give an id`);
  if (server) return server;
  throw new ShoalError(
    'NOT_FOUND',
    `Cannot drill server ${JSON.stringify(wanted)}: it does not exist, is in a sealed project, or has shoal:drill=false`,
  );
};

export const serveDrills = (parts: DrillParts, http: Api, requested: () => void): void => {
  const { store, formats, servers, targets } = parts;
  const pairsOf = (named: readonly Named[], at: readonly Target[]) =>
    named.flatMap((server) =>
      at.map((target) => ({ server, target, fresh: newDrill({ serverId: server.id, targetId: target.id }) })),
    );

  /** Another project's server looks like one that does not exist. */
  const findOwn = async ({ caller }: Call, id: string): Promise<Server[]> => {
    const server = isUuid(id) && (await servers.find(id, caller.isAdmin ? undefined : caller.projectId));
    return server ? [server] : [];
  };

  http.serve(routes.startDrills, async ({ body, record }) => {
    formats.require('backupDrills', 'run a drill');
    const target = await targets.choose(body.target);
    const all = await drillable(parts, servers.walk());
    const chosen = body.servers ? [...new Set(body.servers.map((wanted) => choose(all, wanted)))] : all;
    const shown = await mapLimit(pairsOf(chosen, [target]), callsMax, ({ server, fresh }) =>
      store.transact(fresh.id, async (tx) => {
        const drill = { ...((await drills.get(tx, fresh.id)) ?? fresh), isRequested: true };
        await drills.set(tx, drill.id, drill);
        return view(server, target, drill, undefined, true);
      }),
    ).finally(requested);
    record('backup.drill', target.name, { servers: chosen.length }, 'accepted');
    return { body: { drills: shown } };
  });

  http.serve(routes.listDrills, async (call) => {
    requireRole(call, 'project');
    const at = formats.has('backupDrills') ? await targets.list() : [];
    if (at.length === 0) return { body: { drills: [] } };
    const [{ isAdmin, projectId }, id, reader] = [call.caller, call.query.get('server'), store.reader()];
    const own = id ? await findOwn(call, id) : isAdmin ? servers.walk() : await servers.list(projectId);
    const job = await jobs.get(reader, jobId);
    // The guest's own output, which neither readers nor staff see.
    const principal = principalOf(call);
    const showsLog = !principal.isElevated && (isAdmin || hasRole(principal, 'member'));
    const all =
      isAdmin && !id ? new Map((await drills.all(reader)).map((each) => [each.id, each])) : undefined;
    const shown = await mapLimit(
      pairsOf(await drillable(parts, own), at),
      callsMax,
      async ({ server, target, fresh }) =>
        view(
          server,
          target,
          (all ? all.get(fresh.id) : await drills.get(reader, fresh.id)) ?? fresh,
          job,
          isAdmin,
          showsLog,
        ),
    );
    return { body: { drills: shown } };
  });

  http.serve(routes.showDrillScreenshot, async (call) => {
    requireRole(call, 'member');
    const [id, name] = [call.params.server ?? '', call.query.get('target')];
    if (name && !call.caller.isAdmin) throw new ShoalError('FORBIDDEN', 'Only an admin may name a target');
    const own = formats.has('backupDrills') ? await findOwn(call, id) : [];
    const pairs = pairsOf(own, name ? [await targets.choose(name)] : await targets.list());
    const [newest] = (await Promise.all(pairs.map(({ fresh }) => drills.get(store.reader(), fresh.id))))
      .filter((drill) => drill?.result?.hasScreenshot)
      .sort((a, b) => (b?.result?.atMs ?? 0) - (a?.result?.atMs ?? 0));
    const screen = newest && (await parts.screens.get(id, newest.targetId));
    if (!screen)
      throw new ShoalError('NOT_FOUND', `There is no screenshot of a drill of server ${JSON.stringify(id)}`);
    return { body: { png: Buffer.from(screen.png).toString('base64') } };
  });
};
