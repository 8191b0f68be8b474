import test from 'ava';
import { openProjectStanding } from '../../agent/identity/project-standing.ts';
import { openHost } from './world.ts';

test('standing: every host sees a project disabled and deleted, also with its domain', async (t) => {
  const { world, asAdmin } = await openHost(t);
  const { standingOf } = (await world.host()).identity;
  const domain = (await asAdmin('POST', '/v3/domains', { domain: { name: 'd' } })).body.domain.id;
  const create = async (name) =>
    (await asAdmin('POST', '/v3/projects', { project: { name, domain_id: domain } })).body.project.id;
  const [a, b] = [await create('a'), await create('b')];
  const both = async () => [await standingOf(a), await standingOf(b)];
  t.deepEqual(await both(), ['active', 'active']);
  await asAdmin('PATCH', `/v3/projects/${a}`, { project: { enabled: false } });
  t.deepEqual(await both(), ['disabled', 'active']);
  await asAdmin('DELETE', `/v3/projects/${a}`);
  await asAdmin('PATCH', `/v3/domains/${domain}`, { domain: { enabled: false } });
  t.deepEqual(await both(), ['deleted', 'disabled']);
  await asAdmin('DELETE', `/v3/domains/${domain}`);
  t.deepEqual(await both(), ['deleted', 'deleted']);
  t.is(await standingOf('made-up-account'), 'none');
});

test('standing: without a quorum only the first caller waits, and the last answer counts', async (t) => {
  const [gone, unknown] = ['a'.repeat(32), 'b'.repeat(32)];
  const state = { nowMs: 0, read: async () => undefined, timers: [] };
  const after = (_ms, work) => {
    state.timers.push(work);
    return () => {};
  };
  const standingOf = openProjectStanding(
    { clock: { monotonicMs: () => state.nowMs }, timers: { after } },
    { recent: { project: { get: () => state.read() } }, changes: () => 0 },
  );
  t.is(await standingOf(gone), 'deleted');
  const outage = Promise.withResolvers();
  Object.assign(state, { nowMs: 3_600_000, read: () => outage.promise, timers: [] });
  const first = [standingOf(gone), standingOf(unknown)];
  for (const fire of state.timers) fire();
  t.deepEqual(await Promise.all(first), ['deleted', 'active']);
  outage.reject(new Error('no quorum'));
  await new Promise(setImmediate);
  Object.assign(state, { nowMs: 7_200_000, read: () => new Promise(() => {}) });
  t.deepEqual([await standingOf(gone), await standingOf(unknown)], ['deleted', 'active']);
});
