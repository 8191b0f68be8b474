/** Servers: made, shown, changed, acted on, deleted. */
import { type Static, Type } from 'typebox';
import { Metadata } from './metadata.ts';
import {
  Address,
  Count,
  call,
  computeRoute,
  DiskConfig,
  Flag,
  Link,
  Listed,
  Name,
  Nullable,
  Since,
  Strict,
  Tag,
  Tags,
  Text,
  Uuid,
  Wrapped,
} from './schema.ts';
import { Versioned } from './versions.ts';

const legacyDeviceFields = {
  device_name: Type.Optional(Nullable(Type.String({ minLength: 1, maxLength: 255, pattern: '^[\\w./-]*$' }))),
  virtual_name: Type.Optional(Text),
  volume_id: Type.Optional(Uuid),
  snapshot_id: Type.Optional(Uuid),
  volume_size: Type.Optional(Count(1)),
  delete_on_termination: Type.Optional(Flag),
  no_device: Type.Optional(Type.Unknown()),
  connection_info: Type.Optional(Type.String()),
};
const LegacyBlockDevice = Type.Object(legacyDeviceFields, Strict);
export type LegacyBlockDevice = Static<typeof LegacyBlockDevice>;

export const BlockDevice = Type.Object(
  {
    ...legacyDeviceFields,
    uuid: Type.Optional(Nullable(Text)),
    image_id: Type.Optional(Uuid),
    source_type: Type.Optional(Type.Enum(['volume', 'image', 'snapshot', 'blank'])),
    destination_type: Type.Optional(Type.Enum(['local', 'volume'])),
    guest_format: Type.Optional(Text),
    device_type: Type.Optional(Text),
    disk_bus: Type.Optional(Text),
    boot_index: Type.Optional(Nullable(Type.Union([Type.Integer(), Type.String({ pattern: '^-?[0-9]+$' })]))),
    tag: Since(32, Tag),
    volume_type: Since(67, Nullable(Text)),
  },
  Strict,
);
export type BlockDevice = Static<typeof BlockDevice>;

const Nic = Type.Object(
  {
    uuid: Type.Optional(Type.String()),
    port: Type.Optional(Nullable(Type.String())),
    fixed_ip: Type.Optional(Type.String()),
    tag: Since(32, Tag),
  },
  Strict,
);

/** Files for the guest. `contents` is Base64. */
export const Personality = Type.Array(
  Type.Object({ path: Type.String({ minLength: 1 }), contents: Type.String() }, Strict),
);
export type Personality = Static<typeof Personality>;

/** The fields that an update changes, and that a create or rebuild may set. */
export const serverFields = {
  accessIPv4: Type.Optional(Address('ipv4')),
  accessIPv6: Type.Optional(Address('ipv6')),
  'OS-DCF:diskConfig': Type.Optional(DiskConfig),
  description: Since(19, Nullable(Text)),
  hostname: Since(90, Type.String({ pattern: '^[a-zA-Z0-9][a-zA-Z0-9-]{0,61}[a-zA-Z0-9]$' })),
};

export const CreateServer = Type.Object(
  {
    server: Type.Object(
      {
        name: Name,
        imageRef: Type.Optional(Type.String({ maxLength: 255 })),
        flavorRef: Type.Union([Type.String({ minLength: 1, maxLength: 255 }), Type.Integer()]),
        key_name: Type.Optional(Nullable(Type.String({ maxLength: 255 }))),
        user_data: Type.Optional(Nullable(Type.String({ maxLength: 65535 }))),
        metadata: Type.Optional(Metadata),
        config_drive: Type.Optional(Nullable(Flag)),
        min_count: Type.Optional(Count(1)),
        max_count: Type.Optional(Count(1)),
        return_reservation_id: Type.Optional(Flag),
        availability_zone: Type.Optional(Nullable(Type.String({ maxLength: 255 }))),
        adminPass: Type.Optional(Type.String({ maxLength: 255 })),
        ...serverFields,
        security_groups: Type.Optional(
          Type.Array(Type.Object({ name: Type.Optional(Type.String({ maxLength: 255 })) }, Strict)),
        ),
        networks: Type.Optional(
          Versioned({ requiredSince: 37 }, Type.Union([Type.Enum(['auto', 'none']), Type.Array(Nic)])),
        ),
        block_device_mapping: Type.Optional(Type.Array(LegacyBlockDevice)),
        block_device_mapping_v2: Type.Optional(Type.Array(BlockDevice)),
        personality: Type.Optional(Versioned({ until: 56 }, Personality)),
        tags: Since(52, Tags),
        trusted_image_certificates: Since(63, Nullable(Type.Array(Text, { minItems: 1, maxItems: 50 }))),
        host: Since(74, Name),
        hypervisor_hostname: Since(74, Name),
      },
      Strict,
    ),
    'os:scheduler_hints': Type.Optional(Type.Record(Type.String(), Type.Unknown())),
    'OS-SCH-HNT:scheduler_hints': Type.Optional(Type.Record(Type.String(), Type.Unknown())),
  },
  Strict,
);
export type CreateServer = Static<typeof CreateServer>;

export const UpdateServer = Wrapped('server', { name: Type.Optional(Name), ...serverFields });
export type UpdateServer = Static<typeof UpdateServer>;

/** Exactly one key: the action's name. */
export const ServerAction = Type.Record(Type.String(), Type.Unknown(), {
  minProperties: 1,
  maxProperties: 1,
});

const ServerAnswer = Type.Object({ server: Type.Record(Type.String(), Type.Unknown()) });

export const serverRoutes = {
  listServers: computeRoute({
    name: 'listServers',
    method: 'GET',
    path: '/v2.1/servers',
    policy: 'project',
    answer: Type.Object({ servers: Type.Array(Listed), servers_links: Type.Optional(Type.Array(Link)) }),
    status: 200,
  }),
  listServersDetail: computeRoute({
    name: 'listServersDetail',
    method: 'GET',
    path: '/v2.1/servers/detail',
    policy: 'project',
    answer: Type.Object({
      servers: Type.Array(Type.Record(Type.String(), Type.Unknown())),
      servers_links: Type.Optional(Type.Array(Link)),
    }),
    status: 200,
  }),
  createServer: computeRoute({
    name: 'createServer',
    method: 'POST',
    path: '/v2.1/servers',
    policy: 'member',
    body: CreateServer,
    status: 202,
  }),
  showServer: computeRoute({
    name: 'showServer',
    method: 'GET',
    path: '/v2.1/servers/:serverId',
    policy: 'project',
    answer: ServerAnswer,
    status: 200,
  }),
  updateServer: computeRoute({
    name: 'updateServer',
    method: 'PUT',
    path: '/v2.1/servers/:serverId',
    policy: 'member',
    body: UpdateServer,
    answer: ServerAnswer,
    status: 200,
  }),
  deleteServer: computeRoute({
    name: 'deleteServer',
    method: 'DELETE',
    path: '/v2.1/servers/:serverId',
    policy: 'member',
    status: 204,
  }),
  actOnServer: computeRoute({
    name: 'actOnServer',
    method: 'POST',
    path: '/v2.1/servers/:serverId/action',
    policy: 'member',
    body: ServerAction,
    status: 202,
  }),
  listAddresses: computeRoute({
    name: 'listAddresses',
    method: 'GET',
    path: '/v2.1/servers/:serverId/ips',
    policy: 'project',
    answer: Type.Object({ addresses: Type.Record(Type.String(), Type.Unknown()) }),
    status: 200,
  }),
  showAddresses: computeRoute({
    name: 'showAddresses',
    method: 'GET',
    path: '/v2.1/servers/:serverId/ips/:network',
    policy: 'project',
    status: 200,
  }),
  showDiagnostics: call('showDiagnostics', 'GET /servers/:serverId/diagnostics', 'admin'),
  showTopology: call('showTopology', 'GET /servers/:serverId/topology', 'project', { since: 78 }),
} as const;
