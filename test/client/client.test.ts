import test from 'ava';
import { openServices } from '../../proto/client/client.ts';
import { messageOf } from '../../proto/client/error-message.ts';
import { createServer, ensureSshGroup } from '../../proto/client/launch.ts';
import { ShoalError } from '../../proto/error.ts';
import { seeded } from '../membership/swim-world.ts';

/** Gives the answers in turn. An Error is thrown. */
const scripted = (...answers) => {
  const sent = [];
  const transport = async (request) => {
    sent.push(request);
    const answer = answers.shift();
    if (answer instanceof Error) throw answer;
    return answer === undefined ? new Response(null, { status: 204 }) : Response.json(answer);
  };
  return { ...openServices(transport, { compute: '2.93' }), projectId: 'p', sent };
};

test('client: a call sends its body, its query and the microversion', async (t) => {
  const { compute, sent } = scripted({ metadata: { a: 'b' } });
  const options = { serverId: 'a/b?c', body: { metadata: {} }, query: { 'x y': 'a&b', none: undefined } };
  t.deepEqual(await compute.call('POST /servers/:serverId/metadata', options), { metadata: { a: 'b' } });
  t.is(await compute.at(undefined).call('GET ..'), undefined);
  t.like(sent, [
    {
      method: 'POST',
      path: '/compute/v2.1/servers/a%2Fb%3Fc/metadata?x%20y=a%26b',
      headers: { 'openstack-api-version': 'compute 2.93', 'content-type': 'application/json' },
      body: '{"metadata":{}}',
    },
    { path: '/compute', headers: { 'openstack-api-version': undefined } },
  ]);
});

test('client: a name that would reach another resource is refused before anything is sent', async (t) => {
  const { compute, object, sent } = scripted();
  for (const key of ['', '.', '..', undefined])
    await t.throwsAsync(compute.call('DELETE /servers/:serverId/metadata/:key', { serverId: 's', key }), {
      code: 'BAD_REQUEST',
    });
  await t.throwsAsync(
    object.call('DELETE /:account/:container/*', { account: 'a', container: 'c', '*': '' }),
    { code: 'BAD_REQUEST' },
  );
  t.deepEqual(sent, []);
});

const randomText = (random, pieces) =>
  Array.from({ length: 1 + random() * 6 }, () => pieces[Math.floor(random() * pieces.length)]).join('');

test('client: any object name arrives as it is, also through a URL parser', (t) => {
  const [{ object }, random] = [scripted(), seeded(1)];
  for (let round = 0; round < 2_000; round++) {
    const name = randomText(random, [
      '/',
      '.',
      '..',
      '%2e',
      '?',
      '#',
      '\\',
      ' ',
      ':account',
      '*',
      '$&',
      'ü',
      'a',
    ]);
    const path = object.path('GET /:account/:container/*', { account: 'a', container: 'c', '*': name });
    t.is(decodeURIComponent(new URL(path, 'http://host').pathname), `/object-store/v1/a/c/${name}`);
  }
});

test('client: lists follow the pages of each API, and stay on the host in use', async (t) => {
  const next = [{ rel: 'next', href: 'http://elsewhere/x?limit=1&marker=a%20b' }];
  const cases = [
    ['compute', 'GET /servers', { servers_links: next, servers: [1] }, { servers: [2] }],
    [
      'identity',
      'GET /users',
      { users: [1], links: { next: next[0].href } },
      { users: [2], links: { next: null } },
    ],
    [
      'network',
      'GET /ports',
      { ports: [1], ports_links: next },
      { ports: [2], ports_links: [{ ...next[0], rel: 'previous' }] },
    ],
    [
      'image',
      'GET /images',
      { images: [1], next: '/v2/images?marker=a+b' },
      { images: [2], first: '/v2/images' },
    ],
  ];
  for (const [api, line, ...pages] of cases) {
    const client = scripted(...pages);
    t.deepEqual(await client[api].list(line, { query: { name: 'n' } }), [1, 2]);
    t.is(client.sent[1].path, `${client.sent[0].path}&marker=a%20b`);
  }
  const { object, sent } = scripted([{ name: 'a' }, { subdir: 'b/' }], [{ name: 'c' }]);
  t.is(
    (await object.list('GET /:account/:container', { account: 'a', container: 'c', query: { limit: 2 } }))
      .length,
    3,
  );
  t.is(sent[1].path, '/object-store/v1/a/c?format=json&limit=2&marker=b%2F');
});

test('client: a link to the same page ends a list', async (t) => {
  const page = { images: [1], next: '/v2/images?marker=a' };
  t.is((await scripted(page, page, page).image.list('GET /images')).length, 2);
});

test("client: an error's message is found in each API's form, and any other body gives text", (t) => {
  t.is(messageOf('{"itemNotFound":{"code":404,"message":"No <a>."}}'), 'No <a>.');
  t.is(messageOf('<html><title>404</title><h1>404</h1><p>No &lt;a&gt;.</p></html>'), 'No <a>.');
  t.is(messageOf('{"faultcode":"Client","faultstring":"No <a>.","debuginfo":null}'), 'No <a>.');
  t.is(messageOf('<html><h1>Not Found</h1></html>'), 'Not Found');
  const random = seeded(2);
  for (let round = 0; round < 2_000; round++)
    t.is(
      typeof messageOf(
        randomText(random, ['{', '}', '[', ']', 'null', '"message":', '"a":', '1', '<h1>', '<', '&amp;']),
      ),
      'string',
    );
});

test('launch: two launches may add the SSH rule at the same time', async (t) => {
  const groups = { security_groups: [{ id: 'g', security_group_rules: [] }] };
  t.is(await ensureSshGroup(scripted(groups, new ShoalError('CONFLICT', 'exists')), t.fail), 'g');
  await t.throwsAsync(ensureSshGroup(scripted(groups, new ShoalError('FORBIDDEN', 'no')), t.fail));
});

test('launch: a refused server gives back the floating IP that was reserved for it', async (t) => {
  const client = scripted(new ShoalError('FORBIDDEN', 'quota'));
  const reserved = { id: 'ip', floating_ip_address: '192.0.2.1' };
  await t.throwsAsync(createServer(client, { name: 'a', flavorRef: '1' }, reserved), { message: 'quota' });
  t.like(JSON.parse(client.sent[0].body).server, { metadata: { 'shoal:floating-ip': '192.0.2.1' } });
  t.like(client.sent[1], { method: 'DELETE', path: '/network/v2.0/floatingips/ip' });
});
