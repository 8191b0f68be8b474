/** One whole agent whose deletions leave no note, like those of a release before format 5. It waits for the periodic search. */
import { registerHooks } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { startCloud } from '../../authority/cloud.ts';
import { until } from '../../until.ts';

const notes = import.meta.resolve('../../../agent/identity/deleted-projects.ts');
const withoutNotes = `import { openDeletedProjects as open } from '${notes}';
export const openDeletedProjects = (...parts) => {
  const real = open(...parts);
  return { ...real, note: async (id, name) => name === null && real.note(id, name) };
};`;
registerHooks({
  resolve: (specifier, context, next) =>
    next(
      specifier === './deleted-projects.ts'
        ? `data:text/javascript,${encodeURIComponent(withoutNotes)}`
        : specifier,
      context,
    ),
});

test("search: what an earlier release's deletion left is found in every service, and purged", async (t) => {
  t.timeout(600_000);
  const { must, send, logIn, admin, stop } = await startCloud();
  t.teardown(stop);
  const image = (
    await must(admin, 'POST', '/image/v2/images', {
      disk_format: 'raw',
      container_format: 'bare',
      visibility: 'public',
    })
  ).id;
  await must(admin, 'PUT', `/image/v2/images/${image}/file`, 'x'.repeat(4096));
  const [role] = (await must(admin, 'GET', '/identity/v3/roles?name=member')).roles;
  const creations = {
    server: [
      'POST',
      '/compute/v2.1/servers',
      { server: { name: 's', imageRef: image, flavorRef: '42', networks: 'none' } },
    ],
    'server group': [
      'POST',
      '/compute/v2.1/os-server-groups',
      { server_group: { name: 'g', policy: 'affinity' } },
    ],
    network: ['POST', '/network/v2.0/networks', { network: {} }],
    volume: ['POST', '/volume/v3/volumes', { volume: { size: 1 } }],
    image: ['POST', '/image/v2/images', {}],
    container: ['PUT', '/v1/AUTH_PROJECT/old'],
  };
  const expected = [];
  for (const [kind, [method, path, body]] of Object.entries(creations)) {
    const { id } = (await must(admin, 'POST', '/identity/v3/projects', { project: { name: kind } })).project;
    await must(admin, 'PUT', `/identity/v3/projects/${id}/users/${admin.user}/roles/${role.id}`);
    await must(
      await logIn('token', { id: admin.token }, { project: { id } }),
      method,
      path.replace('PROJECT', id),
      body,
    );
    await must(admin, 'DELETE', `/identity/v3/projects/${id}`);
    expected.push({ id, name: null, left: [{ kind, count: 1 }] });
  }

  const found = await until('all are counted', async () => {
    await sleep(1_000);
    const { projects } = await must(admin, 'GET', '/cluster/v1/deleted-projects');
    return projects.filter(({ left }) => left.length > 0).length === expected.length && projects;
  });
  t.deepEqual(
    found,
    expected.toSorted((a, b) => (a.id < b.id ? -1 : 1)),
  );
  for (const { id } of expected)
    await until(
      'the purge is done',
      async () => (await must(admin, 'POST', `/cluster/v1/deleted-projects/${id}/purge`)).isDone,
    );
  await until(
    'health names none',
    async () => !(await send(admin, 'GET', '/cluster/v1/health')).text.includes('PROJECT_LEFTOVERS'),
  );
});
