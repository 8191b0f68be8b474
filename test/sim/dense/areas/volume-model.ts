/** The kinds of Block Storage, and what a new volume gets of its source. */
import { volume as api } from '../../whole/tenants.ts';
import { newEntries } from '../action.ts';
import { like } from '../compare.ts';
import { blank } from '../disks.ts';
import { isBootable } from './images.ts';
import { labels } from './network-model.ts';
import { pointsAt } from './points.ts';
import { isIn } from './server-states.ts';

export const snapshotsOf = (model, volume) =>
  model.where('snapshot', 'volume_id', volume.id).filter(({ $project }) => $project === volume.$project);
export const newest = (docs) => docs.toSorted((a, b) => a.$number - b.$number).at(-1);
export const withData = 'available in-use';

const cinder = (plural: string, projectField: string, more) => ({
  path: `${api}/${plural}`,
  all: '/detail?all_tenants=1',
  filters: ['name', 'status'],
  projectField,
  ...more,
});

export const kinds = {
  volume: cinder('volumes', 'os-vol-tenant-attr:tenant_id', {
    max: 4,
    filters: ['name', 'status', 'bootable'],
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
  volume_image_metadata: like({ image_id: image.id }),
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
          shows: { $data, ...$facts, ...(kind !== 'backup' && { [field]: source.id, volume_type_id: type }) },
          refused: !isIn(source, withData),
          may: /Volume type .* could not be found/,
        };
      },
  ),
];

export const create = (turn) => {
  const { model, random, tenant } = turn;
  const { from, least = 1, shows, ...plan } = (turn.isPreparing ? sources[0] : random.pick(sources))(turn);
  const type = !shows.volume_type_id && turn.flag() && turn.use('volumeType');
  const size = Math.max(least, 1) + (least < 3 && random.chance(0.2) ? 1 : 0);
  const fields = { size, ...labels(turn), ...(!from?.backup_id && { metadata: newEntries(turn) }) };
  const volume_type_id = type
    ? type.id
    : (model.get('defaultType', tenant.id)?.volume_type_id ??
      model.where('volumeType', 'name', '__DEFAULT__')[0].id);
  return {
    ...plan,
    body: { volume: { ...fields, ...from, ...(type && { volume_type: type.id }) } },
    shows: { ...fields, status: 'available', volume_type_id, ...shows },
    may: type ? plan.may : /Volume type .* could not be found/,
  };
};
