import test from 'ava';
import { withStoredServers } from './stored-servers.ts';

test("the version documents are Nova's", async (t) => {
  const { host } = await withStoredServers(t);
  const { versions } = (await host.call('GET', '/')).body;
  t.like(versions, [
    { status: 'SUPPORTED', version: '', min_version: '', updated: '2011-01-21T11:33:21Z' },
    { status: 'CURRENT', updated: '2013-07-23T11:33:21Z' },
  ]);
  for (const [at, number] of ['2', '2.1'].entries())
    t.deepEqual((await host.call('GET', `/v${number}`)).body.version, {
      ...versions[at],
      links: [
        { rel: 'self', href: `${host.url}/compute/v${number}/` },
        { rel: 'describedby', type: 'text/html', href: 'http://docs.openstack.org/' },
      ],
      'media-types': [
        { base: 'application/json', type: `application/vnd.openstack.compute+json;version=${number}` },
      ],
    });
});

test('each extension has an alias of its own, a name and a description', async (t) => {
  const { user, answers } = await withStoredServers(t);
  const { extensions } = await user().get('/extensions');
  for (const { alias, name, description } of extensions)
    t.regex(`${alias} ${name} ${description}`, /^(os|OS)-\S+ [A-Z]\w+ [A-Z].+\.$/);
  t.is(new Set(extensions.map(({ alias }) => alias)).size, extensions.length);
  t.deepEqual((await user().get('/extensions/os-keypairs')).extension, {
    alias: 'os-keypairs',
    name: 'Keypairs',
    description: 'SSH keys.',
    links: [],
    namespace: 'http://docs.openstack.org/compute/ext/fake_xml',
    updated: '2014-12-03T00:00:00Z',
  });
  await answers(user(), [404, 'GET /extensions/os-cells']);
});

test("a URL may name the caller's project, and os-volumes_boot stands for a server and its actions", async (t) => {
  const { cloud, host, user, store, answers } = await withStoredServers(t);
  const path = `/os-volumes_boot/${(await store()).id}`;
  await answers(
    user(),
    [200, `GET ${path}`],
    [202, `POST ${path}/action`, { lock: null }],
    [404, `GET ${path}/ips`],
    [400, 'GET /abc/flavors'],
    [404, 'GET /xa/flavors'],
    [404, 'GET /ax/flavors'],
  );
  t.is((await host.call('GET', '/v2/p1/flavors')).status, 200);
  t.like(cloud.events, [{ action: 'server.lock', outcome: 'accepted' }]);
});
