/** Rescue, suspend, shelve and resize, and what the actions that need the server's host share. */

import { ShoalError } from '../../../proto/error.ts';
import { newUuid } from '../../../proto/ids.ts';
import { Rescue, Resize, Unshelve } from '../../../proto/rest/compute/action.ts';
import { textOf } from '../../base/text.ts';
import { type ApiRequest, isAdmin, principalOf } from '../../http/port.ts';
import { rootOf } from '../action/job-files.ts';
import {
  beginRescue,
  beginResume,
  beginShelve,
  beginSuspend,
  beginUnrescue,
  type NewId,
  requireSettled,
} from '../action/transitions.ts';
import { trustedCaller } from '../disk/volume-disks.ts';
import { resolveHardware } from '../hardware.ts';
import { requireBootable } from '../place/offers.ts';
import { bootKey, type Server } from '../records.ts';
import { drawPassword } from '../server/create-server.ts';
import { requireHost } from '../server/host-status.ts';
import { badRequestOn } from '../server/server-ports.ts';
import { checkImageFits, checkMemoryFits } from '../server/server-request.ts';
import { requireState } from '../server/server-state.ts';
import { type Act, type Action, type Context, param, record } from './context.ts';
import { hostsOf } from './hosts.ts';

const bad = (message: string): ShoalError => new ShoalError('BAD_REQUEST', message);

export const serverIn = ({ servers }: Context, request: ApiRequest): Promise<Server> =>
  servers.show(principalOf(request), param(request, 'serverId'));

/** Changes the record of a server whose host is up, and tells that host. `prepare` runs once the change looks possible. */
export const beginTask = async (
  context: Context,
  request: ApiRequest,
  name: string,
  next: (server: Server, newId: NewId) => Server,
  prepare?: () => Promise<void>,
): Promise<void> => {
  context.formats.require(2, `${name} a server`);
  const ids = new Map<string, string>();
  const newId: NewId = ({ id }) => ids.set(id, ids.get(id) ?? newUuid()).get(id) as string;
  const change = (server: Server): Server => {
    const changed = next(server, newId);
    requireHost(context.members, server, name);
    return changed;
  };
  if (prepare) {
    change(await serverIn(context, request));
    await prepare();
  }
  const { id, host } = await context.servers.update(principalOf(request), param(request, 'serverId'), change);
  if (host !== null) context.hosts.poke(host, id);
  record(context, request, `server.${name}`, id);
};

/** The image that the server was built from, also by way of its root volume. Empty if there is none. */
export const sourceImageOf = async ({ volumes }: Context, server: Server): Promise<string> => {
  const root = rootOf(server);
  if (root.storage !== 'volume') return server.image.id;
  return (await volumes.get(trustedCaller(server), root.volumeId)).imageMetadata.image_id ?? '';
};

const simple =
  (name: string, next: (server: Server, newId: NewId) => Server): Act =>
  async (context, request) => {
    await beginTask(context, request, name, next);
    return {};
  };

const rescue: Act<Rescue> = async (context, request, value, { minor }) => {
  const server = await serverIn(context, request);
  if (server.image.id === '' && minor < 87)
    throw bad(`Instance ${server.id} cannot be rescued: it is volume-backed`);
  const imageId = value?.rescue_image_ref ?? (await sourceImageOf(context, server));
  const image = await context.images.get(principalOf(request), imageId).catch(badRequestOn('NOT_FOUND'));
  checkImageFits(image, { ...server.flavor, diskGiB: Infinity });
  requireBootable(server, image.properties);
  const hardware = await resolveHardware(context.images, principalOf(request), image);
  const adminPass = value?.adminPass ?? drawPassword(context.runtime.chance);
  const { boots } = context.records;
  await beginTask(
    context,
    request,
    'rescue',
    (current, newId) => beginRescue(current, imageId, hardware, newId),
    async () =>
      boots.put(server.id, bootKey, {
        userData: null,
        adminPassword: '',
        ...(await boots.get(server.id, bootKey)),
        rescuePassword: adminPass,
      }),
  );
  return { status: 200, body: { adminPass } };
};

const shelveOffload = simple('offload', (server, newId) => {
  // Shelving offloads by itself, and clients that see SHELVED meanwhile may still ask for it.
  if (server.job?.kind === 'offload' && server.taskState === null) return server;
  requireSettled(server, 'shelveOffload', ['shelved']);
  return beginShelve(server, newId);
});

const unshelve: Act<Unshelve> = async (context, request, value) => {
  const [hosts, name, zone] = [await hostsOf(context), value?.host, value?.availability_zone];
  if (name && !isAdmin(principalOf(request)))
    throw new ShoalError('FORBIDDEN', 'Only admins can unshelve to a named host.');
  const hostId = hosts.find((host) => host.name === name)?.hostId;
  if (name && !hostId) throw bad(`Compute host ${name} could not be found.`);
  if (zone && (await context.fleet.zones()).hostsIn(zone).length === 0)
    throw bad('The requested availability zone is not available');
  const server = await serverIn(context, request);
  await context.unshelve(server, { hostId, zone });
  record(context, request, 'server.unshelve', server.id);
  return {};
};

const resize: Act<Resize> = async (context, request, { flavorRef, 'OS-DCF:diskConfig': diskConfig }) => {
  const { flavors, moves, serverQuota, servers } = context;
  const [principal, server] = [principalOf(request), await serverIn(context, request)];
  const flavorId = textOf(flavorRef).replace(/^.*\//, '');
  const { projectIds: _, ...flavor } = await flavors
    .show(principal, flavorId)
    .catch(badRequestOn('NOT_FOUND'));
  requireState(server, 'resize', ['active', 'stopped']);
  if (flavor.id === server.flavor.id) throw bad('When resizing, instances must change flavor!');
  if (server.image.id !== '' && flavor.diskGiB < server.flavor.diskGiB)
    throw bad('Cannot resize to a flavor with a smaller root disk.');
  if (flavor.ephemeralGiB !== server.flavor.ephemeralGiB)
    throw bad('Cannot resize to a flavor with another ephemeral disk size.');
  if (server.image.id !== '')
    checkMemoryFits((await context.images.find(server.image.id))?.minRamMiB ?? 0, flavor);
  context.formats.require(2, 'resize a server');
  await serverQuota.resize(server, flavor);
  await moves.cold(server, { flavor, userId: principal.user.id });
  // Until the move began, the server was idle, and a repair of the ledger may have taken the larger size back.
  await serverQuota.resize(server, flavor).catch(async (thrown: unknown) => {
    if (await moves.cancel(await serverIn(context, request))) throw thrown;
  });
  if (diskConfig) await servers.update(principal, server.id, (current) => ({ ...current, diskConfig }));
  record(context, request, 'server.resize', server.id, { flavor: flavor.name });
  return {};
};

const triggerCrashDump: Act = async (context, request) => {
  const server = await serverIn(context, request);
  requireState(server, 'trigger_crash_dump', ['active', 'paused', 'rescued', 'error']);
  await context.probes.interrupt(requireHost(context.members, server, 'interrupt'), server.id);
  record(context, request, 'server.crashDump', server.id);
  return {};
};

export const hostActions: Readonly<Record<string, Action>> = {
  rescue: { run: rescue, body: Rescue, listedAs: 'rescue' },
  unrescue: { run: simple('unrescue', beginUnrescue), listedAs: 'unrescue' },
  suspend: { run: simple('suspend', beginSuspend), listedAs: 'suspend' },
  resume: { run: simple('resume', beginResume), listedAs: 'resume' },
  shelveOffload: { run: shelveOffload, isAdminOnly: true, listedAs: 'shelveOffload' },
  unshelve: { run: unshelve, body: Unshelve, listedAs: 'unshelve' },
  resize: { run: resize, body: Resize, listedAs: 'resize' },
  trigger_crash_dump: { run: triggerCrashDump, since: 17, listedAs: 'trigger_crash_dump', isImmediate: true },
};
