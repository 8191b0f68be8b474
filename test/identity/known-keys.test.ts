/** Which keys a leaver is taken to know, and how long the departure is remembered. */
import test from 'ava';
import { departureIdleMs, departureLookMs, departureSettleMs } from '../../agent/identity/limits.ts';
import { ShoalError } from '../../proto/error.ts';
import { adminProjectId } from '../../proto/rest/identity/staff-roles.ts';
import { fakeTables } from '../fake/tables.ts';
import { openCalls, roleId } from './calls.ts';
import { hookedTables } from './hooked-tables.ts';

test('under limitAdmin, only a cloud-wide role on the system or the project admin showed all keys', async (t) => {
  const { admin, host, projectId } = await openCalls(t, { limitAdmin: true });
  const { departures, findings } = host.identity;
  const keys = [];
  for (const [name, on, role] of [
    ['a', 'system', 'admin'],
    ['b', `projects/${adminProjectId}`, 'ResellerAdmin'],
    ['c', `projects/${projectId}`, 'admin'],
    ['d', 'domains/default', 'admin'],
  ]) {
    host.runtime.aheadMs++;
    keys.push({ name: name.toUpperCase(), setAtMs: host.runtime.clock.wallMs() });
    const user = await admin.make('user', { name });
    for (const verb of ['PUT', 'DELETE']) await admin(`${verb} ${on}/users/${user}/roles/${roleId(role)}`);
  }
  await departures.review({ readerRoles: ['member'], keysOf: async () => keys });
  t.deepEqual(
    findings()
      .map(({ subject, text }) => `${subject.type}: ${text}`)
      .sort(),
    [
      'project: Project admin has TempURL keys that a, b could read before losing access: A, B',
      'project: Project ann-project has TempURL keys that a, b, c could read before losing access: A, B, C',
    ],
  );
});

test('a departure is kept until it has settled and its keys are changed', async (t) => {
  const { admin, host, userId } = await openCalls(t);
  const restAfter = async (ms, keys = []) => {
    host.runtime.aheadMs += ms;
    const review = () =>
      host.identity.departures.review({ readerRoles: ['member'], keysOf: async () => keys });
    return review().then(review);
  };
  await admin(`DELETE users/${await admin.make('user', { name: 'without roles' })}`);
  await admin('PATCH domains/default', { domain: { enabled: true } });
  t.is(await restAfter(0), departureIdleMs);
  await admin(`DELETE users/${userId}`);
  t.is(await restAfter(departureSettleMs - 1), departureLookMs);
  t.is(await restAfter(1, [{ name: 'key', setAtMs: 0 }]), departureLookMs);
  t.is(await restAfter(0), departureIdleMs);
});

test('access is taken away even if its note has no quorum', async (t) => {
  const tables = hookedTables(fakeTables(), ({ table }) => {
    if (/departure|deleted-project/.test(table)) throw new ShoalError('QUORUM_MISSED', 'down');
  });
  const { admin, userId, projectId } = await openCalls(t, {}, tables);
  for (const path of [`users/${userId}`, `projects/${projectId}`]) {
    await admin(`DELETE ${path}`);
    await admin.refused(`GET ${path}`, /^404/);
  }
});
