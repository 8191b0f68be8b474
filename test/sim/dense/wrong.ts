/**
 * Requests of Compute, Block Storage and restores that differ in one point from one that must be accepted, and must be refused.
 * A few are sent just before it, and the comparison after it shows that they have changed nothing.
 */
import { admin, isRefused } from '../whole/site.ts';
import { compute, volume } from '../whole/tenants.ts';
import { rootVolumeOf, volumesOf } from './disks.ts';
import { send } from './routes.ts';

const sentMax = 3;
const nobody = '00000000-0000-4000-8000-000000000000';

/** `$with` replaces parts of the plan. `$under` prepares the cloud, and resolves with what sets it back. */
const instead = (parts: object) => ({ $with: parts });
const at = (version: string) => instead({ headers: { 'openstack-api-version': version } });

const userLimit = (name: string, limit = 0) => ({
  async $under({ must, tenant }) {
    const path = `${compute}/os-quota-sets/${tenant.id}?user_id=${tenant.caller.id}`;
    await must('PUT', path, { quota_set: { [name]: limit, force: true } });
    return () => must('DELETE', path);
  },
});

const volumeLimit = (name: string, limit = 0) => ({
  async $under({ must, tenant }) {
    const set = (to) => must('PUT', `${volume}/os-quota-sets/${tenant.id}`, { quota_set: { [name]: to } });
    await set(limit);
    return () => set(-1);
  },
});

const reservedHosts = {
  async $under({ must, cloud, other, name }) {
    const { aggregate } = await must('POST', `${compute}/os-aggregates`, { aggregate: { name: name() } });
    const path = `${compute}/os-aggregates/${aggregate.id}`;
    const forAll = async (action) => {
      for (const { name: host } of cloud.site.boxes)
        await must('POST', `${path}/action`, { [action]: { host } });
    };
    await must('POST', `${path}/action`, { set_metadata: { metadata: { filter_tenant_id: other.id } } });
    await forAll('add_host');
    return () => forAll('remove_host').then(() => must('DELETE', path));
  },
};

/** Unless it is shelved, a server then has no other host to go to. */
const barredHosts = (change: object, undo: object) => ({
  async $under({ must, model }) {
    const setAll = async (body) => {
      for (const { id } of model.where('service', 'status', 'enabled'))
        await must('PUT', `${compute}/os-services/${id}`, body);
    };
    await setAll(change);
    return () => setAll(undo);
  },
});
const noHost = [
  reservedHosts,
  barredHosts({ status: 'disabled' }, { status: 'enabled' }),
  barredHosts({ forced_down: true }, { forced_down: false }),
];

/** One variant for each resource of the kind that the tenant may not use. */
const foreign = ({ model, tenant }, kind: string, make) =>
  model
    .all(
      kind,
      (doc) => doc.$project !== tenant.id && !model.kinds[kind].isSharedWith?.(doc, tenant.id, model),
    )
    .slice(0, 1)
    .map(({ id }) => make(id));
const own = ({ model, tenant }, kind: string, fits, make) =>
  model
    .all(kind, (doc) => doc.$project === tenant.id && fits(doc))
    .slice(0, 1)
    .map(make);
const namesake = ({ model }, kind: string, doc?) =>
  model
    .all(kind, (each) => each !== doc)
    .slice(0, 1)
    .map(({ name }) => ({ name }));
const typeNameOf = ({ model }, id) => model.get('volumeType', id)?.name;

const createServer = (turn, _doc, asked) => {
  const mapped = (...more) => ({
    block_device_mapping_v2: [
      ...(asked.block_device_mapping_v2 ?? []),
      ...more.map((each) => ({ destination_type: 'volume', boot_index: -1, ...each })),
    ],
  });
  const booting = (source_type, uuid) => ({
    imageRef: undefined,
    block_device_mapping_v2: [{ source_type, destination_type: 'volume', uuid, boot_index: 0 }],
  });
  const isFree = ({ status }) => status === 'available';
  const existing = ({ id }) => ({ source_type: 'volume', uuid: id });
  const hinted = (hints) => instead({ body: { server: asked, 'os:scheduler_hints': hints } });
  const { name: host } = turn.cloud.site.boxes[0];
  return [
    { key_name: 'unknown' },
    { user_data: 'not base64!' },
    { availability_zone: 'nowhere' },
    { host },
    { availability_zone: `nova:${host}` },
    { min_count: 2, max_count: 1 },
    { max_count: 2, hostname: 'twin' },
    { metadata: { red: 'x' }, ...userLimit('metadata_items') },
    ...['instances', 'cores', 'ram'].map((name) => userLimit(name)),
    mapped({ source_type: 'blank' }),
    mapped({ source_type: 'blank', volume_size: 1, boot_index: 2 }),
    mapped({ source_type: 'blank', destination_type: 'local', volume_size: 9 }),
    mapped({ source_type: 'blank', destination_type: 'local', volume_size: 999, guest_format: 'swap' }),
    ...own(turn, 'volume', isFree, (each) => mapped(existing(each), existing(each))),
    ...own(
      turn,
      'volume',
      (each) => isFree(each) && each.bootable === 'false',
      ({ id }) => booting('volume', id),
    ),
    ...own(
      turn,
      'port',
      ({ device_id }) => device_id,
      ({ id }) => ({ networks: [{ port: id }] }),
    ),
    ...foreign(turn, 'volume', (id) => mapped(existing({ id }))),
    ...foreign(turn, 'snapshot', (uuid) => mapped({ source_type: 'snapshot', uuid })),
    ...foreign(turn, 'volumeType', (volume_type) =>
      mapped({ source_type: 'blank', volume_size: 1, volume_type }),
    ),
    ...foreign(turn, 'flavor', (flavorRef) => ({ flavorRef })),
    ...foreign(turn, 'keyPair', (key_name) => ({ key_name })),
    ...foreign(turn, 'serverGroup', (group) => hinted({ group })),
    ...foreign(turn, 'server', (id) => hinted({ same_host: [id] })),
    ...own(
      turn,
      'serverGroup',
      () => true,
      ({ id, members }) => ({
        ...hinted({ group: id }),
        ...userLimit('server_group_members', members.length),
      }),
    ),
  ];
};

const createVolume = (turn, _doc, asked) => {
  const source = turn.touched.find(({ id }) =>
    [asked.snapshot_id, asked.source_volid, asked.backup_id].includes(id),
  );
  const type = typeNameOf(turn, asked.volume_type);
  return [
    { size: 0 },
    { availability_zone: 'nowhere' },
    { multiattach: true },
    volumeLimit('per_volume_gigabytes', (asked.size ?? 1) - 1),
    source && { imageRef: turn.tenant.imageId },
    source?.size > 1 && { size: source.size - 1 },
    ...(type ? [volumeLimit(`volumes_${type}`), volumeLimit(`gigabytes_${type}`)] : []),
    ...foreign(turn, 'volumeType', (volume_type) => ({ volume_type })),
    ...foreign(turn, 'snapshot', (snapshot_id) => instead({ body: { volume: { snapshot_id } } })),
    ...foreign(turn, 'volume', (source_volid) => instead({ body: { volume: { source_volid } } })),
    ...foreign(turn, 'backup', (backup_id) => instead({ body: { volume: { backup_id } } })),
  ];
};

const moving = (_turn, server) => [
  { host: server['OS-EXT-SRV-ATTR:host'] },
  { host: 'nowhere' },
  instead({ body: { evacuate: {} } }),
  ...noHost,
];
const oneItem = () => [instead({ body: { meta: { other: 'x' } } })];
const belowUse = ({ used }, name: string, more?) =>
  used[name] > 0 && instead({ body: { quota_set: { [name]: used[name] - 1 } }, ...more });

/** By title. The fields of a variant are merged into the body, below its key if it has only one. */
const variants = {
  'compute createServer': createServer,
  'compute actOnServer:rebuild': (turn, server, { imageRef }) => [
    { key_name: 'unknown' },
    { user_data: 'not base64!' },
    { metadata: { red: 'x' }, ...userLimit('metadata_items') },
    !server.image &&
      rootVolumeOf(turn.model, server)?.volume_image_metadata?.image_id !== imageRef &&
      at('compute 2.92'),
    ...foreign(turn, 'image', (id) => ({ imageRef: id })),
  ],
  'compute actOnServer:resize': (turn, server, { flavorRef }) => {
    const { vcpus, ram } = turn.model.get('flavor', flavorRef);
    return [
      ...turn.model.where('flavor', 'name', server.flavor.original_name).map(({ id }) => ({ flavorRef: id })),
      ...foreign(turn, 'flavor', (id) => ({ flavorRef: id })),
      // The user's other servers would only add to the use.
      server.user_id === turn.tenant.caller.id &&
        vcpus > server.flavor.vcpus &&
        userLimit('cores', vcpus - 1),
      server.user_id === turn.tenant.caller.id && ram > server.flavor.ram && userLimit('ram', ram - 1),
    ];
  },
  'compute actOnServer:migrate': moving,
  'compute actOnServer:os-migrateLive': moving,
  'compute actOnServer:unshelve': ({ cloud }) => [
    instead({ body: { unshelve: { host: cloud.site.boxes[0].name } } }),
    instead({ body: { unshelve: { availability_zone: 'nowhere' } } }),
    ...noHost,
  ],
  'compute actOnServer:rescue': (turn, server) => [
    !server.image && at('compute 2.86'),
    ...foreign(turn, 'image', (id) => ({ rescue_image_ref: id })),
  ],
  'compute actOnServer:reboot': () => [{ type: 'WARM' }],
  'compute actOnServer:createImage': () => [{ metadata: { red: 'x' }, ...userLimit('metadata_items') }],
  'compute attachVolume': (turn, server) => [
    ...volumesOf(turn.model, server).map(({ id }) => ({ volumeId: id })),
    ...foreign(turn, 'volume', (volumeId) => ({ volumeId })),
  ],
  'compute attachInterface': (turn) =>
    foreign(turn, 'port', (port_id) => instead({ body: { interfaceAttachment: { port_id } } })),
  'compute detachInterface': (turn, { id }) =>
    own(
      turn,
      'port',
      ({ device_id }) => device_id !== id,
      (port) => instead({ ids: [id, port.id] }),
    ),
  'compute detachVolume': (turn, { id }) =>
    own(
      turn,
      'volume',
      ({ attachments }) => attachments[0]?.server_id !== id,
      (other) => instead({ ids: [id, other.id] }),
    ),
  'compute updateMetadata': (_turn, { metadata }) => [
    { extra: 'x', ...userLimit('metadata_items', Object.keys(metadata).length) },
  ],
  'compute setMetadataItem': oneItem,
  'compute replaceTags': () => [instead({ body: { tags: ['a,b'] } })],
  'compute createFlavor': (turn) => [...namesake(turn, 'flavor'), { id: 'small' }, { ram: 0 }],
  'compute setExtraSpecs': () => [
    { 'shoal:root_disk': 'tape' },
    { 'hw:unknown': '1' },
    { 'quota:cpu_shares': '1' },
  ],
  'compute changeFlavorAccess': (_turn, _flavor, _asked, { body }) => [
    { tenant: nobody },
    instead({
      body: { [body.addTenantAccess ? 'removeTenantAccess' : 'addTenantAccess']: Object.values(body)[0] },
    }),
    body.addTenantAccess && instead({ ids: ['small'] }),
  ],
  'compute createKeyPair': (turn) => [
    ...own(
      turn,
      'keyPair',
      () => true,
      ({ name }) => ({ name }),
    ),
    { public_key: 'no key' },
    { name: 'a/b' },
    { user_id: turn.other.caller.id },
    userLimit('key_pairs', turn.model.where('keyPair', '$project', turn.tenant.id).length),
  ],
  'compute deleteKeyPair': ({ other, tenant }) => [
    instead({ by: other.caller, query: `user_id=${tenant.caller.id}` }),
  ],
  'compute createServerGroup': () => [
    { policy: 'affinity', rules: { max_server_per_host: 2 } },
    userLimit('server_groups'),
  ],
  'compute createAggregate': () => [{ availability_zone: 'a:b' }],
  'compute actOnAggregate': (_turn, _doc, asked, { body }) =>
    asked.host
      ? [{ host: 'nowhere' }, instead({ body: { [body.add_host ? 'remove_host' : 'add_host']: asked } })]
      : [],
  'compute updateQuotas': (_turn, quota) =>
    ['instances', 'server_groups'].map((name) => belowUse(quota, name)),
  'volume updateQuotas': (_turn, quota) => [
    { unknown: 1 },
    { volumes: -2 },
    belowUse(quota, 'volumes', { query: 'skip_validation=false' }),
  ],
  'volume createVolume': createVolume,
  'volume deleteVolume': () => [instead({ query: 'force=true&cascade=true' })],
  'volume actOnVolume:os-extend': (_turn, { status }, { new_size }) => [
    volumeLimit('per_volume_gigabytes', new_size - 1),
    status === 'in-use' && at('volume 3.41'),
  ],
  'volume actOnVolume:os-retype': (turn, _doc, { new_type }) => [
    volumeLimit(`volumes_${typeNameOf(turn, new_type)}`),
    ...foreign(turn, 'volumeType', (id) => ({ new_type: id })),
  ],
  'volume actOnVolume:os-reimage': (turn) => foreign(turn, 'image', (image_id) => ({ image_id })),
  'volume actOnVolume:os-volume_upload_image': () => [{ visibility: 'public' }, { disk_format: 'vmdk' }],
  'volume actOnVolume:os-detach': () => [instead({ body: { 'os-detach': { attachment_id: nobody } } })],
  'volume actOnVolume:os-force_detach': (_turn, { status }) => [
    instead({ body: { 'os-force_detach': { attachment_id: nobody } } }),
    status === 'in-use' && instead({ body: { 'os-reset_status': { status: 'available' } } }),
  ],
  'volume setVolumeMetadataItem': oneItem,
  'volume createSnapshot': (turn, { status, volume_type_id }) => [
    status === 'in-use' && { force: false, ...at('volume 3.65') },
    volumeLimit(`snapshots_${typeNameOf(turn, volume_type_id)}`),
  ],
  'volume createBackup': (turn, { id }) =>
    own(
      turn,
      'snapshot',
      ({ volume_id }) => volume_id !== id,
      (other) => ({ snapshot_id: other.id }),
    ),
  'volume restoreBackup': (turn, backup) => [
    ...foreign(turn, 'volume', (volume_id) => ({ volume_id })),
    ...own(
      turn,
      'volume',
      ({ size }) => size < backup.size,
      ({ id }) => ({ volume_id: id }),
    ),
  ],
  'volume createType': (turn) => [...namesake(turn, 'volumeType'), { name: ' ' }],
  'volume updateType': (turn, type) => [
    ...namesake(turn, 'volumeType', type),
    instead({
      ids: [turn.model.where('volumeType', 'name', '__DEFAULT__')[0].id],
      body: { volume_type: { is_public: false } },
    }),
  ],
  'volume deleteType': ({ model }) => [
    instead({ ids: [model.where('volumeType', 'name', '__DEFAULT__')[0].id] }),
  ],
  'volume actOnType': (_turn, _type, asked, { body }) => [
    instead({ body: { [body.addProjectAccess ? 'removeProjectAccess' : 'addProjectAccess']: asked } }),
  ],
  'volume setDefaultType': (turn) => foreign(turn, 'volumeType', (volume_type) => ({ volume_type })),
  'volume setQosKeys': () => [{ consumer: 'nobody' }, { total_iops_sec: 'many' }],
  'cluster lockServerPoint': () => [instead({ body: { for: '9999d' } })],
  'cluster rewindServer': () => [{ to: '2001-01-01T00:00:00Z' }, { as: undefined, newInstance: true }],
  'cluster rewindVolume': () => [{ to: '2001-01-01T00:00:00Z' }, { stopped: true }],
  'cluster startRestore': ({ other, model }, _backup, { kind, name }) =>
    kind === 'project'
      ? [{ into: undefined, as: 'twin' }]
      : [
          { into: other.id },
          { project: other.id },
          { as: ' padded' },
          kind !== 'server' && { stopped: true },
          // It would overwrite the original.
          kind !== 'bucket' &&
            model.get(kind, name)?.$project !== other.id &&
            model.get(kind, name) && { as: undefined },
        ],
  'cluster forkProject': ({ other }) => [
    { project: other.id },
    { as: other.name },
    { at: '2001-01-01T00:00:00Z' },
  ],
};

export const sendWrong = async (turn, caller, ids: string[], plan, doc): Promise<void> => {
  const { title, random, tenant } = turn;
  const keys = Object.keys(plan.body ?? {});
  const key = keys.length > 0 && typeof plan.body[keys[0]] === 'object' ? keys[0] : undefined;
  const asked = key ? plan.body[key] : plan.body;
  const all = [
    ...(variants[title]?.(turn, doc, asked, plan) ?? []),
    // The routes of these actions are open to members.
    turn.isAdmins &&
      caller === admin &&
      /actOn(Server|Volume):/.test(title) &&
      instead({ by: tenant.caller }),
  ].filter(Boolean);
  for (const { $with, $under, ...fields } of random.sample(all, sentMax)) {
    const merged = Object.keys(fields).length > 0 && { ...asked, ...fields };
    const wrong = {
      ...plan,
      ...(merged && { body: key ? { ...plan.body, [key]: merged } : merged }),
      ...$with,
    };
    const undo = await $under?.(turn);
    const answer = await send(turn, wrong.by ?? caller, wrong.ids ?? ids, wrong);
    turn.judge(
      !isRefused(answer) &&
        answer.status !== 501 &&
        `its wrong variant ${JSON.stringify([fields, $with, $under && 'under a limit'])} gets ${answer.status} ${answer.text.slice(0, 200)}`,
    );
    await undo?.();
  }
};
