/** What servers are made from and placed by: flavors, key pairs, server groups, aggregates and the hosts' services. */
import { compute as api } from '../../whole/tenants.ts';
import { type Area, dictionaryActions, inApi, record, unsupported, update } from '../action.ts';
import { differs, idsOf, without } from '../compare.ts';
import { ephemeralField, hostField } from './server-states.ts';

const isPublic = 'os-flavor-access:is_public';
const publicKey = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl';

const kinds = {
  flavor: {
    path: `${api}/flavors`,
    all: '/detail?is_public=none',
    omits: ({ name }) => name.startsWith('m1.'),
    details: {
      access: async (doc, { read }) =>
        doc[isPublic]
          ? []
          : (await read(`${api}/flavors/${doc.id}/os-flavor-access`)).flavor_access.map(
              (each) => each.tenant_id,
            ),
    },
    isSharedWith: (doc, project) => doc[isPublic] || doc.access.includes(project),
  },
  keyPair: {
    async list({ cloud, read }) {
      const docs = [];
      for (const { id, caller } of cloud.tenants)
        for (const { keypair } of (await read(`${api}/os-keypairs?user_id=${caller.id}`)).keypairs)
          docs.push({ ...keypair, id: keypair.name, $project: id });
      return docs;
    },
  },
  serverGroup: {
    path: `${api}/os-server-groups`,
    key: 'server_groups',
    all: '?all_projects=true',
    max: 1,
    derived: { members: ({ id }, model) => idsOf(model.where('server', '$group', id)) },
  },
  aggregate: { path: `${api}/os-aggregates`, key: 'aggregates', max: 1, weight: 0.5 },
  service: { path: `${api}/os-services`, key: 'services', ignored: ['state'] },
};

const flavors = {
  ...record('Flavor', 'flavor', 'flavor', {
    create: ({ name, random }) => ({
      fields: {
        name: name(),
        ram: random.pick([128, 192]),
        vcpus: 1 + random.int(2),
        disk: 1 + random.int(2),
        swap: random.pick([0, 0, 8, 16]),
        [ephemeralField]: random.pick([0, 0, 1]),
        description: name(),
        [isPublic]: random.chance(0.6),
      },
    }),
    change: ({ name }) => ({ fields: { description: name() } }),
  }),
  ...dictionaryActions('- - setExtraSpec deleteExtraSpec', 'flavor', 'extra_specs'),
  setExtraSpecs: update('flavor', undefined, (turn, { extra_specs }) => {
    const more = {
      'shoal:root_disk': 'replicated',
      ...turn.some({
        'quota:disk_total_iops_sec': String(100 + turn.number()),
        'quota:cpu_shares': String(100 + turn.number()),
      }),
    };
    return { body: { extra_specs: more }, shows: { extra_specs: { ...extra_specs, ...more } } };
  }),
  changeFlavorAccess: update('flavor', undefined, ({ tenant }, doc) => {
    const has = doc.access.includes(tenant.id);
    return (
      !doc[isPublic] && {
        body: { [has ? 'removeTenantAccess' : 'addTenantAccess']: { tenant: tenant.id } },
        shows: { access: has ? without(doc.access, tenant.id) : [...doc.access, tenant.id] },
      }
    );
  }),
};

const changeAggregate = (turn, { hosts, metadata }) => {
  const { name: host } = turn.random.pick(turn.cloud.site.boxes);
  const [key, value] = [turn.random.pick(['red', 'green']), turn.random.chance(0.7) ? turn.name() : null];
  const shows = { metadata: { ...metadata, [key]: value ?? undefined } };
  if (turn.flag()) return { body: { set_metadata: { metadata: { [key]: value } } }, shows };
  return hosts.includes(host)
    ? { body: { remove_host: { host } }, shows: { hosts: without(hosts, host) } }
    : { body: { add_host: { host } }, shows: { hosts: [...hosts, host] } };
};

/** Only one host of three is disabled at a time, and none that a group needs. */
const updateService = {
  plan({ model, random, name }) {
    const services = model.all('service');
    const service = services.find(({ status }) => status === 'disabled') ?? random.pick(services);
    const isDisabling =
      service.status === 'enabled' && services.length === 3 && model.all('serverGroup').length === 0;
    const status = isDisabling ? 'disabled' : 'enabled';
    const disabled_reason = isDisabling ? name() : null;
    const $keeps =
      isDisabling &&
      idsOf(model.all('server', (each) => [each[hostField], each.$before?.host].includes(service.host)));
    return {
      ids: [service.id],
      body: { status, ...(isDisabling && { disabled_reason }) },
      effect: () => Object.assign(service, { status, disabled_reason, $keeps }),
    };
  },
};

const policies = [
  ...['affinity', 'anti-affinity', 'soft-anti-affinity'].map((policy) => ({ policy })),
  { policy: 'anti-affinity', rules: { max_server_per_host: 2 } },
];

/** What a tenant is shown. */
const checkLists = async ({ model, tenant, other, random, judge }) => {
  if (!random.chance(0.4)) return;
  const [minRam, minDisk] = [random.pick([0, 128, 192]), random.int(3)];
  const { flavors } = await tenant.read(`${api}/flavors?is_public=none&minRam=${minRam}&minDisk=${minDisk}`);
  const fits = (doc) => kinds.flavor.isSharedWith(doc, tenant.id) && doc.ram >= minRam && doc.disk >= minDisk;
  const listed = flavors.filter((doc) => !kinds.flavor.omits(doc));
  judge(differs('the list of flavors', idsOf(model.all('flavor', fits)), idsOf(listed)));
  const groups = idsOf(model.where('serverGroup', '$project', tenant.id));
  const { server_groups } = await tenant.read(`${api}/os-server-groups?all_projects=true`);
  judge(differs('the list of server groups', groups, idsOf(server_groups)));
  for (const id of groups)
    judge((await other.read(`${api}/os-server-groups/${id}`)) && `${other.name} reads ${id}`);
};

export const flavorsAndPlacement: Area = {
  probe: checkLists,
  kinds,
  actions: inApi('compute ', {
    ...flavors,
    ...record('KeyPair', 'keyPair', 'keypair', {
      create({ name, tenant }) {
        const id = name();
        // A reader may have key pairs too, and they would be its own.
        return { by: tenant.caller, fields: { name: id, public_key: `${publicKey} ${id}` }, shows: { id } };
      },
    }),
    ...record('ServerGroup', 'serverGroup', 'server_group', {
      create: ({ name, random, model }) =>
        model.all('service').every(({ status }) => status === 'enabled') && {
          fields: { name: name(), ...random.pick(policies) },
        },
    }),
    ...record('Aggregate', 'aggregate', 'aggregate', {
      create: ({ name }) => ({ fields: { name: name() } }),
      change: ({ name }) => ({ fields: { name: name() } }),
      remove: (_turn, { hosts }) => ({ refused: hosts.length > 0 }),
    }),
    actOnAggregate: update('aggregate', undefined, changeAggregate),
    updateService,
    ...unsupported('cacheImages', () => ({ body: { cache: [] } }), 'aggregate'),
    ...unsupported('deleteService', ({ model }) => ({ ids: idsOf(model.all('service')) })),
    ...unsupported('updateHost', () => ({ ids: ['a1'], body: { status: 'disable' } })),
  }),
};
