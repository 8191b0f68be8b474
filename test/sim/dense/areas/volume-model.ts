/** The kinds of Block Storage, and what a new volume gets of its source. */
import { volume as api } from '../../whole/tenants.ts';
import { newEntries } from '../action.ts';
import { any, like } from '../compare.ts';
import { blank } from '../disks.ts';
import { isBootable } from './images.ts';
import { labels } from './network-model.ts';
import { pointsAt } from './points.ts';
import { isIn } from './server-states.ts';

export const snapshotsOf = (model, volume) =>
  model.where('snapshot', 'volume_id', volume.id).filter(({ $project }) => $project === volume.$project);
export const newest = (docs) => docs.toSorted((a, b) => a.$number - b.$number).at(-1);
export const withData = 'available in-use';

/** By status: the action that makes the volume available. */
const waysBack = {
  error: 'os-reset_status',
  reserved: 'os-unreserve',
  attaching: 'os-unreserve',
  detaching: 'os-detach',
};
/** By the end of a title: what must have come before. */
const before = {
  revert: ['createSnapshot'],
  updateAttachment: ['createAttachment'],
  actOnAttachment: ['createAttachment'],
  deleteAttachment: ['createAttachment'],
  'os-begin_detaching': ['actOnVolume:os-attach'],
  'os-roll_detaching': ['actOnVolume:os-attach', 'actOnVolume:os-begin_detaching'],
  'os-unset_image_metadata': ['actOnVolume:os-set_image_metadata'],
};

function* leadIn(volume, { title }, random): Iterable<string> {
  if (waysBack[volume.status] && random.chance(0.5)) yield `volume actOnVolume:${waysBack[volume.status]}`;
  if (/(rewindVolume|(delete|lock)VolumePoint)$/.test(title) && volume.timeline.points.length === 0)
    yield 'cluster takeVolumePoint';
  for (const name of before[title.split(/[ :]/).at(-1)] ?? []) yield `volume ${name}`;
}

const cinder = (plural: string, projectField: string, more) => ({
  path: `${api}/${plural}`,
  all: '/detail?all_tenants=1',
  filters: ['name', 'status'],
  queries: ({ name, metadata }) => ({
    [`name~=${name?.slice(0, -1)}`]: (other) => name && other.name?.includes(name.slice(0, -1)),
    'created_at=lt:2001-01-01T00:00:00': () => false,
    ...(plural !== 'backups' && {
      [`metadata=${encodeURIComponent(JSON.stringify({ red: metadata.red ?? 'x', green: metadata.green ?? 'x' }))}`]:
        (other) => ['red', 'green'].every((key) => other.metadata[key] === (metadata[key] ?? 'x')),
    }),
  }),
  projectField,
  ...more,
});

export const kinds = {
  volume: cinder('volumes', 'os-vol-tenant-attr:tenant_id', {
    max: 4,
    filters: ['name', 'status', 'bootable', 'size', 'volume_type_id', 'snapshot_id'],
    leadIn,
    weight: 2,
    refs: { volume_type_id: ['volumeType', 'refuse'] },
    details: { timeline: pointsAt('volumes') },
    derived: { volume_type: (doc, model) => model.get('volumeType', doc.volume_type_id)?.name },
    // Both change when its server moves or boots, and the laws of machines check the device.
    drifts: true,
    normalize: (doc) => ({
      ...doc,
      attachments: doc.attachments.map(({ host_name, device, ...rest }) => ({ ...rest, $device: device })),
    }),
  }),
  snapshot: cinder('snapshots', 'os-extended-snapshot-attributes:project_id', {
    max: 3,
    filters: ['name', 'status', 'volume_id'],
    refs: { $type: ['volumeType', 'refuse'] },
  }),
  backup: cinder('backups', 'os-backup-project-attr:project_id', {
    max: 3,
    weight: 2,
    filters: ['name', 'status', 'volume_id'],
    refs: { $parent: ['backup', 'refuse'] },
    derived: { has_dependent_backups: ({ id }, model) => model.where('backup', '$parent', id).length > 0 },
  }),
};

const bootFacts = ({ bootable, volume_image_metadata }) => ({ bootable, volume_image_metadata });
/** What a copy gets of a volume or a snapshot. */
export const contentOf = (doc) => ({
  $data: doc.$data,
  $facts: doc.$facts ?? bootFacts(doc),
  size: doc.size,
  status: 'available',
});
export const fromImage = (image) => ({
  $data: image.$data,
  bootable: 'true',
  volume_image_metadata: like({
    image_id: image.id,
    min_ram: String(image.min_ram),
    min_disk: String(image.min_disk),
    checksum: image.checksum,
  }),
});

const sources = [
  () => ({ shows: { $data: blank, bootable: 'false' } }),
  (turn) => {
    const image = turn.use('image', isBootable);
    return {
      from: { imageRef: image.id },
      least: image.min_disk,
      shows: fromImage(image),
      refused: image.status !== 'active',
    };
  },
  ...Object.entries({ snapshot: 'snapshot_id', volume: 'source_volid', backup: 'backup_id' }).map(
    ([kind, field]) =>
      (turn) => {
        const source = turn.pick(kind);
        const { $data, $facts } = contentOf(source);
        const type = source.$type ?? source.volume_type_id;
        return {
          from: { [field]: source.id },
          least: source.size,
          shows: {
            $data,
            ...$facts,
            ...(kind === 'backup'
              ? { metadata: source.$metadata ?? any }
              : { [field]: source.id, volume_type_id: type }),
          },
          refused: !isIn(source, withData),
          may: /Volume type .* could not be found/,
        };
      },
  ),
];

export const create = (turn) => {
  const { model, random, tenant } = turn;
  const { from, least = 1, shows, ...plan } = (turn.isPreparing ? sources[0] : random.pick(sources))(turn);
  const type = turn.random.chance(shows.volume_type_id ? 0.2 : 0.5) && turn.use('volumeType');
  const size = Math.max(least, 1) + (least < 3 && random.chance(0.2) ? 1 : 0);
  const fields = { size, ...labels(turn), ...(!from?.backup_id && { metadata: newEntries(turn) }) };
  // It has its source's size, unless another is given.
  const isSized = from && !from.imageRef && size === least && turn.flag();
  const volume_type_id = type
    ? type.id
    : (model.get('defaultType', tenant.id)?.volume_type_id ??
      model.where('volumeType', 'name', '__DEFAULT__')[0].id);
  return {
    ...plan,
    body: {
      volume: {
        ...fields,
        ...from,
        ...(isSized && { size: undefined }),
        ...(type && { volume_type: type.id }),
      },
    },
    shows: {
      ...fields,
      user_id: tenant.caller.id,
      status: 'available',
      volume_type_id,
      ...shows,
      ...(type && { volume_type_id }),
    },
    may: type ? plan.may : /Volume type .* could not be found/,
  };
};
