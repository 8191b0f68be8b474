/** Hosts in the operator API: list, show, rename, drain, maintain, expire and remove. */

import { ShoalError } from '../../proto/error.ts';
import type { HostId } from '../../proto/ids.ts';
import type { Host } from '../../proto/rest/cluster/host.ts';
import { clusterRoutes } from '../../proto/rest/cluster.ts';
import type { Api } from '../http/frame.ts';
import { actorOf, principalOf } from '../http/port.ts';
import type { Formats } from '../membership/formats.ts';
import type { Member } from '../membership/port.ts';
import type { RosterChanges } from '../peer/roster/roster-changes.ts';
import { latestMs } from '../runtime/deletion.ts';
import type { Clock } from '../runtime/ports.ts';
import { findHost } from './find-host.ts';
import type { DirectoriesOf } from './host-directories.ts';
import { beginMaintenance, type MaintenanceParts, movesOf } from './host-maintenance.ts';
import type { SystemOf } from './host-system.ts';
import { asHeard, hostView, isInTouch, type UpkeepFacts } from './host-view.ts';
import type { CodeInUse } from './loss/quorums.ts';
import { explainQuorum } from './quorum-advice.ts';
import { removalHazards } from './removal-hazards.ts';
import { forceHostOut, type RemovalParts, removeHost } from './remove-host.ts';

export interface HostParts extends RemovalParts, Pick<MaintenanceParts, 'askHealth'> {
  readonly http: Api;
  readonly roster: Pick<RosterChanges, 'remove' | 'rename' | 'expire'>;
  readonly formats: Pick<Formats, 'require'>;
  readonly clock: Pick<Clock, 'wallMs'>;
  refuseIfRemoved(): Promise<void>;
  isRemoved(): Promise<boolean>;
  codesInUse(): readonly CodeInUse[];
  storageAddressOf(hostId: HostId): string | undefined;
  apiAddressOf(hostId: HostId): string | undefined;
  /** Hosts that answer only small packets. */
  heard(): readonly HostId[];
  readonly directoriesOf: DirectoriesOf;
  readonly systemOf: SystemOf;
  listProjects(): Promise<readonly { readonly id: string; readonly name: string }[]>;
}

export const upkeepFacts = ({
  layout,
  maintenance,
  codesInUse,
}: Omit<HostParts, 'askHealth' | 'refuseIfRemoved' | 'isRemoved'>): UpkeepFacts => ({
  retained: layout.retained(),
  maintenance: maintenance.current(),
  codes: codesInUse(),
});

/** One step of the roster, which the host itself need not be up for. All records name a host by its id. */
const renameHost = async (parts: HostParts, member: Member, name: string): Promise<void> => {
  const action = `rename host ${member.name} to ${JSON.stringify(name)}`;
  if (!/^[a-z\d]([a-z\d.-]{0,61}[a-z\d])?$/i.test(name))
    throw new ShoalError(
      'BAD_REQUEST',
      `Cannot ${action}: use at most 63 letters, digits, dots and dashes, with a letter or digit at each end`,
    );
  parts.formats.require('renamedHosts', 'rename a host');
  const others = parts.members.list().filter(({ hostId }) => hostId !== member.hostId);
  if (others.some((other) => other.name === name || other.hostId === name))
    throw new ShoalError('CONFLICT', `Cannot ${action}: another host has that name`);
  await parts.roster.rename(member.hostId, name).catch(explainQuorum(action));
};

export const serveHosts = (parts: HostParts): void => {
  const { http, members, layout, roster, clock } = parts;
  const views = async (some: readonly Member[]): Promise<Host[]> => {
    const isRemoved = !some.every(isInTouch) && (await parts.isRemoved());
    const facts = { members, layout: layout.describe(), ...upkeepFacts(parts) };
    const heard = parts.heard();
    return some.map((member) => {
      const storageAddress = parts.storageAddressOf(member.hostId);
      const apiAddress = parts.apiAddressOf(member.hostId);
      return {
        ...hostView(asHeard(member, heard), facts, members.self),
        ...(isRemoved && !isInTouch(member) && { state: 'unknown' }),
        ...(storageAddress && { storageAddress }),
        ...(apiAddress && { apiAddress }),
      };
    });
  };

  http.serve(clusterRoutes.listHosts, async () => ({
    body: {
      hosts: (await views(members.list())).toSorted((a, b) =>
        a.name.localeCompare(b.name, 'en', { numeric: true }),
      ),
    },
  }));
  http.serve(clusterRoutes.showHost, async ({ params }) => {
    const [host] = (await views([findHost(members, params.host)])) as [Host];
    const hostId = host.hostId as HostId;
    const [directories, system, hazards] = await Promise.all([
      parts.directoriesOf(hostId),
      parts.systemOf(hostId),
      removalHazards(parts, hostId),
    ]);
    const removalCosts = [...hazards, ...(host.removalCosts ?? [])];
    return {
      body: {
        host: { ...host, removalCosts, ...(directories && { directories }), ...(system && { system }) },
      },
    };
  });
  http.serve(clusterRoutes.listHostServers, async ({ params }) => {
    const [servers, projects] = await Promise.all([
      parts.serversOn(findHost(members, params.host).hostId),
      parts.listProjects().catch(() => []),
    ]);
    const names = new Map(projects.map(({ id, name }) => [id, { projectName: name }]));
    return {
      body: { servers: servers.map((server) => ({ ...server, ...names.get(server.projectId ?? '') })) },
    };
  });

  http.serve(clusterRoutes.showHostMoves, async ({ params }) => ({
    body: { moves: await movesOf(parts, findHost(members, params.host).hostId) },
  }));

  http.serve(clusterRoutes.removeHost, async (request) => {
    const { host = '' } = request.params;
    const forced = request.query.get('force') === 'true';
    const abandons = request.query.get('abandonServers') === 'true';
    await parts.refuseIfRemoved();
    const { hostId, mayLose, ...named } = forced
      ? await forceHostOut(parts, host)
      : await removeHost(parts, host, abandons, actorOf(principalOf(request)).userName);
    request.record('host.remove', hostId, { forced, ...(mayLose && { mayLose }) }, 'accepted');
    // One event with all names could be too long, and would then lose its detail.
    for (const [field, names] of Object.entries(named))
      for (const name of names) request.record('host.remove.loss', hostId, { [field]: name }, 'accepted');
    return {};
  });

  http.serve(clusterRoutes.changeHost, async (request) => {
    const member = findHost(members, request.params.host);
    const { hostId } = member;
    const { name = member.name, drained, maintenance, expiresInSeconds: seconds } = request.body;
    if (request.body.name !== undefined) {
      await renameHost(parts, member, name);
      request.record('host.rename', hostId, { name, from: member.name });
    }
    if (maintenance !== undefined) {
      if (maintenance) await beginMaintenance(parts, member, actorOf(principalOf(request)).userName);
      else await parts.maintenance.end(hostId);
      const action = maintenance ? 'host.maintain' : 'host.resume';
      request.record(action, hostId, { name }, 'accepted');
    }
    if (drained !== undefined) {
      await layout.drain(hostId, drained, actorOf(principalOf(request)).userName);
      request.record(drained ? 'host.drain' : 'host.undrain', hostId, undefined, 'accepted');
    }
    if (seconds !== undefined) {
      const expiresAtMs = seconds === null ? null : Math.floor(latestMs(clock) + seconds * 1_000);
      await roster.expire(hostId, expiresAtMs);
      request.record('host.expire', hostId, { expiresAtMs });
    }
    return {};
  });
};
