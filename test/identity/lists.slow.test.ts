/** Every list of Identity, on records of every kind that refer to each other: its filters, and what it shows after a deletion. */
import test from 'ava';
import { identityRouteList } from '../../proto/rest/identity.ts';
import { openCalls } from './calls.ts';
import { oauthClient } from './oauth-client.ts';
import { passwordAuth } from './world.ts';

const lists = identityRouteList.filter(
  ({ name, status }) => /^list(?!Versions)/.test(name) && status === 200,
);

/** Where each kind is deleted. The keys are those of the routes' parameters. */
const collections = {
  domainId: 'domains',
  projectId: 'projects',
  userId: 'users',
  groupId: 'groups',
  roleId: 'roles',
  regionId: 'regions',
  serviceId: 'services',
  endpointId: 'endpoints',
  endpointGroupId: 'OS-EP-FILTER/endpoint_groups',
  consumerId: 'OS-OAUTH1/consumers',
  trustId: 'OS-TRUST/trusts',
  providerId: 'OS-FEDERATION/identity_providers',
  mappingId: 'OS-FEDERATION/mappings',
};

/** The user and the group are not in the domain, so that they outlast it. */
const open = async (t) => {
  const { admin, logIn, host, userId: trustee } = await openCalls(t);
  const put = async (path: string, kind: string, fields) =>
    (await admin.value(`PUT ${path}`, { [kind]: fields })).id;
  const post = async (path: string, kind: string, fields, caller = admin) =>
    caller.value(`POST ${path}`, { [kind]: fields });
  const domainId = await admin.make('domain', { name: 'far' });
  const projectId = await admin.make('project', { name: 'x', domain_id: domainId, tags: ['x'] });
  const userId = await admin.make('user', { name: 'x', password: 'secret', default_project_id: projectId });
  const [groupId, roleId] = [
    await admin.make('group', { name: 'x' }),
    await admin.make('role', { name: 'x' }),
  ];
  for (const kind of ['user', 'group', 'role']) await admin.make(kind, { name: 'own', domain_id: domainId });
  const implied = await admin.make('role', { name: 'implied' });
  const regionId = await admin.make('region', {});
  await admin.make('region', { parent_region_id: await admin.make('region', {}) });
  const serviceId = await admin.make('service', { name: 'x', type: 'x' });
  const place = { service_id: serviceId, region_id: regionId };
  const endpointId = await admin.make('endpoint', { ...place, interface: 'public', url: 'http://x.test' });
  const filters = { service_id: serviceId };
  const { id: endpointGroupId } = await post(collections.endpointGroupId, 'endpoint_group', {
    name: 'x',
    filters,
  });
  await post('policies', 'policy', { type: 'x', blob: 'x' });
  const resource = { ...place, resource_name: 'x' };
  await post('registered_limits', 'registered_limits', [{ ...resource, default_limit: 5 }]);
  for (const owner of [{ project_id: projectId }, { domain_id: domainId }])
    await post('limits', 'limits', [{ ...resource, ...owner, resource_limit: 1 }]);
  const provider = `${collections.providerId}/the-provider`;
  const providerId = await put(provider, 'identity_provider', { domain_id: domainId });
  const rules = [{ remote: [{ type: 'x' }], local: [{ group: { id: groupId } }] }];
  const mappingId = await put(`${collections.mappingId}/the-mapping`, 'mapping', { rules });
  await put(`${provider}/protocols/openid`, 'protocol', { mapping_id: mappingId });

  const ids = { domainId, projectId, userId, groupId, roleId, regionId, serviceId, endpointId };
  Object.assign(ids, { endpointGroupId, providerId, mappingId });
  const pathOf = ({ path }) => path.slice('/v3/'.length).replaceAll(/:(\w+)/g, (_, name) => ids[name]);
  for (const route of identityRouteList.filter(({ name }) => /^create.*Grant$/.test(name)))
    await admin(`PUT ${pathOf(route)}`);
  for (const path of [
    `groups/${groupId}/users/${userId}`,
    `roles/${roleId}/implies/${implied}`,
    `OS-EP-FILTER/projects/${projectId}/endpoints/${endpointId}`,
    `OS-EP-FILTER/endpoint_groups/${endpointGroupId}/projects/${projectId}`,
  ])
    await admin(`PUT ${path}`);

  const user = await logIn(passwordAuth('x', 'secret', { project: { id: projectId } }));
  const access_rules = [{ service: 'compute', method: 'GET', path: '/x' }];
  await post(
    `users/${userId}/application_credentials`,
    'application_credential',
    { name: 'x', access_rules },
    user,
  );
  await admin(`POST users/${userId}/credentials/OS-EC2`, { tenant_id: projectId });
  const roles = [{ id: roleId }];
  const parties = { trustor_user_id: userId, trustee_user_id: trustee, impersonation: false };
  const trust = await post(collections.trustId, 'trust', { ...parties, project_id: projectId, roles }, user);
  const consumer = await post(collections.consumerId, 'consumer', {});
  const client = oauthClient(host, consumer);
  const asked = await client.request(projectId);
  const { body } = await client.authorize(asked.id, user.token, roles);
  const access = await client.access(asked, body.token.oauth_verifier);
  Object.assign(ids, { trustId: trust.id, consumerId: consumer.id, accessTokenId: access.id });

  /** Without the links, which repeat the request. A list below something deleted is empty. */
  const rowsOf = async (route, query = '') => {
    const { status, body } = await host.call('GET', `/v3/${pathOf(route)}?${query}`, { token: admin.token });
    t.true([200, 404].includes(status), `${route.name} ${query}: ${status}`);
    const { links: _, ...rest } = body;
    return status === 200 ? [Object.values(rest)[0]].flat() : [];
  };
  return { admin, ids, rowsOf };
};

/** The filters of Keystone 29. */
const keystoneFilters = {
  listDomains: 'name enabled',
  listProjects: 'domain_id enabled name parent_id',
  listUsers: 'domain_id enabled idp_id name protocol_id unique_id password_expires_at',
  listUserProjects: 'domain_id enabled name',
  listUserGroups: 'name',
  listGroups: 'domain_id name',
  listGroupUsers: 'domain_id enabled name password_expires_at',
  listRoles: 'domain_id name',
  listRoleAssignments: 'user.id group.id role.id scope.project.id scope.domain.id',
  listApplicationCredentials: 'name',
  listAccessRules: 'service path method',
  listCredentials: 'user_id type',
  listIdentityProviders: 'id enabled',
  listRegions: 'parent_region_id',
  listServices: 'type name',
  listEndpoints: 'interface service_id region_id',
  listPolicies: 'type',
  listLimits: 'service_id region_id resource_name project_id domain_id',
  listRegisteredLimits: 'service_id region_id resource_name',
};

test("each filter of a list, be it Keystone's or one that the route declares, leaves out what differs", async (t) => {
  const { rowsOf } = await open(t);
  const noFilters =
    /^(limit|marker|page|per_page|not-tags.*|is_domain|enabled__.*|effective|include_.*|scope\.(system|OS-.*))$/;
  for (const route of lists) {
    const [first] = await rowsOf(route);
    t.truthy(first, `${route.name} is empty: give it a record in open()`);
    const values = { enabled: !first?.enabled, password_expires_at: 'lt:2000-01-01T00:00:00Z' };
    const names = [...Object.keys(route.query ?? {}), ...(keystoneFilters[route.name]?.split(' ') ?? [])];
    for (const name of new Set(names.filter((each) => !noFilters.test(each)))) {
      const where = `${route.name} ${name}`;
      t.deepEqual(await rowsOf(route, `${name}=${values[name] ?? 'unlike'}`), [], where);
      const own = first?.[name.split('__')[0]];
      if (own && !Array.isArray(own)) t.notDeepEqual(await rowsOf(route, `${name}=${own}`), [], where);
    }
  }
});

/** The lists that still name a deleted record. */
const remaining = {
  // Default projects and credentials stay, as the manual says.
  projectId:
    'listUsers listGroupUsers listApplicationCredentials listCredentials listEc2Credentials listAccessTokens',
  // As in Keystone, rules and filters are stored as they were given, and a protocol outlasts its mapping.
  groupId: 'listMappings',
  serviceId: 'listEndpointGroups listProjectEndpointGroups',
  mappingId: 'listProtocols',
};

for (const [key, collection] of Object.entries(collections))
  test(`nothing names one of the ${collection} after its deletion`, async (t) => {
    const { admin, ids, rowsOf } = await open(t);
    const naming = async () => {
      const texts = await Promise.all(lists.map(async (route) => JSON.stringify(await rowsOf(route))));
      return lists.filter((_, at) => texts[at].includes(ids[key])).map(({ name }) => name);
    };
    t.notDeepEqual(await naming(), []);
    if (key === 'domainId') await admin(`PATCH domains/${ids[key]}`, { domain: { enabled: false } });
    if (key === 'regionId') await admin(`DELETE services/${ids.serviceId}`);
    await admin(`DELETE ${collection}/${ids[key]}`);
    t.deepEqual(await naming(), remaining[key]?.split(' ') ?? []);
  });
