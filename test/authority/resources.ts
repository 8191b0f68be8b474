/** A project's real resources. Each is made when a request first names it as `$name`. */
import { until } from '../until.ts';

/** In the name or content of every resource of the victim. */
export const secretMark = 'victims-secret';
const [compute, volume, network, identity] = ['/compute/v2.1', '/volume/v3', '/network/v2.0', '/identity/v3'];
const lbaas = '/load-balancer/v2/lbaas';
export const userData = btoa('the script of a tenant');
let serial = 0;

/** What the admin offers to all projects, and room for the tests. */
export const addCommons = async ({ must, admin }, projects) => {
  const post = async (kind, fields) =>
    (await must(admin, 'POST', `${network}/${kind}s`, { [kind]: fields }))[kind].id;
  const external = await post('network', { name: 'outside', 'router:external': true });
  await post('subnet', { network_id: external, ip_version: 4, cidr: '198.18.0.0/20', enable_dhcp: false });
  const image = { name: 'common', disk_format: 'raw', container_format: 'bare', visibility: 'public' };
  const { id: publicImage } = await must(admin, 'POST', '/image/v2/images', image);
  await must(admin, 'PUT', `/image/v2/images/${publicImage}/file`, 'x'.repeat(512));
  const unlimited = (names) => Object.fromEntries(names.split(' ').map((name) => [name, -1]));
  for (const id of projects) {
    await must(admin, 'PUT', `${compute}/os-quota-sets/${id}`, {
      quota_set: unlimited('instances cores ram server_groups'),
    });
    await must(admin, 'PUT', `${volume}/os-quota-sets/${id}`, {
      quota_set: unlimited('volumes gigabytes snapshots backups backup_gigabytes'),
    });
    const quota = unlimited(
      'network subnet subnetpool port router floatingip security_group security_group_rule rbac_policy',
    );
    await must(admin, 'PUT', `${network}/quotas/${id}`, { quota });
    await must(admin, 'PUT', `${lbaas}/quotas/${id}`, { quota: unlimited('loadbalancer') });
  }
  return {
    external,
    publicImage,
    publicFlavor: '42',
    visibleSpec: 'multiattach',
    configGroup: 'identity',
    configOption: 'driver',
  };
};

const makersOf = ({ must, admin }, owner, mark, fill) => {
  const name = () => `${mark}-${++serial}`;
  const call = async (method, path, body?, headers?, who = owner) =>
    must(who, method, await fill(path), await fill(body), headers);
  const post = async (path, key, fields, who = owner) =>
    (await call('POST', path, { [key]: fields }, {}, who))[key].id;
  const settled = async (path, key, fields, status, who = owner) => {
    const id = await post(path, key, fields, who);
    await until(
      `${key} is ${status}`,
      async () => (await call('GET', `${path}/${id}`))[key].status === status,
    );
    return id;
  };
  const neutron = (kind, fields = {}) =>
    post(`${network}/${kind.replaceAll('_', '-')}s`, kind, { description: mark, tags: ['mark'], ...fields });
  const metadata = { mark };
  const newVolume = () =>
    settled(`${volume}/volumes`, 'volume', { name: name(), size: 1, metadata }, 'available');
  const newServer = (networks, flavorRef = '42') => {
    const fields = {
      name: name(),
      imageRef: '$publicImage',
      flavorRef,
      networks,
      metadata,
      tags: ['mark'],
      user_data: userData,
    };
    return settled(`${compute}/servers`, 'server', fields, 'ACTIVE');
  };
  const newImage = async (disk_format = 'raw') => {
    const fields = { name: name(), disk_format, container_format: 'bare', tags: ['mark'], mark };
    return (await call('POST', '/image/v2/images', fields)).id;
  };
  const newSubnet = (id) =>
    neutron('subnet', { network_id: id, ip_version: 4, cidr: `10.${++serial % 256}.${serial >> 8}.0/24` });
  const newPool = () =>
    post(`${lbaas}/pools`, 'pool', {
      name: name(),
      loadbalancer_id: '$balancer',
      protocol: 'TCP',
      lb_algorithm: 'SOURCE_IP',
    });
  const inDomain = (kind, fields = {}) =>
    post(`${identity}/${kind}s`, kind, { name: name(), domain_id: '$domain', ...fields }, admin);
  const afterwards = (make, change) => async () => {
    const id = await make();
    await change(id);
    return id;
  };
  return {
    network: () => neutron('network', { name: name() }),
    networkName: async () => (await call('GET', `${network}/networks/$network`)).network.name,
    subnet: () => newSubnet('$network'),
    subnetNetwork: async () => (await fill(['$subnet', '$network']))[1],
    routerSubnet: afterwards(
      async () => newSubnet(await neutron('network')),
      (id) => call('PUT', `${network}/routers/$router/add_router_interface`, { subnet_id: id }),
    ),
    subnetpool: () =>
      neutron('subnetpool', { name: name(), prefixes: ['172.16.0.0/16'], default_prefixlen: 24 }),
    port: () => neutron('port', { network_id: '$network', fixed_ips: [{ subnet_id: '$subnet' }] }),
    router: () => neutron('router'),
    rbacPolicy: async () =>
      post(`${network}/rbac-policies`, 'rbac_policy', {
        ...{ object_type: 'network', object_id: await neutron('network') },
        ...{ action: 'access_as_shared', target_tenant: 'f'.repeat(32) },
      }),
    floatingip: () => neutron('floatingip', { floating_network_id: '$external' }),
    floatingAddress: async () =>
      (await call('GET', `${network}/floatingips/$floatingip`)).floatingip.floating_ip_address,
    /** Its network has a way out, as a floating IP needs. */
    routedPort: async () => {
      const [inner, gateway] = [await neutron('network'), { network_id: '$external' }];
      const router = await neutron('router', { external_gateway_info: gateway });
      await call('PUT', `${network}/routers/${router}/add_router_interface`, {
        subnet_id: await newSubnet(inner),
      });
      return neutron('port', { network_id: inner });
    },
    forwarding: () =>
      post(`${network}/floatingips/$floatingip/port_forwardings`, 'port_forwarding', {
        ...{ protocol: 'tcp', external_port: 80, internal_port: 80 },
        ...{ internal_port_id: '$routedPort', description: mark },
      }),
    securityGroup: () => neutron('security_group', { name: name() }),
    rule: () =>
      neutron('security_group_rule', {
        security_group_id: '$securityGroup',
        direction: 'ingress',
        protocol: 'tcp',
        port_range_min: ++serial,
        port_range_max: serial,
      }),

    balancer: () =>
      post(`${lbaas}/loadbalancers`, 'loadbalancer', { name: name(), vip_subnet_id: '$subnet' }),
    listener: () =>
      post(`${lbaas}/listeners`, 'listener', {
        name: name(),
        loadbalancer_id: '$balancer',
        protocol: 'TCP',
        protocol_port: 1,
      }),
    pool: newPool,
    poolMember: () =>
      post(`${lbaas}/pools/$pool/members`, 'member', { name: name(), address: '10.0.0.9', protocol_port: 1 }),
    monitor: async () =>
      post(`${lbaas}/healthmonitors`, 'healthmonitor', {
        name: name(),
        pool_id: await newPool(),
        type: 'TCP',
        delay: 9,
        timeout: 1,
        max_retries: 1,
      }),

    image: afterwards(newImage, (id) => call('PUT', `/image/v2/images/${id}/file`, mark.padEnd(512))),
    iso: afterwards(
      () => newImage('iso'),
      (id) =>
        call('PUT', `/image/v2/images/${id}/file`, `${'\0'.repeat(32_768)}\x01CD001\x01`.padEnd(36_864)),
    ),
    emptyImage: newImage,
    /** A third project that the image is shared with. */
    imageMember: async () =>
      (await call('POST', '/image/v2/images/$image/members', { member: '$spareProject' })).member_id,
    namespace: async () => {
      const content = {
        properties: { mark: { type: 'string', title: 'x' } },
        objects: [{ name: 'mark' }],
        tags: [{ name: 'mark' }],
      };
      const fields = { namespace: name(), visibility: 'private', owner: '$project', ...content };
      return (await call('POST', '/image/v2/metadefs/namespaces', fields, {}, admin)).namespace;
    },

    volume: newVolume,
    imageMetadata: afterwards(name, () =>
      call('POST', `${volume}/volumes/$volume/action`, { 'os-set_image_metadata': { metadata } }),
    ),
    snapshot: async () =>
      settled(
        `${volume}/snapshots`,
        'snapshot',
        { name: name(), volume_id: await newVolume(), metadata },
        'available',
      ),
    snapshotVolume: async () => (await call('GET', `${volume}/snapshots/$snapshot`)).snapshot.volume_id,
    backup: async () =>
      settled(`${volume}/backups`, 'backup', { name: name(), volume_id: await newVolume() }, 'available'),
    attachment: async () => post(`${volume}/attachments`, 'attachment', { volume_uuid: await newVolume() }),
    transfer: async () =>
      post(`${volume}/volume-transfers`, 'transfer', { name: name(), volume_id: await newVolume() }),
    qosSpecs: () => post(`${volume}/qos-specs`, 'qos_specs', { name: name() }, admin),
    volumeType: afterwards(
      () =>
        post(
          `${volume}/types`,
          'volume_type',
          { name: name(), is_public: false, extra_specs: { multiattach: '<is> False' } },
          admin,
        ),
      (id) =>
        call(
          'POST',
          `${volume}/types/${id}/action`,
          { addProjectAccess: { project: '$project' } },
          {},
          admin,
        ),
    ),

    server: () => newServer('none'),
    stoppedServer: afterwards(
      () => newServer('none'),
      async (id) => {
        const path = `${compute}/servers/${id}`;
        await call('POST', `${path}/action`, { 'os-stop': null });
        await until('it has stopped', async () => (await call('GET', path)).server.status === 'SHUTOFF');
      },
    ),
    serverPort: afterwards(
      () => neutron('port', { network_id: '$network', fixed_ips: [{ subnet_id: '$subnet' }] }),
      (id) =>
        call('POST', `${compute}/servers/$server/os-interface`, { interfaceAttachment: { port_id: id } }),
    ),
    serverVolume: afterwards(newVolume, async (id) => {
      await call('POST', `${compute}/servers/$server/os-volume_attachments`, {
        volumeAttachment: { volumeId: id },
      });
      await until(
        'it is attached',
        async () => (await call('GET', `${volume}/volumes/${id}`)).volume.status === 'in-use',
      );
    }),
    replicatedServer: async () => {
      const flavor = { name: `replicated-${++serial}`, ram: 128, vcpus: 1, disk: 1 };
      const id = await post(`${compute}/flavors`, 'flavor', flavor, admin);
      const extra_specs = { 'shoal:root_disk': 'replicated' };
      await call('POST', `${compute}/flavors/${id}/os-extra_specs`, { extra_specs }, {}, admin);
      return newServer('none', id);
    },
    serverPoint: async () =>
      (await call('POST', '/cluster/v1/servers/$replicatedServer/restore-points', {})).id,
    volumePoint: async () => (await call('POST', '/cluster/v1/volumes/$volume/restore-points', {})).id,
    serverRequest: async () =>
      (await call('GET', `${compute}/servers/$server/os-instance-actions`)).instanceActions[0].request_id,
    serverGroup: () =>
      post(`${compute}/os-server-groups`, 'server_group', { name: name(), policy: 'soft-affinity' }),
    keyPair: async () => {
      const keypair = {
        name: name(),
        public_key: 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl',
      };
      return (await call('POST', `${compute}/os-keypairs`, { keypair })).keypair.name;
    },
    flavor: afterwards(
      () =>
        post(
          `${compute}/flavors`,
          'flavor',
          { name: name(), ram: 256, vcpus: 1, disk: 2, 'os-flavor-access:is_public': false },
          admin,
        ),
      async (id) => {
        await call(
          'POST',
          `${compute}/flavors/${id}/action`,
          { addTenantAccess: { tenant: '$project' } },
          {},
          admin,
        );
        await call('POST', `${compute}/flavors/${id}/os-extra_specs`, { extra_specs: metadata }, {}, admin);
      },
    ),

    bucket: afterwards(name, (bucket) => call('PUT', `s3:/${bucket}`)),
    logBucket: afterwards(name, (bucket) =>
      call('PUT', `s3:/${bucket}`, undefined, { 'x-amz-acl': 'log-delivery-write' }),
    ),
    object: afterwards(name, (key) => call('PUT', `s3:/$bucket/${key}`, `content: ${mark}`.padEnd(512))),
    upload: async () => /<UploadId>(.*?)</.exec((await call('POST', 's3:/$bucket/$object?uploads')).text)[1],

    newName: name,
    spareUser: () => inDomain('user'),
    spareProject: () => inDomain('project', { tags: ['mark'] }),
    spareDomain: () => post(`${identity}/domains`, 'domain', { name: name(), enabled: false }, admin),
    limit: async () => {
      const resource = {
        service_id: await post(`${identity}/services`, 'service', { type: 'x' }, admin),
        resource_name: 'x',
      };
      await call(
        'POST',
        `${identity}/registered_limits`,
        { registered_limits: [{ ...resource, default_limit: 1 }] },
        {},
        admin,
      );
      const limits = [{ ...resource, project_id: '$project', resource_limit: 2 }];
      return (await call('POST', `${identity}/limits`, { limits }, {}, admin)).limits[0].id;
    },
    group: () => inDomain('group'),
    application: () =>
      post(`${identity}/users/$user/application_credentials`, 'application_credential', { name: name() }),
    credential: () =>
      post(`${identity}/credentials`, 'credential', { type: 'note', blob: `secret-of-member ${mark}` }),
    access: async () =>
      (await call('POST', `${identity}/users/$user/credentials/OS-EC2`, { tenant_id: '$project' })).credential
        .access,
    trust: () => {
      const parties = { trustor_user_id: '$user', trustee_user_id: '$spareUser', impersonation: false };
      return post(`${identity}/OS-TRUST/trusts`, 'trust', {
        ...parties,
        project_id: '$project',
        roles: [{ id: '$memberRole' }],
      });
    },
    token: async () => {
      const auth = { identity: { methods: ['token'], token: { id: owner.token } } };
      return (await owner.send('POST', `${identity}/auth/tokens`, { auth })).headers.get('x-subject-token');
    },
  };
};

/** `fill` replaces each `$name` in a path, or in the strings of a body. `made` has what exists so far. */
export const openResources = (cloud, owner, mark, known) => {
  const made = new Map();
  const given = { ...known, project: owner.project, user: owner.user };
  const get = async (name) => {
    if (name in given) return given[name];
    if (!makers[name]) throw new Error(`There is no $${name}. Add it to test/authority/resources.ts`);
    if (!made.has(name)) made.set(name, await makers[name]());
    return made.get(name);
  };
  const fill = async (value, sign = '$') => {
    if (value === undefined) return value;
    let text = JSON.stringify(value);
    const pattern = new RegExp(`\\${sign}(\\w+)`, 'g');
    const found = new Map();
    for (const [, name] of text.matchAll(pattern)) found.set(name, await get(name));
    text = text.replace(pattern, (_, name) => found.get(name));
    return JSON.parse(text);
  };
  const makers = makersOf(cloud, { ...owner, send: (...call) => cloud.send({}, ...call) }, mark, fill);
  return { fill, made };
};

/** The resource that a path parameter stands for, by the segment before it. Any other is `mark`, the name of a tag or key. */
export const resourceAfter = {
  ...{
    servers: 'server',
    'os-interface': 'serverPort',
    'os-volume_attachments': 'serverVolume',
    ips: 'networkName',
  },
  ...{
    'os-instance-actions': 'serverRequest',
    'os-server-groups': 'serverGroup',
    'os-keypairs': 'keyPair',
    flavors: 'flavor',
  },
  ...{
    'os-security-groups': 'securityGroup',
    'os-security-group-rules': 'rule',
    'os-floating-ips': 'floatingip',
  },
  ...{
    'os-networks': 'network',
    'os-tenant-networks': 'network',
    'os-volumes': 'volume',
    'os-snapshots': 'snapshot',
  },
  ...{
    'os-quota-sets': 'project',
    'os-simple-tenant-usage': 'project',
    quotas: 'project',
    'auto-allocated-topology': 'project',
  },
  ...{ loadbalancers: 'balancer', listeners: 'listener', pools: 'pool', healthmonitors: 'monitor' },
  ...{ images: 'image', ':store': 'image', members: 'imageMember', namespaces: 'namespace' },
  ...{
    volumes: 'volume',
    snapshots: 'snapshot',
    backups: 'backup',
    attachments: 'attachment',
    types: 'volumeType',
    'qos-specs': 'qosSpecs',
  },
  ...{ 'os-volume-transfer': 'transfer', 'volume-transfers': 'transfer' },
  ...{ networks: 'network', subnets: 'subnet', subnetpools: 'subnetpool', ports: 'port', routers: 'router' },
  ...{ 'rbac-policies': 'rbacPolicy', 'network-ip-availabilities': 'network' },
  port_forwardings: 'forwarding',
  ...{ floatingips: 'floatingip', 'security-groups': 'securityGroup', 'security-group-rules': 'rule' },
  ...{
    users: 'user',
    projects: 'project',
    domains: 'domain',
    groups: 'group',
    roles: 'memberRole',
    trusts: 'trust',
  },
  ...{
    application_credentials: 'application',
    config: 'configGroup',
    ':group': 'configOption',
    limits: 'limit',
    credentials: 'credential',
    'OS-EC2': 'access',
  },
};
