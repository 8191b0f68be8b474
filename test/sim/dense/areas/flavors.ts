/** What servers are made from and placed by: flavors, key pairs, server groups, aggregates and the hosts' services. */
import { compute as api } from '../../whole/tenants.ts';
import { type Area, dictionaryActions, inApi, record, unsupported, update } from '../action.ts';
import { any, idsOf, without } from '../compare.ts';
import { hostField } from './server-states.ts';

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
        [isPublic]: random.chance(0.6),
      },
    }),
    change: ({ name }) => ({ fields: { description: name() } }),
  }),
  ...dictionaryActions('- - setExtraSpec deleteExtraSpec', 'flavor', 'extra_specs'),
  setExtraSpecs: update('flavor', undefined, (turn, { extra_specs }) => {
    const more = {
      'shoal:root_disk': 'replicated',
      'quota:disk_total_iops_sec': String(100 + turn.number()),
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
  const label = turn.name();
  if (turn.flag())
    return { body: { set_metadata: { metadata: { label } } }, shows: { metadata: { ...metadata, label } } };
  return hosts.includes(host)
    ? { body: { remove_host: { host } }, shows: { hosts: without(hosts, host) } }
    : { body: { add_host: { host } }, shows: { hosts: [...hosts, host] } };
};

/** Only one host of three is disabled at a time, and none that a group needs. */
const updateService = {
  plan({ model, random }) {
    const services = model.all('service');
    const service = services.find(({ status }) => status === 'disabled') ?? random.pick(services);
    const isDisabling =
      service.status === 'enabled' && services.length === 3 && model.all('serverGroup').length === 0;
    const status = isDisabling ? 'disabled' : 'enabled';
    const $keeps =
      isDisabling &&
      idsOf(model.all('server', (each) => [each[hostField], each.$before?.host].includes(service.host)));
    return {
      ids: [service.id],
      body: { status },
      effect: () => Object.assign(service, { status, disabled_reason: any, $keeps }),
    };
  },
};

export const flavorsAndPlacement: Area = {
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
          fields: { name: name(), policy: random.pick(['affinity', 'anti-affinity']) },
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
