/** The tenants of a run, what all of them share, and how they call the site that serves them. */
import { type Cloud, check } from './cloud.ts';
import { apiAddress, holdersOf, lanCidr } from './lan.ts';
import { admin, type Caller, isOk, isRefused } from './site.ts';

export const [compute, volume, network, identity, cluster] = [
  '/compute/v2.1',
  '/volume/v3',
  '/network/v2.0',
  '/identity/v3',
  '/cluster/v1',
];

/** Repeats a read until there is an answer that counts. Undefined: 404. */
export const read = async (cloud: Cloud, caller: Caller, path: string) => {
  const answer = await cloud.until(`an answer to GET ${path}`, async (saw) => {
    const answer = await cloud.site.call(caller, 'GET', path);
    saw(`${answer.status} ${answer.text}`);
    return (isOk(answer) || answer.status === 404) && answer;
  });
  return isOk(answer) ? (answer.json ?? answer.text) : undefined;
};

/** For a cluster without faults. */
export const must = async (cloud: Cloud, method, path, body?) => {
  const answer = await cloud.site.call(admin, method, path, body);
  check(isOk(answer), 'True green', `${method} ${path} gives ${answer.status} ${answer.text}`);
  return answer.json;
};

/** It is never one of the cloud's own addresses, whichever comes first. */
const addApiAddress = async (cloud: Cloud, outsideId: string) => {
  const set = (value) => cloud.site.operate('PUT', '/settings/apiAddress', { value });
  const float = (floating_ip_address?) =>
    cloud.site.call(admin, 'POST', `${network}/floatingips`, {
      floatingip: { floating_network_id: outsideId, floating_ip_address },
    });
  const { id, floating_ip_address: taken } = (await float()).json.floatingip;
  check(isRefused(await set(taken)), 'Once', `the floating IP ${taken} has become the one address`);
  await must(cloud, 'DELETE', `${network}/floatingips/${id}`);
  check(isOk(await set(apiAddress)), 'True green', 'the one address cannot be set');
  await cloud.until('a holder of the one address', async () => holdersOf(cloud).length > 0);
  check(isRefused(await float(apiAddress)), 'Once', 'the one address has become a floating IP');
};

export const addCommons = async (cloud: Cloud, isOnLan = cloud.hasLan) => {
  const image = { name: 'common', disk_format: 'raw', container_format: 'bare', visibility: 'public' };
  const { id: imageId } = await must(cloud, 'POST', '/image/v2/images', image);
  await must(
    cloud,
    'PUT',
    `/image/v2/images/${imageId}/file`,
    'boot'.repeat(cloud.world.random.pick([128, 20_000])),
  );
  for (const [id, ram] of Object.entries({ small: 128, large: 256 })) {
    await must(cloud, 'POST', `${compute}/flavors`, { flavor: { id, name: id, ram, vcpus: 1, disk: 1 } });
    await must(cloud, 'POST', `${compute}/flavors/${id}/os-extra_specs`, {
      extra_specs: { 'shoal:root_disk': 'replicated' },
    });
  }
  const flat = isOnLan && { 'provider:network_type': 'flat', 'provider:physical_network': lanCidr };
  const { network: outside } = await must(cloud, 'POST', `${network}/networks`, {
    network: { name: 'outside', 'router:external': true, ...flat },
  });
  const allocation_pools = [{ start: '198.18.0.2', end: '198.18.0.199' }];
  await must(cloud, 'POST', `${network}/subnets`, {
    subnet: { network_id: outside.id, ip_version: 4, cidr: lanCidr, enable_dhcp: false, allocation_pools },
  });
  if (isOnLan) await addApiAddress(cloud, outside.id);
  return { imageId, outsideId: outside.id };
};

/** Two projects of the default domain, and in some runs the project `admin`. `outsiders` are named as in `test/authority/who.ts`. */
export const addTenants = async (cloud: Cloud, adminShare = 0.3, isOnLan = cloud.hasLan) => {
  const commons = await addCommons(cloud, isOnLan);
  const { roles } = await must(cloud, 'GET', `${identity}/roles`);
  const roleIds = Object.fromEntries(roles.map(({ id, name }) => [name, id]));
  const addCaller = async (name, role, kind, id) => {
    const { user } = await must(cloud, 'POST', `${identity}/users`, { user: { name, password: name } });
    await must(cloud, 'PUT', `${identity}/${kind}s/${id}/users/${user.id}/roles/${roleIds[role]}`);
    return { id: user.id, login: { user: { id: user.id, password: name }, scope: { [kind]: { id } } } };
  };
  const adminProjectId = (await must(cloud, 'GET', `${identity}/projects?name=admin`)).projects[0].id;
  const outsiders = {
    anonymous: { isAnonymous: true },
    manager: await addCaller('manager', 'manager', 'domain', 'default'),
    auditor: await addCaller('auditor', 'auditor', 'project', adminProjectId),
  };
  const tenants = [];
  for (const name of ['ant', cloud.world.random.chance(adminShare) ? 'admin' : 'bee']) {
    const id =
      name === 'admin'
        ? adminProjectId
        : (await must(cloud, 'POST', `${identity}/projects`, { project: { name } })).project.id;
    const caller = name === 'admin' ? admin : await addCaller(name, 'member', 'project', id);
    let count = 0;
    tenants.push({
      ...commons,
      name,
      id,
      caller,
      newName: () => `${name}-${++count}`,
      call: (method, path, body?) => cloud.site.call(caller, method, path, body),
      read: (path) => read(cloud, caller, path),
      /** Those whose creation was acknowledged, and whose deletion was not asked for. */
      servers: new Set(),
      volumes: new Set(),
      networks: new Set(),
    });
  }
  return { ...commons, tenants, outsiders, roleIds, addCaller };
};

/** Runs `work` on one of the resources that nobody else is using. */
export const withOne = async (random, resources, work, fits = (_resource) => true) => {
  const free = [...resources].filter((each) => !each.isBusy && fits(each));
  if (free.length === 0) return false;
  const resource = random.pick(free);
  resource.isBusy = true;
  const result = await work(resource);
  resource.isBusy = false;
  return result;
};

/** The law Kept for records. Undefined only for one that a forced promotion may have lost. */
export const readKept = async (tenant, resources, resource, path) => {
  const found = await tenant.read(path);
  check(found || resource.mayBeLost, 'Kept', `${path} was created, and is gone`);
  if (!found) resources.delete(resource);
  return found;
};
