/** Cinder's QoS specs. */
import test from 'ava';
import { openCluster } from './serve.ts';

const admin = { token: 'admin:p1' };

const setUp = async (t, formatLevel?) => {
  const host = await (await openCluster(t, formatLevel)).addHost();
  const ok = (method, path, body?) => host.ok(method, path, body, admin);
  const status = async (method, path, body?) => (await host.call(method, path, body, admin)).status;
  const create = async (qos_specs) => (await ok('POST', '/qos-specs', { qos_specs })).qos_specs;
  const addType = async (name) => (await ok('POST', '/types', { volume_type: { name } })).volume_type.id;
  return { host, ok, status, create, addType };
};

test('qos: specs are created, listed, changed and deleted', async (t) => {
  const { ok, status, create } = await setUp(t);
  const first = await create({ name: ' first ', read_iops_sec: 2000, label: 'gold' });
  const path = `/qos-specs/${first.id}`;
  t.deepEqual(first, {
    id: first.id,
    name: 'first',
    consumer: 'back-end',
    specs: { read_iops_sec: '2000', label: 'gold' },
  });
  const second = await create({ name: 'second', consumer: 'front-end' });
  t.deepEqual((await ok('GET', '/qos-specs?sort=name:asc')).qos_specs, [first, second]);
  t.deepEqual((await ok('GET', '/qos-specs?consumer=front-end')).qos_specs, [second]);
  t.is(await status('POST', '/qos-specs', { qos_specs: { name: 'first' } }), 409);

  const change = { qos_specs: { consumer: 'both', write_iops_sec: '5' } };
  t.deepEqual(await ok('PUT', path, change), change);
  t.is(await status('PUT', `${path}/delete_keys`, { keys: ['label', 'missing'] }), 404);
  t.is(await status('PUT', `${path}/delete_keys`, { keys: ['label', 'read_iops_sec'] }), 202);
  t.deepEqual((await ok('GET', path)).qos_specs, {
    ...first,
    consumer: 'both',
    specs: { write_iops_sec: '5' },
  });
  t.is(await status('DELETE', path), 202);
  for (const method of ['GET', 'DELETE']) t.is(await status(method, path), 404);
  t.is(await status('GET', `/qos-specs/${'x'.repeat(90)}`), 404);
});

test('qos: a type has at most one, and specs in use are deleted only by force', async (t) => {
  const { host, ok, status, create, addType } = await setUp(t);
  const [gold, other] = [
    await create({ name: 'gold', total_iops_sec: '7' }),
    await create({ name: 'other' }),
  ];
  const [a, b] = [await addType('a'), await addType('b')];
  const link = (how, { id }, type) => status('GET', `/qos-specs/${id}/${how}?vol_type_id=${type}`);
  const names = async () =>
    (await ok('GET', `/qos-specs/${gold.id}/associations`)).qos_associations.map(({ name }) => name).sort();
  for (const type of [a, a, b, '__DEFAULT__']) t.is(await link('associate', gold, type), 202);
  t.is(await link('associate', other, a), 400);
  t.is(await link('associate', gold, ''), 400);
  t.is(await link('associate', gold, 'missing'), 404);
  t.is(await link('disassociate', other, a), 202);
  t.is(await link('disassociate', gold, b), 202);
  await ok('PUT', `/types/${a}`, { volume_type: { description: 'changed' } });
  t.deepEqual(await names(), ['__DEFAULT__', 'a']);
  t.is((await ok('GET', `/types/${a}`)).volume_type.qos_specs_id, gold.id);
  t.deepEqual((await host.ok('GET', '/qos-specs')).qos_specs, []);
  t.false('qos_specs_id' in (await host.ok('GET', `/types/${a}`)).volume_type);

  const { id } = await host.create('volume', { size: 1 });
  t.deepEqual(await host.service.limitsOf(id), { total_iops_sec: 7 });
  t.is(await status('GET', `/qos-specs/${gold.id}/disassociate_all`), 202);
  t.deepEqual(await names(), []);
  await link('associate', gold, '__DEFAULT__');
  t.is(await status('DELETE', `/qos-specs/${gold.id}?force=False`), 400);
  t.is(await status('DELETE', `/qos-specs/${gold.id}?force=True`), 202);
  t.deepEqual(await host.service.limitsOf(id), {});
  t.is(await link('associate', other, '__DEFAULT__'), 202);
});

test('qos: limits that cannot be enforced are refused, and change nothing', async (t) => {
  const { ok, status, create } = await setUp(t);
  const qos = await create({ name: 'q', total_iops_sec: '100', total_iops_sec_max: '200' });
  const path = `/qos-specs/${qos.id}`;
  for (const qos_specs of [
    ...['-1', '1.5', '', 'fast', 1e16, null].map((value) => ({ read_bytes_sec: value })),
    { read_iops_sec: '5' },
    { read_iops_sec_per_gb: '5' },
    { total_iops_sec: '201' },
    { write_bytes_sec_max: '5' },
    { write_bytes_sec_per_gb: 'x' },
    { write_bytes_sec_per_gb_min: '5' },
    { total_iops_sec: '0', total_iops_sec_max: '0', size_iops_sec: '4096' },
    { consumer: 'middle' },
    { label: { nested: true } },
  ])
    t.is(await status('PUT', path, { qos_specs }), 400, JSON.stringify(qos_specs));
  t.is(await status('PUT', `${path}/delete_keys`, { keys: ['total_iops_sec'] }), 400);
  for (const qos_specs of [{}, { name: ' ' }, { name: 'r', total_bytes_sec: '-1' }])
    t.is(await status('POST', '/qos-specs', { qos_specs }), 400);
  t.deepEqual((await ok('GET', '/qos-specs')).qos_specs, [qos]);
});

test('qos: there are none until all hosts can enforce them', async (t) => {
  const { ok, status } = await setUp(t, 5);
  t.is(await status('POST', '/qos-specs', { qos_specs: { name: 'q' } }), 409);
  t.deepEqual((await ok('GET', '/qos-specs')).qos_specs, []);
});
