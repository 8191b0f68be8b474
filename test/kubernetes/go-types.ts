/**
 * The types into which gophercloud v2 decodes answers. Go ignores unknown fields and takes null for anything, but a
 * field of another type, or a time in another format, fails the whole call.
 */
const isObject = (value) => typeof value === 'object' && !Array.isArray(value);
const isText = (value) => typeof value === 'string';
const matches = (pattern) => (value) => isText(value) && pattern.test(value);
const seconds = String.raw`^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?`;
const zone = String.raw`(Z|[+-]\d\d:\d\d)`;

const scalars = {
  text: isText,
  int: Number.isInteger,
  float: (value) => typeof value === 'number',
  bool: (value) => typeof value === 'boolean',
  texts: (value) => Array.isArray(value) && value.every(isText),
  object: isObject,
  textMap: (value) => isObject(value) && Object.values(value).every(isText),
  zonedTime: matches(new RegExp(`${seconds}${zone}$`)),
  bareTime: matches(new RegExp(`${seconds}$`)),
  anyTime: matches(new RegExp(`${seconds}${zone}?$`)),
};

const stamps = 'created_at updated_at';
const neutron = (text, more = {}) => ({
  ...more,
  text: `id name description status project_id tenant_id ${text}`,
  int: `revision_number ${more.int ?? ''}`,
  bool: `admin_state_up ${more.bool ?? ''}`,
  texts: `tags ${more.texts ?? ''}`,
  anyTime: stamps,
});
const octavia = (text, more = {}) => ({
  ...more,
  text: `id name description project_id provisioning_status operating_status ${text}`,
  bool: `admin_state_up ${more.bool ?? ''}`,
  texts: `tags ${more.texts ?? ''}`,
});

/** For each type, the fields that have it. A name that is no scalar is another entry here, with `[]` for a list. */
const structs = {
  reference: { text: 'id name' },
  version: { text: 'id status version min_version' },
  token: {
    zonedTime: 'expires_at',
    'service[]': 'catalog',
    'reference[]': 'roles',
    reference: 'project user',
  },
  service: { text: 'id name type', 'endpoint[]': 'endpoints' },
  endpoint: { text: 'id region region_id interface url' },
  extension: { text: 'updated name namespace alias description' },
  server: {
    text: 'id tenant_id user_id name hostId status accessIPv4 accessIPv6 key_name adminPass OS-EXT-AZ:availability_zone OS-EXT-STS:task_state OS-EXT-STS:vm_state OS-DCF:diskConfig',
    int: 'progress OS-EXT-STS:power_state',
    bool: 'locked',
    texts: 'tags server_groups',
    object: 'flavor addresses',
    textMap: 'metadata',
    zonedTime: 'created updated',
    bareTime: 'OS-SRV-USG:launched_at OS-SRV-USG:terminated_at',
    'reference[]': 'security_groups os-extended-volumes:volumes_attached',
  },
  flavor: {
    text: 'id name description',
    int: 'disk ram vcpus OS-FLV-EXT-DATA:ephemeral',
    float: 'rxtx_factor',
    bool: 'os-flavor-access:is_public',
    textMap: 'extra_specs',
  },
  volumeAttachment: { text: 'id device volumeId serverId tag', bool: 'delete_on_termination' },
  image: {
    text: 'id name status container_format disk_format owner visibility checksum file schema',
    int: 'min_disk min_ram size virtual_size',
    bool: 'protected os_hidden',
    texts: 'tags',
    zonedTime: stamps,
  },
  volume: {
    text: 'id status availability_zone name description volume_type snapshot_id source_volid backup_id user_id bootable replication_status',
    int: 'size',
    bool: 'encrypted multiattach',
    textMap: 'metadata volume_image_metadata',
    bareTime: stamps,
    'attachment[]': 'attachments',
  },
  attachment: { text: 'id attachment_id device host_name server_id volume_id', bareTime: 'attached_at' },
  snapshot: {
    text: 'id name description volume_id status os-extended-snapshot-attributes:progress',
    int: 'size',
    textMap: 'metadata',
    bareTime: stamps,
  },
  network: neutron('', { bool: 'shared router:external', texts: 'subnets availability_zone_hints' }),
  subnet: neutron('network_id cidr gateway_ip subnetpool_id', {
    int: 'ip_version',
    bool: 'enable_dhcp',
    texts: 'dns_nameservers service_types',
    'address[]': 'allocation_pools host_routes',
  }),
  address: { text: 'subnet_id ip_address mac_address start end destination nexthop' },
  port: neutron('network_id mac_address device_owner device_id', {
    bool: 'port_security_enabled',
    texts: 'security_groups',
    'address[]': 'fixed_ips allowed_address_pairs',
  }),
  router: neutron('', { bool: 'distributed', gateway: 'external_gateway_info', 'address[]': 'routes' }),
  gateway: { text: 'network_id', bool: 'enable_snat', 'address[]': 'external_fixed_ips' },
  floatingip: neutron('floating_network_id floating_ip_address port_id fixed_ip_address router_id'),
  security_group: neutron('', { bool: 'stateful', 'security_group_rule[]': 'security_group_rules' }),
  security_group_rule: neutron('direction ethertype protocol remote_group_id remote_ip_prefix', {
    int: 'port_range_min port_range_max',
  }),
  provider: { text: 'name description' },
  loadbalancer: octavia('vip_address vip_port_id vip_subnet_id vip_network_id flavor_id provider', {
    anyTime: stamps,
    'listener[]': 'listeners',
    'pool[]': 'pools',
    'address[]': 'additional_vips',
  }),
  listener: octavia('protocol default_pool_id default_tls_container_ref client_authentication', {
    int: 'protocol_port connection_limit timeout_client_data timeout_member_data timeout_member_connect timeout_tcp_inspect',
    texts: 'allowed_cidrs sni_container_refs tls_versions alpn_protocols',
    textMap: 'insert_headers',
    'reference[]': 'loadbalancers l7policies',
  }),
  pool: octavia('lb_algorithm protocol healthmonitor_id', {
    bool: 'tls_enabled',
    object: 'session_persistence',
    healthmonitor: 'healthmonitor',
    'member[]': 'members',
    'reference[]': 'listeners loadbalancers',
  }),
  member: octavia('address subnet_id monitor_address', {
    int: 'protocol_port weight monitor_port',
    bool: 'backup',
    bareTime: stamps,
  }),
  healthmonitor: octavia('type http_method url_path expected_codes domain_name', {
    int: 'delay timeout max_retries max_retries_down',
    float: 'http_version',
    'reference[]': 'pools',
  }),
};

const check = (type, value, path) => {
  if (value === null || value === undefined) return;
  const isList = type.endsWith('[]');
  if (!(isList ? Array.isArray : (scalars[type] ?? isObject))(value))
    throw new Error(`Go cannot decode ${path} as ${type}: ${JSON.stringify(value)}`);
  if (isList) for (const item of value) check(type.slice(0, -2), item, `${path}[]`);
  for (const [fieldType, names] of Object.entries(structs[type] ?? {}))
    for (const name of names.split(' ')) check(fieldType, value[name], `${path}.${name}`);
};

/** Throws if the answer holds a resource, or a list of them, that gophercloud could not decode. */
export const checkGoTypes = (answer) => {
  for (const type of Object.keys(structs)) {
    check(type, answer[type], type);
    check(`${type}[]`, answer[`${type}s`], `${type}s`);
  }
};
