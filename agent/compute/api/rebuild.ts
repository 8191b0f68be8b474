/** The action `rebuild`: a server starts again from an image, and keeps its id, its ports and its volumes. */

import { hasCode, ShoalError } from '../../../proto/error.ts';
import { Rebuild } from '../../../proto/rest/compute/action.ts';
import { GiB } from '../../../proto/units.ts';
import type { SnapshotRef } from '../../disk/port.ts';
import type { Call } from '../../http/frame.ts';
import { principalOf } from '../../http/port.ts';
import { hardwareFeaturesOf } from '../../hypervisor/features.ts';
import { withoutOptions } from '../../hypervisor/hardware-options.ts';
import type { Hardware } from '../../hypervisor/port.ts';
import type { Image } from '../../image/port.ts';
import { sourceOfImage } from '../../volume/resources/create-volume.ts';
import { drawPassword } from '../create/create-server.ts';
import { checkPersonality } from '../create/personality.ts';
import { badRequestOn } from '../errors.ts';
import { checkPropertiesAgree, checkWithFlavor } from '../hardware/flavor-hardware.ts';
import { resolveHardware, withChosen } from '../hardware/image-hardware.ts';
import { refuseReplacement, sourceImageOf } from '../image/source-image.ts';
import { requireBootable, requireFeatures } from '../place/offers.ts';
import { requireQemuFeatures } from '../place/qemu-features.ts';
import { checkLimit } from '../quota/quotas.ts';
import { beginRebuild, type NewId } from '../record/action-transitions.ts';
import { originOf, rootOf } from '../record/disks.ts';
import { factsOfImage } from '../record/image-facts.ts';
import { checkProperties } from '../record/priority.ts';
import { bootKey } from '../record/records.ts';
import type { Server } from '../record/server.ts';
import { guestToReplace } from '../rewind/replaced-guest.ts';
import { bindingOf } from '../server/server-ports.ts';
import {
  checkImageFits,
  checkMemoryFits,
  checkRequest,
  isTrue,
  needsConfigDrive,
} from '../server/server-request.ts';
import { callerFrom } from '../server/servers.ts';
import { type Act, type Action, type Context, serverIn, viewOfServer } from './context.ts';
import { beginTask } from './host-actions.ts';
import { linksOf, viewUpdatedServer } from './server-view.ts';

/** The fields of the record that the request replaces. */
const changesOf = async (context: Context, server: Server, asked: Rebuild): Promise<Partial<Server>> => {
  const { name, description, hostname, metadata, accessIPv4, accessIPv6, key_name } = asked;
  checkProperties(metadata ?? {}, server.metadata);
  const count = Object.keys(metadata ?? {}).length;
  checkLimit((await context.quotas.limitsOf(server)).user, 'metadata_items', count, count);
  // As in Nova, the key is one of the server's owner, whoever rebuilds it.
  const pair = key_name
    ? await context.keyPairs.show(server.userId, key_name).catch(badRequestOn('NOT_FOUND'))
    : undefined;
  const key =
    key_name === null ? null : pair && { name: pair.name, publicKey: pair.publicKey, type: pair.type };
  const changes = {
    name,
    description,
    hostName: hostname,
    metadata,
    accessIPv4,
    accessIPv6,
    key,
    diskConfig: asked['OS-DCF:diskConfig'],
  };
  return Object.fromEntries(Object.entries(changes).filter(([, value]) => value !== undefined));
};

/** The snapshot of a volume-backed server is an empty image. The data is in the volume snapshot that it names. */
const rootSnapshotOf = async (
  context: Context,
  request: Call,
  server: Server,
  id: string,
): Promise<SnapshotRef> => {
  context.formats.require(
    'rebuildFromVolumeSnapshot',
    'rebuild a server from the snapshot of a volume-backed server',
  );
  const { status, ref, sizeGib } = await context.volumes
    .getSnapshot(callerFrom(principalOf(request)), id)
    .catch(badRequestOn('NOT_FOUND'));
  if (status !== 'available' || !ref)
    throw new ShoalError('BAD_REQUEST', `Invalid snapshot: ${id} must be available, but it is ${status}.`);
  if (sizeGib * GiB > rootOf(server).sizeBytes)
    throw new ShoalError(
      'BAD_REQUEST',
      `Snapshot ${id} has ${sizeGib} GiB and does not fit the root volume.`,
    );
  return ref;
};

/** A volume need not come from an image. */
const unlessRefused = (thrown: unknown): undefined => {
  if (!hasCode(thrown, 'BAD_REQUEST')) throw thrown;
};

/** The CDs stay as long as the server boots from the same image. The second also stays beside another ISO image. */
const keptHardware = (hardware: Hardware = {}, isOwnImage: boolean, isIso: boolean): Hardware => {
  const { cdromId, extraCdromId, bootOrder } = hardware;
  return {
    ...(isOwnImage && cdromId !== undefined && { cdromId }),
    ...((isOwnImage || isIso) && extraCdromId !== undefined && { extraCdromId }),
    ...(bootOrder && { bootOrder }),
  };
};

/** What the owner has chosen stays, unless another image has a property for it. */
const rebuiltHardware = async (
  context: Context,
  request: Call,
  server: Server,
  image: Image,
): Promise<Pick<Server, 'hardware' | 'chosenProperties'>> => {
  const isVolumeBacked = server.image.id === '';
  const ownId = isVolumeBacked
    ? await sourceImageOf(context, server).then(({ id }) => id, unlessRefused)
    : server.image.id;
  const isOwnImage = image.id === ownId;
  const chosenProperties =
    server.chosenProperties &&
    Object.fromEntries(
      Object.entries(server.chosenProperties).filter(([name]) => isOwnImage || !image.properties[name]),
    );
  const properties = withChosen(image.properties, chosenProperties);
  const source = isVolumeBacked ? { properties } : { ...image, properties };
  const ofImage = await resolveHardware(context.images, principalOf(request), source, isOwnImage);
  // An earlier release has ignored the options that another hypervisor lacks.
  if (server.driver && isOwnImage) return { hardware: withoutOptions(ofImage) };
  if (!isOwnImage) checkPropertiesAgree(properties, server.flavor);
  const kept = keptHardware(server.hardware, isOwnImage, Boolean(ofImage?.cdromId));
  const hardware = Object.keys(kept).length > 0 ? { ...kept, ...ofImage } : ofImage;
  checkWithFlavor(context.formats, hardware, server.flavor, isOwnImage);
  requireQemuFeatures(context.members, { ...server, hardware });
  return { hardware, ...(chosenProperties && { chosenProperties }) };
};

const rebuild: Act<Rebuild> = async (context, request, asked, version) => {
  checkRequest(asked);
  const server = await serverIn(context, request);
  const imageId = asked.imageRef.replace(/^.*\//, '');
  const image = await context.images.get(principalOf(request), imageId).catch(badRequestOn('NOT_FOUND'));
  await refuseReplacement(context, server, image);
  const isVolumeBacked = server.image.id === '';
  const reimages = isVolumeBacked && version >= 93;
  const source = sourceOfImage(image);
  const snapshotId = isVolumeBacked && source.kind === 'snapshot' ? source.id : undefined;
  if (snapshotId) checkMemoryFits(image.minRamMiB, server.flavor);
  else
    checkImageFits(
      image,
      isVolumeBacked ? { ...server.flavor, diskGiB: rootOf(server).sizeBytes / GiB } : server.flavor,
    );
  const snapshot =
    reimages && snapshotId ? await rootSnapshotOf(context, request, server, snapshotId) : undefined;
  if (isVolumeBacked && !reimages && imageId !== (await sourceImageOf(context, server)).id)
    throw new ShoalError(
      'BAD_REQUEST',
      'Unable to rebuild with a different image for a volume-backed server.',
    );
  await checkPersonality(context, server, asked.personality);
  const changes = {
    ...(await changesOf(context, server, asked)),
    ...(await rebuiltHardware(context, request, server, image)),
    guestPassword: '',
    ...(needsConfigDrive(image.properties, asked) && { hasConfigDrive: true }),
    rebuiltAtMs: context.runtime.clock.wallMs(),
    ...(asked.user_data && { hasUserData: true }),
    ...(!isVolumeBacked && { image: { id: image.id, name: image.name } }),
  };
  requireBootable(server, image.properties);
  requireFeatures(context.members, server, ...hardwareFeaturesOf(changes.hardware));
  if (isTrue(asked.preserve_ephemeral)) requireFeatures(context.members, server, 'move');
  const next = (current: Server, newId: NewId): Server => ({
    ...beginRebuild(current, originOf(imageId, changes.hardware), isTrue(asked.preserve_ephemeral), newId),
    ...changes,
    ...(reimages && { job: { kind: 'reimage', imageId, snapshot, scratchId: newId(rootOf(current)) } }),
  });
  const adminPass = asked.adminPass ?? drawPassword(context.runtime.chance);
  const { boots } = context.records;
  await beginTask(context, request, 'rebuild', next, async () => {
    const boot = await boots.get(server.id, bootKey);
    const userData = asked.user_data === undefined ? boot?.userData : asked.user_data;
    await boots.put(server.id, bootKey, {
      userData: userData || null,
      adminPassword: adminPass,
      files: asked.personality,
      image: factsOfImage({ ...image, properties: { ...image.properties, base_image_ref: image.id } }),
      ...(!isVolumeBacked && { replaced: guestToReplace(server, boot, changes.rebuiltAtMs) }),
    });
  });
  if (asked.hostname !== undefined && server.macAddress === null)
    await context.network.ports.rebind(await bindingOf(context.fleet, await serverIn(context, request)));
  const view = await viewOfServer(context, request, version, viewUpdatedServer);
  const { userData = null } = (await boots.get(server.id, bootKey)) ?? {};
  const extras = {
    ...(version >= 54 && {
      key_name: (changes.key === undefined ? server.key : changes.key)?.name ?? null,
    }),
    ...(version >= 57 && { user_data: userData }),
  };
  return {
    headers: { Location: linksOf(request.origin, `servers/${server.id}`)[0]?.href ?? '' },
    body: { server: { ...view, ...extras, 'OS-EXT-SRV-ATTR:user_data': undefined, adminPass } },
  };
};

export const rebuildActions: Readonly<Record<string, Action>> = {
  rebuild: { run: rebuild, body: Rebuild },
};
