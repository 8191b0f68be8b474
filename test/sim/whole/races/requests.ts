/**
 * The requests that a run draws from, by their names in the state table. Each says what it sets if it succeeds:
 * `sets` maps a fact about the server to the values that it may then have, and `maySet` does so for a side effect.
 */
export const serverPath = (id) => `/compute/v2.1/servers/${id}`;

/** By kind of storage. Each next one has a larger root disk or other swap. */
export const flavorIds = (storage) => [1, 2, 3].map((size) => `${storage}-${size}`);

const action = (body, more = {}) => ({ method: 'POST', path: '/action', body, ...more });
const power =
  (body, ...statuses) =>
  () =>
    action(body, { sets: { status: statuses } });
/** A paused guest does not outlive its host. */
const paused = ['PAUSED', 'SHUTOFF'];

/** Mostly one that the server has, if `isHeld`, or else one that it has not. */
const device = ({ random }, ids, held, isHeld) => {
  const likely = ids.filter((id) => held.includes(id) === isHeld);
  return random.pick(likely.length > 0 && random.chance(0.85) ? likely : ids);
};
const volume = (run, { disks = [] }, isHeld) =>
  device(
    run,
    run.volumeIds,
    disks.map(({ volumeId }) => volumeId),
    isHeld,
  );

export const requests = {
  start: power({ 'os-start': null }, 'ACTIVE'),
  stop: power({ 'os-stop': null }, 'SHUTOFF'),
  rebootSoft: power({ reboot: { type: 'SOFT' } }, 'ACTIVE'),
  rebootHard: power({ reboot: { type: 'HARD' } }, 'ACTIVE'),
  pause: power({ pause: null }, ...paused),
  unpause: power({ unpause: null }, 'ACTIVE'),
  suspend: power({ suspend: null }, 'SUSPENDED'),
  resume: power({ resume: null }, 'ACTIVE'),
  unrescue: power({ unrescue: null }, 'ACTIVE'),
  shelve: power({ shelve: null }, 'SHELVED_OFFLOADED'),
  unshelve: power({ unshelve: null }, 'ACTIVE'),
  rescue: ({ imageIds }) =>
    action({ rescue: { rescue_image_ref: imageIds[0] } }, { sets: { status: ['RESCUE'] } }),
  rebuild({ random, imageIds }, { image }) {
    const imageRef = random.pick(imageIds);
    const sets = image.id ? { image: [imageRef] } : {};
    return action({ rebuild: { imageRef } }, { sets, maySet: { status: ['ACTIVE'] } });
  },
  resize({ random }, { flavor }) {
    const flavorRef = random.pick(flavorIds(flavor.id.split('-')[0]).filter((id) => id !== flavor.id));
    return action({ resize: { flavorRef } }, { sets: { flavor: [flavorRef] } });
  },
  takePoint: (_run, { id }) => ({
    method: 'POST',
    url: `/cluster/v1/servers/${id}/restore-points`,
    body: {},
  }),
  // From a point that is ten seconds old, a rebuild may lie between.
  // It leads out of ERROR, to the power at the point.
  rewind: ({ random, imageIds }, { id, image, isHalfRewound, vmState }) => ({
    ...{ method: 'POST', url: `/cluster/v1/servers/${id}/rewind` },
    body: { to: isHalfRewound ? 'now' : random.pick(['now', '10s ago']) },
    maySet: {
      status: vmState === 'error' ? ['ACTIVE', 'SHUTOFF'] : ['ACTIVE'],
      ...(image.id && { image: imageIds }),
    },
  }),
  migrate: () => action({ migrate: null }),
  confirmResize: () => action({ confirmResize: null }),
  revertResize: () => action({ revertResize: null }),
  liveMigrate: () => action({ 'os-migrateLive': { host: null, block_migration: 'auto' } }),
  // It leads out of ERROR, to the power that was last asked for.
  evacuate: (_run, { vmState }) =>
    action({ evacuate: {} }, vmState === 'error' ? { maySet: { status: ['ACTIVE', 'SHUTOFF'] } } : {}),
  convert: () => action({ 'shoal-convertDisks': null }),
  createImage: () => action({ createImage: { name: 'copy' } }),
  metadata({ random }) {
    const value = `${random.int(1e6)}`;
    return {
      method: 'POST',
      path: '/metadata',
      body: { metadata: { key: value } },
      sets: { metadata: [value] },
    };
  },
  update({ random }) {
    const name = `name-${random.int(1e6)}`;
    return { method: 'PUT', path: '', body: { server: { name } }, sets: { name: [name] } };
  },
  attachVolume(run, server) {
    const [volumeId, isMarked] = [volume(run, server, false), run.random.chance(0.5)];
    return {
      ...{ method: 'POST', path: '/os-volume_attachments' },
      body: { volumeAttachment: { volumeId, delete_on_termination: isMarked } },
      sets: { [`has ${volumeId}`]: [true], [`deletes ${volumeId}`]: [isMarked] },
    };
  },
  detachVolume(run, server) {
    const id = volume(run, server, true);
    return { method: 'DELETE', path: `/os-volume_attachments/${id}`, sets: { [`has ${id}`]: [false] } };
  },
  updateVolume(run, server) {
    const [volumeId, isMarked] = [volume(run, server, true), run.random.chance(0.5)];
    return {
      ...{ method: 'PUT', path: `/os-volume_attachments/${volumeId}` },
      body: { volumeAttachment: { volumeId, delete_on_termination: isMarked } },
      sets: { [`deletes ${volumeId}`]: [isMarked] },
    };
  },
  attachInterface(run, { nicTags = {} }) {
    const id = device(run, run.portIds, Object.keys(nicTags), false);
    const body = { interfaceAttachment: { port_id: id, tag: id } };
    return { method: 'POST', path: '/os-interface', body, sets: { [`has ${id}`]: [true] } };
  },
  detachInterface(run, { nicTags = {} }) {
    const id = device(run, run.portIds, Object.keys(nicTags), true);
    return { method: 'DELETE', path: `/os-interface/${id}`, sets: { [`has ${id}`]: [false] } };
  },
  extendVolume(run, server) {
    const url = `/volume/v3/volumes/${volume(run, server, true)}/action`;
    return { method: 'POST', url, body: { 'os-extend': { new_size: 1 + Math.ceil(run.ticks / 20) } } };
  },
  delete: () => ({ method: 'DELETE', path: '', sets: { isDeleted: [true] } }),
};

/** Default: 1. */
const weights = {
  delete: 0.15,
  update: 0.3,
  metadata: 0.3,
  extendVolume: 0.3,
  resize: 2,
  revertResize: 2,
  evacuate: 3,
  rewind: 2,
  attachVolume: 2,
};

/** Up to 3. A resize that waits for its user is left waiting for a while, and mostly reverted. */
export const weightOf = (name, record) =>
  (record?.vmState === 'resized' &&
    { confirmResize: 0.4, revertResize: 1.5, detachVolume: 2, updateVolume: 3 }[name]) ||
  (weights[name] ?? 1);
