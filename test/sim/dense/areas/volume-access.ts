/** Who has a volume, and on what terms: clients' own attachments, transfers, types and QoS specs. */
import { volume as api } from '../../whole/tenants.ts';
import {
  type Area,
  creation,
  dictionaryActions,
  inApi,
  newEntries,
  on,
  record,
  removal,
  unsupported,
  update,
} from '../action.ts';
import { any, like, without } from '../compare.ts';
import { labels } from './network-model.ts';
import { detach } from './server-model.ts';
import { isIn, mayBoot } from './server-states.ts';
import { snapshotsOf } from './volume-model.ts';
import { checkViews } from './volume-views.ts';
import { actOnVolume } from './volumes.ts';

const kinds = {
  transfer: {
    max: 1,
    list: async ({ read, model }) =>
      (await read(`${api}/volume-transfers/detail?all_tenants=1`)).transfers.map((doc) => ({
        ...doc,
        $project: model.get('volume', doc.volume_id)?.$project,
      })),
    refs: { volume_id: ['volume', 'cascade'] },
  },
  volumeType: {
    path: `${api}/types`,
    key: 'volume_types',
    all: '?is_public=none',
    ignored: ['os-volume-type-access:is_public'],
    details: {
      access: async ({ id, is_public }, { read }) =>
        is_public
          ? []
          : (await read(`${api}/types/${id}/os-volume-type-access`)).volume_type_access.map(
              (each) => each.project_id,
            ),
    },
    refs: { qos_specs_id: ['qos', 'refuse'] },
    isSharedWith: (doc, project) => doc.is_public || doc.access.includes(project),
  },
  defaultType: {
    list: async ({ read }) =>
      (await read(`${api}/default-types`)).default_types.map((doc) => ({ ...doc, id: doc.project_id })),
    refs: { volume_type_id: ['volumeType', 'refuse'] },
  },
  qos: { path: `${api}/qos-specs`, max: 2 },
};

const serverOf = ({ attachments: [first] }) => first?.server_id;
const ofClient = (name, from, shows, value?) =>
  actOnVolume(name, from, (_turn, volume) => ({ value, shows, refused: serverOf(volume) }), { weight: 0.5 });
const held = { status: 'in-use', attachments: [like({ server_id: null })] };
const free = { status: 'available', attachments: [], $attachment: undefined };
const withAttachment = (change) =>
  on('volume', (_turn, volume) => {
    const plan = volume.$attachment && change(volume);
    return plan && { ids: [volume.$attachment], ...plan };
  });

const attachments = {
  ...Object.fromEntries([
    ofClient('os-reserve', 'available', { status: 'attaching' }),
    actOnVolume(
      'os-unreserve',
      'any',
      (_turn, volume) => isIn(volume, 'attaching reserved') && { shows: free },
      { weight: 3 },
    ),
    ofClient(
      'os-attach',
      'available attaching reserved',
      { ...held, $attachment: undefined },
      { host_name: 'x', mountpoint: '/dev/x' },
    ),
    ofClient('os-begin_detaching', 'in-use', { status: 'detaching', attachments: any }),
    ofClient('os-roll_detaching', 'detaching', held),
    actOnVolume(
      'os-detach',
      'any',
      (_turn, volume) => isIn(volume, 'in-use detaching') && { shows: free, refused: serverOf(volume) },
      { weight: 3 },
    ),
    actOnVolume(
      'os-force_detach',
      'any',
      ({ model }, volume) => {
        const server = model.get('server', serverOf(volume));
        return (
          isIn(volume, 'in-use detaching attaching') &&
          (!server || (volume.$isRootOf !== server.id && isIn(server, 'ACTIVE SHUTOFF'))) && {
            effect() {
              Object.assign(detach(volume), free);
              if (server) mayBoot(server);
            },
          }
        );
      },
      { isAdmins: true, weight: 0.5 },
    ),
  ]),
  createAttachment: on(
    'volume',
    (_turn, volume) => ({
      body: { attachment: { volume_uuid: volume.id } },
      refused: volume.status !== 'available',
      effect: ({ attachment }) => Object.assign(volume, { status: 'reserved', $attachment: attachment.id }),
    }),
    { weight: 0.5 },
  ),
  updateAttachment: withAttachment(
    (volume) =>
      volume.status === 'reserved' && {
        body: { attachment: { connector: { host: 'x' } } },
        effect: () => Object.assign(volume, { status: 'attaching' }),
      },
  ),
  actOnAttachment: withAttachment((volume) => ({
    body: { 'os-complete': null },
    effect: () => Object.assign(volume, held),
  })),
  deleteAttachment: withAttachment((volume) => ({ effect: () => Object.assign(volume, free) })),
};

const transfers = {
  createTransfer: creation(
    'transfer',
    'transfer',
    (turn, volume, no_snapshots = turn.random.chance(0.3)) => ({
      fields: { volume_id: volume.id, name: turn.name(), no_snapshots },
      refused: [volume, ...(no_snapshots ? [] : snapshotsOf(turn.model, volume))].some(
        ({ status }) => status !== 'available',
      ),
      effect(doc, { transfer }) {
        doc.$key = transfer.auth_key;
        volume.status = 'awaiting-transfer';
      },
    }),
    'volume',
  ),
  deleteTransfer: {
    ...removal('transfer', ({ model }, { volume_id }) => ({
      effect: () => Object.assign(model.get('volume', volume_id), free),
    })),
    weight: 1,
  },
  acceptTransfer: on(
    'transfer',
    ({ model, other, random, alien }, transfer) => {
      const [volume, isForged] = [model.get('volume', transfer.volume_id), random.chance(0.2)];
      const snapshots = transfer.no_snapshots ? [] : snapshotsOf(model, volume);
      return (
        !alien && {
          by: other.caller,
          body: { accept: { auth_key: isForged ? 'wrong' : transfer.$key } },
          refused: isForged || snapshots.some(({ status }) => status !== 'available'),
          effect() {
            for (const doc of [volume, ...snapshots])
              Object.assign(doc, {
                [model.kinds[doc.$kind].projectField]: other.id,
                user_id: other.caller.id,
              });
            Object.assign(volume, free, {
              timeline: any,
              $points: {},
              $transfers: (volume.$transfers ?? 0) + 1,
            });
            model.drop(transfer);
          },
        }
      );
    },
    { ends: true, weight: 3 },
  ),
};

const limitOf = (turn) =>
  turn.some({
    total_iops_sec: String(100 + turn.number()),
    total_iops_sec_per_gb: String(100 + turn.number()),
    red: turn.name(),
  });
const associating = (change, isRefused?) =>
  on('qos', (turn, qos) => {
    const type = turn.use('volumeType');
    return {
      query: `vol_type_id=${type.id}`,
      effect: () => change(type, qos),
      refused: isRefused?.(type, qos),
    };
  });

const types = {
  ...record('Type', 'volumeType', 'volume_type', {
    create: (turn) => ({
      fields: { ...labels(turn), is_public: turn.random.chance(0.6), extra_specs: newEntries(turn) },
    }),
    change(turn, type) {
      const isDefault = turn.model.where('defaultType', 'volume_type_id', type.id).length > 0;
      const fields = turn.some({ ...labels(turn), is_public: turn.flag() || isDefault });
      // A public type does not show who had access to it.
      return { fields, shows: { access: 'is_public' in fields ? any : type.access } };
    },
  }),
  actOnType: update(
    'volumeType',
    undefined,
    ({ tenant: { id } }, { access, is_public }) =>
      !is_public && {
        body: { [access.includes(id) ? 'removeProjectAccess' : 'addProjectAccess']: { project: id } },
        shows: { access: access.includes(id) ? without(access, id) : [...access, id] },
      },
  ),
  ...dictionaryActions('mergeExtraSpecs - setExtraSpec deleteExtraSpec', 'volumeType', 'extra_specs'),
  ...unsupported(
    'createTypeEncryption',
    () => ({ body: { encryption: { provider: 'luks' } } }),
    'volumeType',
  ),
  setDefaultType: on(
    'volumeType',
    ({ model, tenant }, type) =>
      type.is_public && {
        ids: [tenant.id],
        body: { default_type: { volume_type: type.id } },
        effect: () =>
          Object.assign(model.get('defaultType', tenant.id) ?? model.add('defaultType', { id: tenant.id }), {
            volume_type_id: type.id,
          }),
      },
  ),
  unsetDefaultType: {
    plan: (turn) =>
      removal('defaultType', () => ({ ids: [turn.tenant.id] })).plan(turn, turn.own('defaultType')),
  },
  ...record('Qos', 'qos', 'qos_specs', {
    create(turn) {
      const [name, specs] = [turn.name(), limitOf(turn)];
      return { body: { qos_specs: { name, ...specs } }, shows: { name, specs } };
    },
    remove: ({ model, flag }, { id }) =>
      flag()
        ? {}
        : {
            query: 'force=true',
            refused: false,
            effect: () =>
              model
                .where('volumeType', 'qos_specs_id', id)
                .map((type) => Object.assign(type, { qos_specs_id: null })),
          },
  }),
  setQosKeys: update('qos', undefined, (turn, qos) => {
    const specs = limitOf(turn);
    return { body: { qos_specs: specs }, shows: { specs: { ...qos.specs, ...specs } } };
  }),
  unsetQosKeys: update('qos', undefined, (_turn, { specs }) => ({
    body: { keys: ['total_iops_sec'] },
    shows: { specs: { ...specs, total_iops_sec: undefined } },
    refused: !specs.total_iops_sec,
  })),
  associateQos: associating(
    (type, { id }) => Object.assign(type, { qos_specs_id: id }),
    ({ qos_specs_id }, { id }) => qos_specs_id && qos_specs_id !== id,
  ),
  disassociateQos: associating(
    (type, { id }) => type.qos_specs_id === id && Object.assign(type, { qos_specs_id: null }),
  ),
  disassociateAllQos: on(
    'qos',
    ({ model }, { id }) => ({
      effect: () =>
        model
          .where('volumeType', 'qos_specs_id', id)
          .map((type) => Object.assign(type, { qos_specs_id: null })),
    }),
    { weight: 0.4 },
  ),
};

export const volumeAccess: Area = {
  kinds,
  probe: checkViews,
  actions: inApi('volume ', { ...attachments, ...transfers, ...types }),
};
