/** Every call that the agent serves, by every kind of caller, on the real resources of a victim project. */

import { isDeepStrictEqual } from 'node:util';
import test from 'ava';
import { allRoutes, socketRoutes } from '../../proto/rest/catalog.ts';
import { staffRoleIds } from '../../proto/rest/identity/staff-roles.ts';
import { until } from '../until.ts';
import { callsOf, requestOf } from './calls.ts';
import { addCallers, startCloud } from './cloud.ts';
import { copyProblems } from './copies.ts';
import { expectations } from './expectations.ts';
import { queryProblems } from './queries.ts';
import { references } from './references.ts';
import { addCommons, openResources, secretMark, userData } from './resources.ts';
import { plantSecrets } from './secrets.ts';
import { staff } from './who.ts';

const cloud = await startCloud();
const { callers, addCaller, ...ids } = await addCallers(cloud);
const known = {
  ...ids,
  origin: cloud.agent.apiUrl,
  adminPassword: cloud.password,
  ...(await addCommons(cloud, [callers.member.project, callers.stranger.project])),
};
const victims = () => openResources(cloud, callers.member, secretMark, known);
const victim = victims();
test.after.always(() => cloud.stop());

const calls = callsOf(cloud.agent.served());
const rows = new Map(
  Object.entries(expectations).flatMap(([api, groups]) =>
    groups.flat().map((row) => [`${api} ${row.name}`, row]),
  ),
);
const cases = [...rows]
  .filter(([title]) => calls.has(title))
  .map(([title, row]) => {
    const [request, ...otherForms] = calls.get(title).map((call) => requestOf(call, row));
    return { title, may: row.may, request, otherForms, isRead: /GET|HEAD|OPTIONS/.test(request.method) };
  });

const send = async (who, request, resources) => {
  const { method, path, body, headers } = await resources.fill(request);
  const caller = callers[who];
  const answer = await cloud.send(
    caller,
    method,
    path.replace('@project', caller.project ?? callers.member.project),
    body,
    headers,
  );
  // S3 answers a bulk delete with 200, and each key's refusal inside.
  const status = /<DeleteResult.*AccessDenied/s.test(answer.text) ? 403 : answer.status;
  const asked = JSON.stringify([path, body, headers]);
  return {
    status,
    text: answer.text,
    asked,
    told: `${who}: ${method} ${path}: ${status} ${answer.text.slice(0, 160)}`,
  };
};

/** For calls that change nothing, which cost less together. Takes pairs of caller and request. */
const sendAll = async (tries) => {
  // One at a time, or a resource would be made twice.
  for (const request of new Set(tries.map(([, request]) => request))) await victim.fill(request);
  return Promise.all(tries.map(async ([who, request]) => [who, await send(who, request, victim), request]));
};

let spares = victims();

/** For calls that change things. If an earlier one used up what this one needs, it is made again on new resources. */
const sendToSpares = async (who, request, isGood) => {
  const attempt = async () => send(who, await spares.fill(request, '@'), spares);
  const first = await attempt().catch(() => undefined);
  if (first && isGood(first)) return first;
  spares = victims();
  return attempt();
};

const isRefusal = ({ status }) => [401, 403, 404].includes(status);
const insiders = ['member', 'restricted', 'reader', 'admin'];
const overseers = ['manager', 'domainAdmin', 'systemReader'];

/** What an answer shows that the caller must not know, and did not say itself. */
const leakIn = (title, who, { text, asked }) => {
  if (!['member', 'admin'].includes(who) && text.includes('secret-of-member')) return 'a secret of member';
  if (staff.includes(who))
    return [userData, `content: ${secretMark}`, cloud.password].find((data) => text.includes(data));
  if (insiders.includes(who) || (overseers.includes(who) && title.startsWith('identity'))) return undefined;
  const unsaid = [...victim.made.values()].find((id) => text.includes(id) && !asked.includes(id));
  return unsaid ?? (text.includes(secretMark) && !asked.includes(secretMark) ? secretMark : undefined);
};

const report = (t, problems) => t.is(problems.join('\n'), '', `${problems.length} calls are wrong`);

/** The calls that hide a resource with 404. There a 404 for a permitted caller would prove nothing. */
const hiding = new Set();

test.serial('every call has an expectation, and every expectation a call', (t) => {
  report(t, [
    ...[...calls.keys()]
      .filter((title) => !rows.has(title))
      .map(
        (title) =>
          `${title}: add allow(WHO, '${title.split(' ')[1]}') to its API in test/authority/expectations.ts`,
      ),
    ...[...rows.keys()]
      .filter((title) => !calls.has(title))
      .map((title) => `${title}: not served, so remove its expectation`),
  ]);
});

test('the catalog, from which the client and the OpenAPI document are made, has just the served routes', (t) => {
  const namesOf = (routes) => [...new Set(routes.map(({ api, name }) => `${api} ${name}`))].sort();
  const served = cloud.agent.served().filter(({ name }) => name && !name.includes('Absent'));
  t.deepEqual(namesOf(allRoutes), namesOf([...served, ...socketRoutes]));
});

// It makes a backup, which would cost much more with the resources of the other tests.
test.serial('nobody gains access through a fork or a drill', async (t) => {
  report(t, await copyProblems(t, { cloud, callers, addCaller, known, cases, victim }));
});

test.serial('all other callers are refused, learn nothing and change nothing', async (t) => {
  for (const { request } of cases) await victim.fill(request);
  const snapshot = async () => {
    const reads = cases.filter(
      ({ title, isRead, may }) =>
        isRead && may.includes('member') && !may.includes('anonymous') && !/Usage|Topology/.test(title),
    );
    const texts = {};
    for (const { title, request } of reads)
      texts[title] = (await send('member', request, victim)).text.replace(
        /req-[\w-]+|<(Request|Host)Id>[^<]*/g,
        '',
      );
    return texts;
  };
  let before = await snapshot();
  await until('the resources have settled', async () => {
    const earlier = before;
    before = await snapshot();
    return isDeepStrictEqual(before, earlier);
  });
  const problems = [];
  for (const { title, may, request, otherForms } of cases) {
    const refused = Object.keys(callers).filter((who) => !may.includes(who) && !may.includes('anonymous'));
    const tries = [
      ...refused.map((who) => [who, request]),
      ...otherForms.flatMap((form) => refused.filter((who) => who === 'stranger').map((who) => [who, form])),
    ];
    for (const [who, answer, form] of await sendAll(tries)) {
      if (answer.status === 404 && form === request) hiding.add(title);
      const leak = leakIn(title, who, answer);
      if (!isRefusal(answer) || leak)
        problems.push(`${title} ${leak ? `shows ${leak} to` : 'does not refuse'} ${answer.told}`);
    }
  }
  report(t, problems);
  t.deepEqual(await snapshot(), before);
});

const passes = (title, { status }) =>
  ![401, 403, 500, 503].includes(status) && !(status === 404 && hiding.has(title));

test.serial("permitted callers can read, and outsiders see none of the victim's resources", async (t) => {
  const problems = [];
  for (const { title, may, request } of cases.filter(({ isRead }) => isRead))
    for (const [who, answer] of await sendAll(may.map((who) => [who, request]))) {
      const leak = leakIn(title, who, answer);
      if (!passes(title, answer) || leak)
        problems.push(`${title} ${leak ? `shows ${leak} to` : 'refuses'} ${answer.told}`);
    }
  report(t, problems);
});

test.serial('each list reads the query that its route declares, and no other', async (t) => {
  const lists = cases.filter(({ title }) => / (list|summarize)(?!Absent)/.test(title));
  const problems = [];
  for (const { title, may, request } of lists) {
    const [route] = calls.get(title);
    const who = may.includes('member') ? 'member' : 'admin';
    const ask = (query) => send(who, { ...request, path: `${request.path.split('?')[0]}?${query}` }, victim);
    await victim.fill(request);
    problems.push(...(await queryProblems(route, ask)).map((problem) => `${title} ${problem}`));
  }
  t.true(lists.length > 150);
  report(t, problems);
});

test.serial('no filter widens a list to another project', async (t) => {
  const filters = [
    ...[
      'all_tenants=1',
      'all_projects=1',
      'project_id=$project',
      'tenant_id=$project',
      'all_tenants=1&project_id=$project',
    ],
    ...[
      'user_id=$user',
      'owner=$project',
      'visibility=all',
      'is_public=none',
      'deleted=1',
      'domain_id=$domain',
    ],
    ...[
      'network_id=$network',
      'device_id=$server',
      'volume_id=$serverVolume',
      'instance_id=$server',
      'scope.project.id=$project',
    ],
  ];
  const problems = [];
  const wide = cases.filter(({ title }) => / (list|summarize|showLimits)/.test(title));
  for (const { title, may, request } of wide)
    for (const who of ['stranger', 'farAdmin'].filter(
      (one) => may.includes(one) && !may.includes('anonymous'),
    ))
      for (const [, answer] of await sendAll(
        filters.map((filter) => [who, { ...request, path: `${request.path}?${filter}` }]),
      )) {
        const leak = leakIn(title, who, answer);
        if (leak) problems.push(`${title} shows ${leak} to ${answer.told}`);
      }
  report(t, problems);
});

test.serial("an id in a body, a header or a query does not reach another project's resource", async (t) => {
  const stranger = openResources(cloud, callers.stranger, 'own', known);
  const problems = [];
  for (const [method, path, body, headers, needs] of references) {
    const request = { needs, method, path, body, headers };
    const theirs = await send('stranger', await stranger.fill(request, '@'), victim);
    if (theirs.status < 400 || theirs.status >= 500 || leakIn('', 'stranger', theirs))
      problems.push(`not refused: ${theirs.told} ${theirs.asked}`);
    const own = await sendToSpares('member', request, ({ status }) => status < 300);
    if (own.status >= 300) problems.push(`proves nothing, as it also fails for ${own.told} ${own.asked}`);
  }
  report(t, problems);
});

test.serial("a Swift symlink does not read another project's object", async (t) => {
  const target = { 'x-symlink-target': '$bucket/$object', 'x-symlink-target-account': 'AUTH_$project' };
  const statuses = [];
  for (const who of ['stranger', 'member']) {
    const path = `/object-store/v1/AUTH_${callers[who].project}/links`;
    await send(who, { method: 'PUT', path }, victim);
    await send(who, { method: 'PUT', path: `${path}/link`, headers: target }, victim);
    statuses.push((await send(who, { method: 'GET', path: `${path}/link` }, victim)).status);
  }
  t.deepEqual(statuses, [403, 200]);
});

const limitAdmin = (value) => cloud.must(callers.admin, 'PUT', '/cluster/v1/settings/limitAdmin', { value });

test.serial(
  "with limitAdmin, another project's admin is refused whatever a stranger is refused",
  async (t) => {
    callers.projectAdmin = await addCaller('projectAdmin', 'admin', 'project', callers.stranger.project);
    t.teardown(() => delete callers.projectAdmin && limitAdmin(false));
    const object = { method: 'GET', path: 's3:/$bucket/$object' };
    t.is((await send('projectAdmin', object, victim)).status, 200, 'it is off by default');
    await limitAdmin(true);
    await until('the limit holds', async () => isRefusal(await send('projectAdmin', object, victim)));
    const closed = cases.filter(({ may }) => !may.includes('stranger'));
    const problems = [];
    for (const { title, request } of closed) {
      const answer = await send('projectAdmin', request, victim);
      if (!isRefusal(answer)) problems.push(`${title} does not refuse ${answer.told}`);
    }
    report(t, problems);
    t.is((await send('admin', object, victim)).status, 200);
  },
);

test.serial(
  'staff reach nothing more by another body, a setting, a trust or the project admin',
  async (t) => {
    const { admin, operator } = callers;
    const status = async (method, path, body?) =>
      (await send('operator', { method, path, body }, victim)).status;
    t.is(await status('PATCH', '/cluster/v1/hosts/x', { drained: false, expiresInSeconds: null }), 403);
    t.is(await status('PATCH', '/cluster/v1/layout', { replicas: 1 }), 403);
    t.is(await status('POST', '/compute/v2.1/servers/$server/action', { rescue: null, migrate: null }), 403);

    await cloud.must(admin, 'PUT', '/cluster/v1/settings/webhooks', {
      value: [{ name: 'x', url: 'https://hooks.invalid/key' }],
    });
    for (const [caller, url] of [
      [admin, 'https://hooks.invalid/key'],
      [operator, '(hidden)'],
    ]) {
      const { setting } = await cloud.must(caller, 'GET', '/cluster/v1/settings/webhooks');
      const { settings } = await cloud.must(caller, 'GET', '/cluster/v1/settings');
      t.deepEqual([setting.value[0].url, settings.find(({ name }) => name === 'webhooks')], [url, setting]);
    }
    const image = await victim.fill('/image/v2/images/$image');
    t.truthy((await cloud.must(admin, 'GET', image)).locations);
    t.is((await cloud.must(operator, 'GET', image)).locations, undefined);

    const trust = { trustor_user_id: operator.user, trustee_user_id: '$user', impersonation: false };
    const lent = { trust: { ...trust, project_id: admin.project, roles: [{ name: 'operator' }] } };
    t.is(await status('POST', '/identity/v3/OS-TRUST/trusts', lent), 403);

    // Their tokens are for the project admin, yet they get neither its data nor what is shared with it.
    const ofAdmin = openResources(cloud, admin, 'own', known);
    for (const path of [
      '/image/v2/images/$image/file',
      's3:/$bucket/$object',
      '/object-store/v1/AUTH_$project/$bucket/$object',
    ])
      t.is((await send('operator', { method: 'GET', path }, ofAdmin)).status, 403, path);
    const shared = victims();
    const statement = {
      Effect: 'Allow',
      Principal: { AWS: admin.project },
      Action: 's3:GetObject',
      Resource: 'arn:aws:s3:::$bucket/*',
    };
    for (const request of [
      {
        method: 'PUT',
        path: 's3:/$bucket/$object?acl',
        headers: { 'x-amz-grant-read': `id=${admin.project}` },
      },
      {
        method: 'PUT',
        path: 's3:/$bucket?policy',
        body: JSON.stringify({ Version: '2012-10-17', Statement: [statement] }),
      },
      {
        method: 'POST',
        path: '/object-store/v1/AUTH_$project/$bucket',
        headers: { 'x-container-read': `${admin.project}:*` },
      },
    ]) {
      t.true((await send('member', request, shared)).status < 300, request.path);
      t.is(
        (await send('operator', { method: 'GET', path: 's3:/$bucket/$object' }, shared)).status,
        403,
        request.path,
      );
    }
  },
);

test.serial(
  "a role that does not imply reader gives no more on a tenant's project than auditor",
  async (t) => {
    const { admin, member } = callers;
    const addRole = async (name) =>
      (await cloud.must(admin, 'POST', '/identity/v3/roles', { role: { name } })).role.id;
    const [onCall] = [await addRole('on-call'), await addRole('billing')];
    await cloud.must(admin, 'PUT', `/identity/v3/roles/${onCall}/implies/${staffRoleIds.operator}`);
    const holders = ['auditor', 'billing'].map((role) => [`local-${role}`, role]);
    for (const [who, role] of holders) {
      callers[who] = await addCaller(who, role, 'project', member.project);
      t.teardown(() => delete callers[who]);
    }
    const { user } = callers['local-auditor'];
    const inherited = `OS-INHERIT/domains/${known.domain}/users/${user}/roles/${onCall}/inherited_to_projects`;
    await cloud.must(admin, 'PUT', `/identity/v3/${inherited}`);
    // Identity shows every user the project that its token is for.
    const closed = cases.filter(
      ({ title, may }) => !may.includes('auditor') && !title.startsWith('identity'),
    );
    const problems = [];
    for (const { title, request } of closed)
      for (const [, answer] of await sendAll(holders.map(([who]) => [who, request])))
        if (!isRefusal(answer)) problems.push(`${title} does not refuse ${answer.told}`);
    report(t, problems);
    for (const [who] of holders) {
      const image = await cloud.must(callers[who], 'GET', await victim.fill('/image/v2/images/$image'));
      t.like(image, { owner: member.project, locations: undefined });
    }
  },
);

test.serial('no declared secret shows in an answer, the journal or the log', async (t) => {
  const owner = await addCaller('planter', 'member', 'project', callers.member.project);
  const own = openResources(cloud, owner, 'own', known);
  const { markers, paths, refusals } = await plantSecrets(t, cloud, ({ api, name }, action) =>
    own.fill(
      cases.find(({ title }) => [name, `${name}:${action}`].some((end) => title === `${api} ${end}`)).request,
    ),
  );
  const answers = [];
  // One call at a time, or the agent would refuse many as too much at once.
  for (const { may, request } of [
    ...cases.filter(({ isRead }) => isRead),
    ...paths.map((path) => ({ may: Object.keys(callers), request: { method: 'GET', path } })),
  ])
    answers.push(...(await sendAll(may.map((who) => [who, request]))));
  const texts = [
    ...answers.map(([who, { text, told }]) => ({ text, told, isAdmin: who === 'admin' })),
    ...[...refusals, ...cloud.log].map((text) => ({ text, told: text })),
  ];
  const shown = markers.flatMap((marker) =>
    texts.filter(({ text }) => text.includes(marker.text)).map((found) => ({ ...found, marker })),
  );
  t.true(shown.length > 0, 'the search finds what the admin may see');
  const leaks = shown.filter(({ isAdmin, marker }) => !(isAdmin && marker.adminSees));
  report(
    t,
    leaks.map(({ marker, told }) => `${marker.name} shows in ${told}`),
  );
});

test.serial('permitted callers can write', async (t) => {
  const problems = [];
  for (const { title, may, request } of cases.filter(({ isRead }) => !isRead))
    for (const who of may) {
      const answer = await sendToSpares(who, request, (first) => passes(title, first));
      if (!passes(title, answer)) problems.push(`${title} refuses ${answer.told}`);
    }
  report(t, problems);
});
