/** A project with one member on a dev cluster, and its requests to the APIs. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { passwordAuth } from '../identity/world.ts';
import { until } from '../until.ts';

export const addTenant = async (cloud, name) => {
  const file = join(cloud.directory, 'password');
  await writeFile(file, 'secret');
  const { id } = JSON.parse(await cloud.shoalOk('project', 'create', name, '--output', 'json'));
  await cloud.shoalOk('user', 'create', name, '--project', name, '--password-file', file);
  const [{ apiUrl }] = await cloud.hosts();
  const login = await fetch(`${apiUrl}/identity/v3/auth/tokens`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(passwordAuth(name, 'secret', { project: { id } })),
  });
  const token = login.headers.get('x-subject-token');

  /** Throws unless it succeeds. Resolves with the JSON, or with the text. */
  const call = async (method, path, body?, headers = {}) => {
    const isBytes = body instanceof Uint8Array;
    const answer = await fetch(apiUrl + path, {
      method,
      headers: {
        'x-auth-token': token,
        'content-type': isBytes ? 'application/octet-stream' : 'application/json',
        ...headers,
      },
      body: isBytes ? body : JSON.stringify(body),
    });
    const text = await answer.text();
    if (!answer.ok) throw new Error(`${method} ${path}: ${answer.status} ${text}`);
    return text.startsWith('{') ? JSON.parse(text) : text;
  };
  const reach = (path, kind, status) =>
    until(
      `${path} is ${status}`,
      { catches: true },
      async () => (await call('GET', path))[kind].status === status,
    );
  const create = async (path, kind, fields, status) => {
    const made = (await call('POST', path, { [kind]: fields }))[kind].id;
    await reach(`${path}/${made}`, kind, status);
    return made;
  };
  return {
    ...{ id, token, call, reach, create },
    async image(fields = {}) {
      const image = await call('POST', '/image/v2/images', {
        name,
        disk_format: 'raw',
        container_format: 'bare',
        ...fields,
      });
      await call('PUT', `/image/v2/images/${image.id}/file`, Buffer.alloc(1 << 20, name));
      return image.id;
    },
    server: (imageRef) =>
      create('/compute/v2.1/servers', 'server', { name: `${name}-web`, imageRef, flavorRef: '42' }, 'ACTIVE'),
    /** Resolves with the path of a public object. */
    async publish(bytes = Buffer.from('hello')) {
      await call('PUT', `/v1/AUTH_${id}/${name}-site`, undefined, { 'x-container-read': '.r:*' });
      await call('PUT', `/v1/AUTH_${id}/${name}-site/page`, bytes);
      return `/v1/AUTH_${id}/${name}-site/page`;
    },
  };
};
