/** Hosts in the operator API: list, show, drain, expire and remove. */
import { asShoalError, hasCode, ShoalError } from '../../proto/error.ts';
import type { HostId } from '../../proto/ids.ts';
import type { Host, HostServer } from '../../proto/rest/cluster/host.ts';
import { clusterRoutes } from '../../proto/rest/cluster.ts';
import type { ApiServer } from '../http/port.ts';
import type { Member, Members } from '../membership/port.ts';
import type { RosterChanges } from '../peer/roster/roster-changes.ts';
import type { RingOperator } from '../ring/ring-operator.ts';
import type { Clock } from '../runtime/ports.ts';
import { hostView } from './host-view.ts';
import type { Recorder } from './recorder.ts';
import { plural } from './wording.ts';

export interface HostParts {
  readonly http: ApiServer;
  readonly members: Members;
  readonly layout: RingOperator;
  readonly roster: Pick<RosterChanges, 'remove' | 'expire'>;
  readonly clock: Pick<Clock, 'wallMs'>;
  /** Also for a host that is down. Throws QUORUM_MISSED. */
  serversOn(hostId: HostId): Promise<readonly HostServer[]>;
}

/** Servers that one error message names. */
const namedServersMax = 10;

export const findHost = (members: Members, wanted = ''): Member => {
  const [found, ...namesakes] = members
    .list()
    .filter(({ hostId, name }) => hostId === wanted || name === wanted);
  if (namesakes.length > 0)
    throw new ShoalError(
      'CONFLICT',
      `Cannot tell which host is "${wanted}": several have that name. Give its id`,
    );
  if (!found)
    throw new ShoalError('NOT_FOUND', `Cannot find host "${wanted}". "shoal host list" shows all hosts`);
  return found;
};

const refuseIfItHasServers = async ({ serversOn }: HostParts, { hostId, name }: Member): Promise<void> => {
  const servers = await serversOn(hostId).catch((cause) => {
    throw new ShoalError(
      asShoalError(cause).code,
      `Cannot remove host ${name}: its servers cannot be listed. Start the hosts that are down, or use --force if they are lost for good`,
      { cause },
    );
  });
  if (servers.length === 0) return;
  const named = servers
    .slice(0, namedServersMax)
    .map((server) => `${JSON.stringify(server.name)} (${server.id})`);
  if (servers.length > namedServersMax) named.push('...');
  throw new ShoalError(
    'CONFLICT',
    `Cannot remove host ${name}: it has ${plural(servers.length, 'server')}: ${named.join(', ')}. ` +
      'Delete them first, or use --abandon-servers to give them up with their disks',
  );
};

const refuseSelf = ({ members }: HostParts, hostId: HostId): void => {
  if (hostId === members.self)
    throw new ShoalError('CONFLICT', 'Cannot remove the host that runs this command. Run it on another host');
};

const removeHost = async (parts: HostParts, wanted: string, abandonServers: boolean): Promise<HostId> => {
  const { members, layout, roster } = parts;
  const member = findHost(members, wanted);
  const { hostId, name } = member;
  refuseSelf(parts, hostId);
  if (!abandonServers) await refuseIfItHasServers(parts, member);
  await roster.remove(hostId, { check: (isLeft) => layout.checkSpare(hostId, isLeft, name) });
  return hostId;
};

/** Needs no quorum. If it is interrupted between the roster and the layout, it can be repeated with the host's id. */
const forceHostOut = async (parts: HostParts, wanted: string): Promise<HostId> => {
  const { members, layout, roster } = parts;
  const { hostId } =
    layout.describe().progress.find((host) => host.hostId === wanted) ?? findHost(members, wanted);
  refuseSelf(parts, hostId);
  if (members.get(hostId)) await roster.remove(hostId, { force: true });
  await layout.force(hostId).catch((error) => {
    // A host that was drained, or dead for long, has left the layout already.
    if (!hasCode(error, 'NOT_FOUND')) throw error;
  });
  return hostId;
};

export const serveHosts = (parts: HostParts, recorder: Recorder): void => {
  const { http, members, layout, roster, clock } = parts;
  const views = (some: readonly Member[]): Host[] => {
    const described = layout.describe();
    return some.map((member) => hostView(member, described, members.self));
  };

  http.serve(clusterRoutes.listHosts, async () => ({
    body: {
      hosts: views(members.list()).toSorted((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true })),
    },
  }));
  http.serve(clusterRoutes.showHost, async ({ params }) => ({
    body: { host: views([findHost(members, params.host)])[0] },
  }));
  http.serve(clusterRoutes.listHostServers, async ({ params }) => ({
    body: { servers: await parts.serversOn(findHost(members, params.host).hostId) },
  }));

  http.serve(clusterRoutes.removeHost, async (request) => {
    const { host = '' } = request.params;
    const forced = request.query.get('force') === 'true';
    const target = forced
      ? await forceHostOut(parts, host)
      : await removeHost(parts, host, request.query.get('abandonServers') === 'true');
    recorder.record(request, { action: 'host.remove', target, detail: { forced }, outcome: 'accepted' });
    return {};
  });

  http.serve(clusterRoutes.changeHost, async (request) => {
    const { hostId } = findHost(members, request.params.host);
    const { drained, expiresInSeconds: seconds } = request.body;
    if (drained !== undefined) {
      await layout.drain(hostId, drained, recorder.actorOf(request).userName);
      recorder.record(request, {
        action: drained ? 'host.drain' : 'host.undrain',
        target: hostId,
        outcome: 'accepted',
      });
    }
    if (seconds !== undefined) {
      const expiresAtMs = seconds === null ? null : Math.floor(clock.wallMs() + seconds * 1_000);
      await roster.expire(hostId, expiresAtMs);
      recorder.record(request, { action: 'host.expire', target: hostId, detail: { expiresAtMs } });
    }
    return {};
  });
};
