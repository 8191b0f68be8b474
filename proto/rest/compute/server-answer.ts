/** A server as answers show it. */
import { type Static, Type } from 'typebox';
import {
  Bool,
  Dictionary,
  each,
  Int,
  Links,
  ListOf,
  MapOf,
  Null,
  optional,
  Str,
  StrOrNull,
  Strs,
} from '../answer.ts';

export const ServerBrief = Type.Object({ ...each(Str, 'id', 'name'), links: Links });

export const PlainAddress = Type.Object({ version: Int, addr: Str });
const addressDetails = {
  'OS-EXT-IPS:type': Type.Enum(['fixed', 'floating']),
  'OS-EXT-IPS-MAC:mac_addr': Str,
};
const Address = Type.Object({ ...PlainAddress.properties, ...addressDetails });
export type Address = Static<typeof Address>;

const SecurityGroups = ListOf({ name: Str });

const common = {
  ...ServerBrief.properties,
  ...each(Str, 'status', 'tenant_id', 'user_id', 'hostId', 'created', 'updated', 'accessIPv4', 'accessIPv6'),
  'OS-DCF:diskConfig': Str,
  metadata: Dictionary,
  /** Empty for a server that boots from a volume. */
  image: Type.Union([Type.Object({ id: Str, links: Links }), Type.Literal('')]),
  /** Its id and links up to 2.46, and then the rest. */
  flavor: Type.Object(
    optional({
      ...each(Str, 'id', 'original_name'),
      ...each(Int, 'vcpus', 'ram', 'disk', 'ephemeral', 'swap'),
      links: Links,
      extra_specs: Dictionary,
    }),
  ),
  ...optional({
    progress: Int,
    fault: Type.Object({ code: Int, ...each(Str, 'message', 'created') }),
    security_groups: SecurityGroups,
    locked: Bool,
    ...each(StrOrNull, 'locked_reason', 'description'),
    ...each(Strs, 'tags', 'server_groups'),
    trusted_image_certificates: Null,
    'OS-EXT-SRV-ATTR:hostname': Str,
    // The rest is for admins.
    ...each(StrOrNull, 'OS-EXT-SRV-ATTR:host', 'OS-EXT-SRV-ATTR:hypervisor_hostname'),
    ...each(StrOrNull, 'OS-EXT-SRV-ATTR:user_data', 'OS-EXT-SRV-ATTR:root_device_name'),
    ...each(Str, 'OS-EXT-SRV-ATTR:instance_name', 'OS-EXT-SRV-ATTR:reservation_id'),
    ...each(Str, 'OS-EXT-SRV-ATTR:kernel_id', 'OS-EXT-SRV-ATTR:ramdisk_id', 'host_status'),
    'OS-EXT-SRV-ATTR:launch_index': Int,
  }),
};

const details = {
  ...each(Str, 'config_drive', 'OS-EXT-AZ:availability_zone', 'OS-EXT-STS:vm_state'),
  ...each(
    StrOrNull,
    'key_name',
    'OS-EXT-STS:task_state',
    'OS-SRV-USG:launched_at',
    'OS-SRV-USG:terminated_at',
  ),
  'OS-EXT-STS:power_state': Int,
  'os-extended-volumes:volumes_attached': ListOf({ id: Str, delete_on_termination: Type.Optional(Bool) }),
};

export const Server = Type.Object({ ...common, ...details, addresses: MapOf(Type.Array(Address)) });
export type Server = Static<typeof Server>;

/** After an update or a rebuild. The details come from 2.75 on. */
export const UpdatedServer = Type.Object({
  ...common,
  ...optional({ ...details, adminPass: Str, user_data: StrOrNull }),
  addresses: MapOf(ListOf({ ...PlainAddress.properties, ...optional(addressDetails) })),
});

/** With `return_reservation_id`, the answer has that id instead of the server. */
export const ServerCreated = Type.Object(
  optional({
    server: Type.Object({
      ...each(Str, 'id', 'OS-DCF:diskConfig', 'adminPass'),
      links: Links,
      security_groups: SecurityGroups,
    }),
    reservation_id: Str,
  }),
);

/** Most actions answer without a body, and the others with one of these fields. */
export const ActionResult = Type.Object(
  optional({
    ...each(Str, 'output', 'image_id', 'adminPass'),
    console: Type.Object(each(Str, 'type', 'url')),
    server: UpdatedServer,
  }),
);
