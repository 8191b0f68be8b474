/** Images: who finds one in which list, what a patch may not do, data from objects, and quotas. */
import { hash } from 'node:crypto';
import { imageServiceId } from '../../../../agent/identity/unified-limits.ts';
import { MiB } from '../../../../proto/units.ts';
import { admin } from '../../whole/site.ts';
import type { Episode } from './scene.ts';

const base = '/image/v2';
const formats = { disk_format: 'raw', container_format: 'bare' };
const patch = (url: string, op: string, name: string, value?) => [
  `PATCH ${url}`,
  [{ op, path: `/${name}`, value }],
  { 'content-type': 'application/openstack-images-v2.1-json-patch' },
];
const add = async (glance, fields?): Promise<string> =>
  `images/${(await glance.ok('POST images', { ...formats, ...fields })).json.id}`;

export const imageLists: Episode = async ({ api, me, name: newName, stranger, strangerId, turn }) => {
  const [glance, other, name] = [api(base, me), api(base, stranger), newName()];
  const fields = { name, min_disk: 2, min_ram: 3, tags: ['red', 'green'], protected: true, red: 'x' };
  const url = await add(glance, fields);
  await glance.has(`GET ${url}`, { ...fields, os_hidden: false, size: null, checksum: null });
  const lists = (client, query, isListed) =>
    client.has(`GET images?name=${name}&${query}`, { images: isListed ? [{ name }] : [] });
  for (const [query, isListed] of Object.entries({
    'tag=red&tag=green': true,
    'tag=red&tag=blue': false,
    'red=x': true,
    'red=y': false,
    'status=in:active,queued': true,
    'created_at=lt:2001-01-01T00:00:00Z': false,
    'os_hidden=true': false,
    [`owner=${strangerId}`]: false,
  }))
    await lists(glance, query, isListed);
  for (const member of [strangerId, turn.cloud.tenants[1].id])
    await glance.ok(`POST ${url}/members`, { member });
  await other.has(`GET ${url}/members`, { members: [{ member_id: strangerId }] });
  await other.no(`PUT ${url}/members/${turn.cloud.tenants[1].id}`, { status: 'accepted' });
  for (const status of ['pending', 'rejected', 'accepted']) {
    await other.ok(`PUT ${url}/members/${strangerId}`, { status });
    for (const asked of ['pending', 'accepted', 'all'])
      await lists(other, `visibility=shared&member_status=${asked}`, [status, 'all'].includes(asked));
  }
  for (const visibility of ['shared', 'private', 'community', 'public']) {
    await api(base, admin).ok(...patch(url, 'replace', 'visibility', visibility));
    await other.has(`GET ${url}`, visibility === 'private' ? 404 : { name });
    await lists(other, '', ['shared', 'public'].includes(visibility));
    for (const asked of [visibility, 'all'])
      await lists(other, `visibility=${asked}`, visibility !== 'private');
    await other.no(...patch(url, 'replace', 'name', 'x'));
    for (const line of [`PUT ${url}/tags/x`, `DELETE ${url}/members/${strangerId}`]) await other.no(line);
    await other.no(`PUT ${url}/file`, 'x');
  }
  await glance.ok(...patch(url, 'replace', 'os_hidden', true));
  await lists(glance, '', false);
  await lists(glance, 'os_hidden=true', true);
  await glance.ok(...patch(url, 'replace', 'protected', false));
};

export const imageData: Episode = async ({ api, me, swift, strangerId }) => {
  const [glance, data] = [api(base, me), '0123456789'.repeat(60)];
  const url = await add(glance, { red: 'x', green: 'y' });
  const id = url.split('/')[1];
  for (const flaw of [
    { visibility: 'public' },
    { owner: strangerId },
    { status: 'active' },
    { min_ram: -1 },
    { id },
  ])
    await glance.no('POST images', flaw);
  await glance.no(`PUT ${await add(glance, { disk_format: null })}/file`, data);
  await glance.no(`PUT ${await add(glance, { disk_format: 'qcow2' })}/file`, data);
  await glance.ok(`PUT ${url}/file`, data);
  for (const flaw of [
    ['replace', 'disk_format', 'iso'],
    ['replace', 'owner', strangerId],
    ['replace', 'checksum', 'x'],
    ['replace', 'blue', 'x'],
    ['remove', 'blue'],
    ['remove', 'name'],
    ['remove', 'locations/0'],
    ['add', 'os_glance_x', 'x'],
  ])
    await glance.no(...patch(url, ...flaw));
  await glance.ok(...patch(url, 'remove', 'red'));
  await glance.has(`GET ${url}`, { red: undefined, green: 'y', virtual_size: data.length });
  await glance.has(`GET ${url}/file`, { text: data, headers: { 'content-md5': hash('md5', data) } });
  for (const [range, text] of Object.entries({ '2-4': '234', '-2': '89', '597-': '789', '600-': 416 }))
    await glance.has(`GET ${url}/file`, text, { range: `bytes=${range}` });
  await glance.ok(`DELETE ${url}`);
  await glance.has(`GET ${url}/file`, 404);
  await glance.no('POST images', { id });

  await swift().ok('PUT imports');
  await swift().ok('PUT imports/x', data);
  for (const hashed of ['other', data]) {
    const [imported, located, os_hash_value] = [await add(glance), await add(glance), hash('sha512', hashed)];
    const uri = 'shoal://imports/x';
    await glance.ok(`POST ${imported}/import`, { method: { name: 'web-download', uri, os_hash_value } });
    const location = { url: uri, metadata: {}, validation_data: { os_hash_algo: 'sha512', os_hash_value } };
    await glance[hashed === data ? 'ok' : 'no'](...patch(located, 'add', 'locations/-', location));
    await glance.has(`GET ${imported}/tasks`, {
      tasks: [{ status: hashed === data ? 'success' : 'failure' }],
    });
    for (const each of [imported, located])
      await glance.has(`GET ${each}/file`, hashed === data ? data : 204);
  }
};

export const imageQuotas: Episode = async ({ api, me, keystone }) => {
  const [glance, made] = [api(base, me), []];
  for (const [resource_name, resource_limit] of Object.entries({ image_count_total: 2, image_size_total: 1 }))
    for (const [key, more] of Object.entries({
      registered_limits: { default_limit: -1 },
      limits: { project_id: me.project, resource_limit },
    })) {
      const { json } = await keystone.ok(`POST ${key}`, {
        [key]: [{ service_id: imageServiceId, resource_name, ...more }],
      });
      made.unshift(`${key}/${json[key][0].id}`);
    }
  const [first, second] = [await add(glance), await add(glance)];
  await glance.no('POST images', {});
  await glance.ok(`PUT ${first}/file`, 'x'.repeat(MiB - 512));
  for (const way of ['file', 'stage']) await glance.no(`PUT ${second}/${way}`, 'x'.repeat(513));
  await glance.ok(`PUT ${second}/file`, 'x'.repeat(512));
  await glance.ok(`DELETE ${first}`);
  await glance.ok(`PUT ${await add(glance)}/file`, 'x'.repeat(513));
  await glance.has('GET info/usage', { usage: { image_count_total: { limit: 2, usage: 2 } } });
  for (const url of made) await keystone.ok(`DELETE ${url}`);
};
