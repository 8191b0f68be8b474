import test from 'ava';
import { Type } from 'typebox';
import { downgrade } from '../../agent/compute/api/microversion.ts';
import { checkBody } from '../../agent/http/frame.ts';
import { Versioned } from '../../proto/rest/compute/versions.ts';
import { startCloud } from './cloud.ts';

test('microversions: a field exists only in the versions that it is marked with', (t) => {
  const item = Type.Object(
    { tag: Type.Optional(Versioned({ since: 42 }, Type.String())) },
    { additionalProperties: false },
  );
  const schema = Type.Object(
    {
      old: Type.Optional(Versioned({ until: 56 }, Type.String())),
      list: Type.Optional(Versioned({ requiredSince: 37 }, Type.Array(item))),
    },
    { additionalProperties: false },
  );
  const accepts = (minor, body) => {
    try {
      checkBody(schema, body, minor);
      return true;
    } catch (error) {
      t.is(error.code, 'BAD_REQUEST');
      return false;
    }
  };
  t.deepEqual(
    [36, 37].map((minor) => accepts(minor, {})),
    [true, false],
  );
  t.deepEqual(
    [41, 42].map((minor) => accepts(minor, { list: [{ tag: 'a' }] })),
    [false, true],
  );
  t.deepEqual(
    [56, 57].map((minor) => accepts(minor, { list: [], old: 'a' })),
    [true, false],
  );
});

test('microversions: an answer is converted back one version at a time', (t) => {
  const changes = [
    { since: 9, added: ['locked'] },
    { since: 47, before: (id) => ({ flavor: id, locked: 'old' }) },
  ];
  const view = (minor) => JSON.stringify(downgrade({ flavor: {}, locked: true }, 'f1', changes, minor));
  t.deepEqual([8, 46, 47].map(view), [
    '{"flavor":"f1"}',
    '{"flavor":"f1","locked":"old"}',
    '{"flavor":{},"locked":true}',
  ]);
});

test('microversions: errors carry the version that was asked for', async (t) => {
  const host = await (await startCloud(t)).addHost('one');
  const headers = { 'OpenStack-API-Version': 'compute 2.26' };
  const answer = await host.call('POST', '/v2.1/servers', { headers, body: {} });
  t.deepEqual([answer.status, answer.headers.get('OpenStack-API-Version')], [400, 'compute 2.26']);
  for (const [token, status] of [
    ['', 401],
    ['member:p1', 403],
  ]) {
    const refusal = await host.call('GET', '/v2.1/os-aggregates', { headers, token });
    t.deepEqual([refusal.status, refusal.headers.get('OpenStack-API-Version')], [status, 'compute 2.26']);
  }
});

test("urls: the caller's project id may follow the version", async (t) => {
  const host = await (await startCloud(t)).addHost('one');
  const statusOf = async (path) => (await host.call('GET', path, { token: 'member:abc1' })).status;
  for (const path of ['servers', 'flavors/detail', 'os-keypairs', 'os-quota-sets/abc1'])
    t.deepEqual([await statusOf(`/v2.1/abc1/${path}`), await statusOf(`/v2/abc1/${path}`)], [200, 200]);
  t.is(await statusOf('/v2.1/abc2/servers'), 400);
  t.is(await statusOf('/v2.1/nonsense/servers'), 404);
});
