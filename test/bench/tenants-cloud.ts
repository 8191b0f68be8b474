/** A one-host cloud with a project that lists what it has, and any number of resources in other projects. */
import { join } from 'node:path';
import { s3UrlOf } from '../../agent/compose/host.ts';
import { newHexId } from '../../proto/ids.ts';
import { current, openHosts } from '../agents/host.ts';
import { callApi } from '../compute/cloud.ts';
import { until } from '../until.ts';
import { signS3 } from './s3-sign.ts';

const password = 'bench-password';
const [keystone, nova, cinder, neutron] = ['/identity/v3', '/compute/v2.1', '/volume/v3', '/network/v2.0'];
const publicKey = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl';

const clientOf =
  (origin, token) =>
  async (method, path, body?, type = 'application/json') => {
    const headers = { 'content-type': type, 'OpenStack-API-Version': 'compute 2.79, volume 3.66' };
    const answer = await callApi(origin + path, method, { token, body, headers });
    if (answer.status >= 300) throw new Error(`${method} ${path}: ${answer.status} ${answer.text}`);
    return answer;
  };

const login = async (origin, name) => {
  const domain = { id: 'default' };
  const identity = { methods: ['password'], password: { user: { name, password, domain } } };
  const auth = { identity, scope: { project: { name, domain } } };
  const { headers, body } = await clientOf(origin, '')('POST', `${keystone}/auth/tokens`, { auth });
  const call = clientOf(origin, headers.get('x-subject-token'));
  const make = async (path, key, fields) => (await call('POST', path, { [key]: fields })).body[key].id;
  return { call, make, project: body.token.project.id, user: body.token.user.id };
};

const startHost = async (parts) => {
  const program = join(import.meta.dirname, 'tenants-host.ts');
  const [host] = parts.use(await openHosts(1, { program })).hosts;
  const { apiUrl } = host;
  await host.enter(current, 'init');
  await host.start();
  await host.call('serve', password);
  const admin = await login(apiUrl, 'admin');
  const external = await admin.make(`${neutron}/networks`, 'network', {
    name: 'outside',
    'router:external': true,
  });
  await admin.make(`${neutron}/subnets`, 'subnet', {
    network_id: external,
    ip_version: 4,
    cidr: '198.18.0.0/16',
  });
  const [role] = (await admin.call('GET', `${keystone}/roles?name=member`)).body.roles;
  return {
    external,
    s3Url: s3UrlOf({ address: '127.0.0.1', port: Number(new URL(apiUrl).port) }),
    copy: (times) => host.call('copy', times),
    /** By all services since the start. */
    rowsRead: () => host.call('rowsRead'),
    /** A project and a user of one name. */
    async addProject() {
      const name = newHexId();
      const project = await admin.make(`${keystone}/projects`, 'project', { name });
      const user = await admin.make(`${keystone}/users`, 'user', { name, password });
      await admin.call('PUT', `${keystone}/projects/${project}/users/${user}/roles/${role.id}`);
      return login(apiUrl, name);
    },
  };
};

/** One resource of each kind. One image is offered to `viewer`, and one to everybody. Resolves with the S3 key. */
const addResources = async (host, { call, make, project, user }, viewer?) => {
  const name = newHexId();
  const formats = { name, disk_format: 'raw', container_format: 'bare' };
  const { id: image } = (await call('POST', '/image/v2/images', formats)).body;
  await call('PUT', `/image/v2/images/${image}/file`, name, 'application/octet-stream');
  if (viewer) await call('POST', `/image/v2/images/${image}/members`, { member: viewer.project });
  await call('POST', '/image/v2/images', { ...formats, visibility: 'community' });

  const reaches = (path, key, status) =>
    until(`${path} is ${status}`, async () => (await call('GET', path)).body[key].status === status);
  const server = await make(`${nova}/servers`, 'server', {
    name,
    imageRef: image,
    flavorRef: '42',
    networks: 'none',
  });
  await reaches(`${nova}/servers/${server}`, 'server', 'ERROR');
  await make(`${nova}/os-keypairs`, 'keypair', { name, public_key: publicKey });
  await make(`${nova}/os-server-groups`, 'server_group', { name, policy: 'affinity' });

  const volume_id = await make(`${cinder}/volumes`, 'volume', { name, size: 1 });
  await reaches(`${cinder}/volumes/${volume_id}`, 'volume', 'available');
  for (const kind of ['snapshot', 'backup'])
    await reaches(
      `${cinder}/${kind}s/${await make(`${cinder}/${kind}s`, kind, { volume_id })}`,
      kind,
      'available',
    );

  const network_id = await make(`${neutron}/networks`, 'network', { name });
  await make(`${neutron}/subnets`, 'subnet', { network_id, ip_version: 4, cidr: '10.0.0.0/24' });
  await make(`${neutron}/ports`, 'port', { network_id, security_groups: [] });
  await make(`${neutron}/routers`, 'router', { name });
  await make(`${neutron}/security-groups`, 'security_group', { name });
  await make(`${neutron}/floatingips`, 'floatingip', { floating_network_id: host.external });
  await make(`${neutron}/subnetpools`, 'subnetpool', { name, prefixes: ['10.1.0.0/16'] });

  await call('PUT', `/object-store/v1/AUTH_${project}/${name}`);
  await call('PUT', `/object-store/v1/AUTH_${project}/${name}/object`, name);
  await make(`${keystone}/users/${user}/application_credentials`, 'application_credential', { name });
  const { credential } = (
    await call('POST', `${keystone}/users/${user}/credentials/OS-EC2`, { tenant_id: project })
  ).body;
  return { name, key: credential };
};

/** By title. */
const listsOf = (host, { call, project, user }, { name, key }) => {
  const paths = [
    ...['images', 'images?name=x', 'info/usage'].map((path) => `/image/v2/${path}`),
    ...['servers/detail', 'os-keypairs', 'os-server-groups', 'limits'].map((path) => `${nova}/${path}`),
    ...['volumes/detail', 'snapshots/detail', 'backups/detail', 'attachments'].map(
      (path) => `${cinder}/${path}`,
    ),
    ...[
      'networks',
      'subnets',
      'ports',
      'routers',
      'security-groups',
      'security-group-rules',
      'floatingips',
      'subnetpools',
    ].map((path) => `${neutron}/${path}`),
    ...['', `/${name}`].map((path) => `/object-store/v1/AUTH_${project}${path}?format=json`),
    ...['auth/projects', 'credentials', `users/${user}/application_credentials`].map(
      (path) => `${keystone}/${path}`,
    ),
  ];
  const s3 = (path) => async () => {
    const headers = signS3(key, { method: 'GET', host: new URL(host.s3Url).host, path, query: '' });
    const answer = await fetch(host.s3Url + path, { headers });
    const text = await answer.text();
    if (!answer.ok) throw new Error(`S3 ${path}: ${text}`);
  };
  return new Map([
    ...paths.map((path) => [path.replace(/[0-9a-f]{32}/g, 'ID'), () => call('GET', path)]),
    ['S3 ListBuckets', s3('/')],
    ['S3 ListObjects', s3(`/${name}`)],
  ]);
};

/** By title. Each makes a resource and deletes it again. */
const changesOf = (host, { call, make }) => {
  const cycle = (path, key, fields) => [
    `create and delete ${path}`,
    async () => call('DELETE', `${path}/${await make(path, key, fields)}`),
  ];
  const images = '/image/v2/images';
  return new Map([
    [
      `create and delete ${images}`,
      async () => call('DELETE', `${images}/${(await call('POST', images, {})).body.id}`),
    ],
    cycle(`${nova}/os-server-groups`, 'server_group', { name: 'new', policy: 'affinity' }),
    cycle(`${neutron}/networks`, 'network', {}),
    cycle(`${neutron}/routers`, 'router', { external_gateway_info: { network_id: host.external } }),
    cycle(`${neutron}/floatingips`, 'floatingip', { floating_network_id: host.external }),
    cycle(`${neutron}/security-groups`, 'security_group', { name: 'new' }),
  ]);
};

export const openCloud = async (parts) => {
  const host = await startHost(parts);
  const viewer = await host.addProject();
  const lists = listsOf(host, viewer, await addResources(host, viewer));
  return { host, viewer, lists, changes: changesOf(host, viewer) };
};

/** Adds a project with so many resources of each kind, and as many users and empty projects. Resolves with the rows copied. */
export const addOthers = async ({ host, viewer }, count) => {
  const other = await host.addProject();
  // The project's default security group exists once.
  await other.call('GET', `${neutron}/security-groups`);
  await host.copy(0);
  await addResources(host, other, viewer);
  await host.addProject();
  const rows = await host.copy(count - 1);
  for (const path of [
    `${cinder}/volumes`,
    `${nova}/servers`,
    `${neutron}/routers`,
    `${neutron}/floatingips`,
  ]) {
    const { length } = (await other.call('GET', path)).body[path.split('/').at(-1)];
    if (length !== count) throw new Error(`${path} has ${length} items, not ${count}`);
  }
  return rows;
};
