/** Swift: large objects, symlinks, old versions, expiry, quotas, counts and signed requests. */
import { createHmac } from 'node:crypto';
import { secondMs } from '../../../../proto/units.ts';
import { admin } from '../../whole/site.ts';
import { accountOf, prefixed, swiftPath } from '../areas/buckets.ts';
import { anonymous } from '../areas/logins.ts';
import { digest } from '../areas/object-model.ts';
import { formOf } from '../areas/objects.ts';
import { clockOf } from '../routes.ts';
import type { Episode } from './scene.ts';

const fill = async (swift, objects: Record<string, string>): Promise<void> => {
  for (const name of new Set(Object.keys(objects).map((path) => path.split('/')[0])))
    await swift.ok(`PUT ${name}`);
  for (const [path, data] of Object.entries(objects)) await swift.ok(`PUT ${path}`, data);
};
const lines = (...names: string[]): string => names.map((name) => `${name}\n`).join('');
const failing = { status: (status) => status >= 400 || status === 0 };

export const largeObjects: Episode = async ({ swift: as, s3, stranger }) => {
  const swift = as();
  await fill(swift, { 'parts/p/1': 'one', 'parts/p/2': 'two', 'parts/q': 'other', 'whole/plain': 'plain' });
  const manifest = (more?) =>
    JSON.stringify([
      { path: '/parts/p/2', ...more },
      { path: '/parts/q', range: '1-3' },
      { path: '/parts/p/1' },
    ]);
  for (const flaw of [{ etag: digest('') }, { size_bytes: 4 }, { path: '/parts/none' }, { range: '7-8' }])
    await swift.no('PUT whole/static?multipart-manifest=put', manifest(flaw));
  await swift.ok('PUT whole/static?multipart-manifest=put', manifest({ etag: digest('two'), size_bytes: 3 }));
  await swift.ok('PUT whole/dynamic', '', { 'x-object-manifest': 'parts/p/' });
  await swift.ok('PUT whole/link', '', { 'x-symlink-target': 'parts/q' });
  const fixed = (data) => ({ 'x-symlink-target': 'parts/q', 'x-symlink-target-etag': digest(data) });
  await swift.no('PUT whole/fixed', '', fixed(''));
  await swift.ok('PUT whole/fixed', '', fixed('other'));
  await swift.ok('POST whole', undefined, { 'x-container-read': '*:*' });
  for (const [key, text] of Object.entries({
    static: 'twotheone',
    dynamic: 'onetwo',
    link: 'other',
    fixed: 'other',
  })) {
    await swift.has(`GET whole/${key}`, { text, headers: { 'content-length': String(text.length) } });
    await swift.has(`GET whole/${key}`, text.slice(2, 5), { range: 'bytes=2-4' });
    await s3().has(`GET whole/${key}`, text);
    // What it refers to is private.
    await as(stranger).has(`GET whole/${key}`, failing);
    await swift.ok(`PUT whole/${key}-copy`, undefined, { 'x-copy-from': `whole/${key}` });
  }
  await swift.has('GET whole/static?part-number=2', 'the');
  await swift.has('GET whole/link?symlink=get', { text: '', headers: { 'x-symlink-target': 'parts/q' } });
  await fill(swift, { 'parts/q': 'newer', 'parts/p/3': '!' });
  for (const key of ['static', 'fixed']) await swift.has(`GET whole/${key}`, failing);
  await swift.has('GET whole/dynamic', 'onetwo!');
  await swift.ok('DELETE whole/link');
  await swift.has('GET parts/q', 'newer');
  await swift.ok('DELETE whole/static?multipart-manifest=delete');
  await swift.has('GET parts', lines('p/3'));
  await swift.has('GET whole/static', 404);
  for (const [key, text] of Object.entries({ static: 'twotheone', dynamic: 'onetwo', link: 'other' }))
    await swift.has(`GET whole/${key}-copy`, text);
};

export const oldVersions: Episode = async ({ swift: as, s3, turn }) => {
  const swift = as();
  await swift.ok('PUT old');
  const ways = { stack: { 'x-versions-location': 'old' }, history: { 'x-history-location': 'old' } };
  const enabled = { 'x-versions-enabled': 'true' };
  for (const more of [ways.history, enabled])
    await swift.no('PUT stack', undefined, { ...ways.stack, ...more });
  const ids = {};
  for (const [name, headers] of Object.entries({ ...ways, kept: enabled })) {
    await swift.ok(`PUT ${name}`, undefined, headers);
    await swift.ok(`POST ${name}`, undefined, { 'x-container-meta-red': 'x' });
    for (const data of ['1', '2', '3']) {
      const { headers } = await swift.ok(`PUT ${name}/${name}`, data, { 'x-object-meta-red': data });
      ids[data] = headers['x-object-version-id'];
      await turn.cloud.sleep(50);
    }
    await (turn.flag() ? swift : s3()).ok(`DELETE ${name}/${name}`);
  }
  for (const text of ['2', '1']) {
    await swift.has('GET stack/stack', { text, headers: { 'x-object-meta-red': text } });
    await swift.ok('DELETE stack/stack');
  }
  for (const name of ['stack', 'history', 'kept']) await swift.has(`GET ${name}/${name}`, 404);
  await swift.has('GET old?format=json', { json: [1, 1, 1, 0].map((bytes) => ({ bytes })) });
  await swift.has(`GET kept/kept?version-id=${ids[2]}`, '2');
  await swift.ok(`PUT kept/kept?version-id=${ids[1]}`, '');
  await swift.has('GET kept/kept', '1');
  await swift.ok(`DELETE kept/kept?version-id=${ids[2]}`);
  await swift.no(`GET kept/kept?version-id=${ids[2]}`);
};

export const expiryAndQuotas: Episode = async ({ swift: as, s3, turn, stranger, strangerId }) => {
  const swift = as();
  await fill(swift, { 'one/a': '12345', 'one/b': '123', 'two/c': '1' });
  const counts = (containers, objects, bytes) =>
    swift.has('HEAD', {
      headers: prefixed('x-account-', {
        'container-count': `${containers}`,
        'object-count': `${objects}`,
        'bytes-used': `${bytes}`,
      }),
    });
  await counts(2, 3, 9);
  await swift.has('HEAD one', {
    headers: { 'x-container-object-count': '2', 'x-container-bytes-used': '8' },
  });
  for (const [query, names] of Object.entries({
    'marker=one': 'two',
    'end_marker=two': 'one',
    'prefix=t': 'two',
    'limit=1': 'one',
    'reverse=true': 'two one',
  }))
    await swift.has(`GET ?${query}`, lines(...names.split(' ')));
  await swift.has('GET one?reverse=true', lines('b', 'a'));
  await swift.no('POST', undefined, { 'x-account-meta-quota-bytes': '99' });
  for (const [caller, path, header, limit] of [
    [undefined, 'one', 'x-container-meta-quota-bytes', '11'],
    [admin, '', 'x-account-meta-quota-bytes', '12'],
    [admin, '', 'x-account-quota-count', '4'],
  ]) {
    await as(caller).ok(`POST ${path}`, undefined, { [header]: limit });
    if (header.endsWith('bytes')) await swift.no('PUT one/d', undefined, { 'x-copy-from': 'one/a' });
    await swift.ok('PUT one/d', '123');
    for (const door of [swift, s3()]) await door.no('PUT one/e', '1');
    await swift.ok('DELETE one/d');
    await as(caller).ok(`POST ${path}`, undefined, { [header]: '' });
  }
  await as(stranger).call('POST ?bulk-delete', lines('one/a'));
  await swift.no('COPY one/a', undefined, {
    destination: 'n-1/a',
    'destination-account': accountOf(strangerId),
  });
  await swift.ok('POST ?bulk-delete', lines('one/b', 'one', 'two/c', 'two'), {
    'content-type': 'text/plain',
  });
  await counts(1, 1, 5);

  const soon = { 'x-delete-after': '6' };
  await swift.no('PUT one/past', 'x', { 'x-delete-at': '1000' });
  for (const key of ['ends', 'stays', 'replaced']) await swift.ok(`PUT one/${key}`, 'x', soon);
  await swift.ok('COPY one/ends', undefined, { destination: 'one/copy' });
  await swift.ok('POST one/stays');
  await swift.ok('PUT one/replaced', 'x');
  await swift.ok('POST one/a', undefined, soon);
  await swift.has('GET one/ends', 'x');
  await turn.cloud.sleep(8 * secondMs);
  for (const key of ['a', 'ends', 'copy']) await (turn.flag() ? swift : s3()).no(`GET one/${key}`);
  await swift.has('GET one', lines('replaced', 'stays'));
};

export const signedRequests: Episode = async ({ swift: as, turn, me, addUser }) => {
  const [swift, anybody, reader] = [as(), as(anonymous), as(await addUser(me.project, 'reader'))];
  await fill(swift, { 'one/in/a': 'a', 'one/out': 'b', 'two/a': 'c' });
  await swift.ok('POST one/out', undefined, { 'x-object-meta-red': 'x' });
  await swift.ok('POST', undefined, { 'x-account-meta-temp-url-key-2': 'account' });
  const settings = { 'temp-url-key': 'one', 'access-control-allow-origin': 'http://site.test' };
  await swift.ok('POST one', undefined, prefixed('x-container-meta-', settings));
  await reader.has('HEAD', { status: 204, headers: { 'x-account-meta-temp-url-key-2': undefined } });
  await reader.has('HEAD one', { status: 204, headers: { 'x-container-meta-temp-url-key': undefined } });
  const asking = (origin) => ({ origin, 'access-control-request-method': 'GET' });
  await anybody.ok('OPTIONS one/out', undefined, asking('http://site.test'));
  await anybody.no('OPTIONS one/out', undefined, asking('http://other.test'));

  const expires = Math.floor(clockOf(turn.cloud) / secondMs) + 600;
  const sign = (key, ...fields) => createHmac('sha256', key).update(fields.join('\n')).digest('hex');
  const query = (key, method, path, prefix = '') =>
    `?temp_url_expires=${expires}&temp_url_sig=${sign(key, method, expires, prefix + swiftPath(me.project, path))}`;
  await anybody.has(`GET one/out${query('one', 'GET', 'one/out')}`, {
    text: 'b',
    headers: { 'x-object-meta-red': undefined },
  });
  await anybody.no(`GET two/a${query('one', 'GET', 'two/a')}`);
  for (const method of ['PUT', 'DELETE'])
    await anybody.no(`${method} two/a${query('account', 'GET', 'two/a')}`);
  await anybody.no(`PUT two/a${query('account', 'PUT', 'two/a')}`, '', { 'x-object-manifest': 'one/' });
  await anybody.ok(`PUT two/a${query('account', 'PUT', 'two/a')}`, 'new');
  const below = `${query('one', 'GET', 'one/in/', 'prefix:')}&temp_url_prefix=in/`;
  await anybody.has(`GET one/in/a${below}`, 'a');
  await anybody.no(`GET one/out${below}`);

  const form = ({ key = 'one', until = expires, count = 1, data = 'form' }) => {
    const signature = sign(key, swiftPath(me.project, 'one'), '', 4, count, until);
    const { body, headers } = formOf(
      { max_file_size: 4, max_file_count: count, expires: until, signature },
      data,
    );
    return ['POST one', body, headers];
  };
  for (const flaw of [{ key: 'other' }, { until: 1000 }, { count: 0 }, { data: 'large' }])
    await anybody.no(...form(flaw));
  await anybody.ok(...form({}));
  await swift.has('GET one/f', 'form');
  await swift.ok('POST one', undefined, { 'x-remove-container-meta-temp-url-key': 'x' });
  await anybody.has(`GET one/in/a${below}`, 401);

  const site = prefixed('x-container-meta-web-', { index: 'a', listings: 'true' });
  await swift.ok('POST one', undefined, { ...site, 'x-container-read': '.r:*' });
  for (const [path, wanted] of Object.entries({ 'one/in/': 'a', 'one/in': 301, 'one/': 401 }))
    await anybody.has(`GET ${path}`, wanted);
};
