/**
 * An admin changes an OpenID Connect source: its issuer, its group's grant, or by removing it and adding it again. What has
 * ended stays ended: tokens, credentials, the higher role, and the access of a disabled user.
 */
import { applyGrants, planGrants } from '../../../../cli/login-source/oidc-grants.ts';
import { minuteMs, secondMs } from '../../../../proto/units.ts';
import { check } from '../cloud.ts';
import { issuer, otherIssuer, signIn } from '../provider.ts';
import { admin, isOk } from '../site.ts';
import { identity, must } from '../tenants.ts';

const [name, disabledName] = ['bass', 'pike'];
/** Hosts keep identity records for up to a minute while a fault hides their owners. */
const staleMs = 70 * secondMs;

const providerPath = `${identity}/OS-FEDERATION/identity_providers/office`;
const loginPath = `${identity}/auth/OS-FEDERATION/identity_providers/office/protocols/openid`;
const post = (cloud, path, body, headers?) =>
  cloud.site.call({ isAnonymous: true }, 'POST', path, body, { headers });
const oidcAt = (issuer) => ({ issuer, client_id: 'shoal', client_secret: 'of the client' });

/** Repeats `change` until all its calls succeed. One that has failed may still be at work, so no other change follows it. */
const insist = (cloud, what, change) =>
  cloud.until(
    what,
    async (saw) => {
      const failed = new Error(what);
      const call = async (method, path, body?, doneStatus?) => {
        const answer = await cloud.site.call(admin, method, path, body);
        if (isOk(answer) || (doneStatus && answer.status === doneStatus)) return answer.json;
        saw(answer.text);
        cloud.source.isUnsure = true;
        throw failed;
      };
      return change(call).then(
        () => true,
        (thrown) => (thrown === failed ? false : Promise.reject(thrown)),
      );
    },
    { withinMs: 5 * minuteMs },
  );

const save = (cloud) =>
  insist(cloud, 'the new source', async (call) => {
    const { domain_id, issuer } = cloud.source;
    await call(
      'PUT',
      providerPath,
      { identity_provider: { enabled: true, domain_id, oidc: oidcAt(issuer) } },
      409,
    );
    await call('PUT', `${providerPath}/protocols/openid`, { protocol: { mapping_id: 'office' } }, 409);
  });

/** As `--grant` does it, with the command's own code. */
const grant = (cloud, role) =>
  insist(cloud, `the grant of ${role}`, async (call) => {
    const { domain_id, group, projectId } = cloud.source;
    const send = (route, { query = {}, body, ...ids }) => {
      const [method, path] = route.replace(/:(\w+)/g, (_, id) => ids[id]).split(' ');
      return call(
        method,
        `${identity}${path}?${new URLSearchParams(query)}`,
        body,
        method === 'DELETE' && 404,
      );
    };
    const list = async (route, given) => (await send(route, given))[route.split('/')[1]];
    const api = { identity: { call: send, list } };
    const wanted = { group: group.name, roleId: cloud.roleIds[role], projectId, title: role };
    await applyGrants(api, domain_id, await planGrants(api, [wanted], [group]));
  });

const logIn = async (cloud, person) => {
  const begun = await post(cloud, `${loginPath}/browser`, {});
  const response = isOk(begun) && signIn(cloud.provider, begun.json.url, person);
  const answer =
    response && (await post(cloud, `${loginPath}/token`, { attempt: begun.json.attempt, response }));
  return answer && isOk(answer) ? answer : undefined;
};

const isLongAfter = ({ world }, atMs): boolean => world.nowMs() > atMs + staleMs;

/** Resolves with the answer, if the proof has worked. */
const use = async (cloud, { what, auth, endedMs }) => {
  const [hasEnded, isLowered] = [isLongAfter(cloud, endedMs), isLongAfter(cloud, cloud.source.loweredMs)];
  const answer = await post(cloud, `${identity}/auth/tokens?nocatalog`, { auth });
  if (!isOk(answer)) return undefined;
  check(!hasEnded, 'Apart', `${what} has ended with its issuer or source, and works`);
  const isMember = answer.json.token.roles.some((role) => role.name === 'member');
  check(!(isLowered && isMember), 'Apart', `the grant was lowered, and ${what} still has the role member`);
  return answer;
};

/** Resolves with whether there is a new token and a new credential, and both work. */
const getProofs = async (cloud) => {
  const { proofs, projectId } = cloud.source;
  const keep = (what, auth) => {
    proofs.push({ what, auth, endedMs: Infinity });
    return use(cloud, proofs.at(-1));
  };
  const login = await logIn(cloud, name);
  const token = { id: login?.headers['x-subject-token'] };
  const scoped =
    login &&
    (await keep('a token', {
      identity: { methods: ['token'], token },
      scope: { project: { id: projectId } },
    }));
  if (!scoped) return false;
  const made = await post(
    cloud,
    `${identity}/users/${login.json.token.user.id}/application_credentials`,
    { application_credential: { name: `job ${proofs.length}` } },
    { 'x-auth-token': scoped.headers['x-subject-token'] },
  );
  if (!isOk(made)) return false;
  const { id, secret } = made.json.application_credential;
  const auth = { identity: { methods: ['application_credential'], application_credential: { id, secret } } };
  return Boolean(await keep('a credential', auth));
};

const tryDisabled = async (cloud) => {
  const isKnown = isLongAfter(cloud, cloud.source.disabledMs);
  const isIn = Boolean(await logIn(cloud, disabledName));
  check(!(isKnown && isIn), 'Apart', `${disabledName} was disabled, and logs in at ${cloud.source.issuer}`);
  return !isIn;
};

export const addSource = async (cloud) => {
  const make = async (kind, fields) =>
    (await must(cloud, 'POST', `${identity}/${kind}s`, { [kind]: fields }))[kind];
  const domain_id = (await make('domain', { name: 'office' })).id;
  const [group, project] = [
    await make('group', { name: 'desk', domain_id }),
    await make('project', { name: 'desk' }),
  ];
  cloud.source = { issuer, domain_id, group, projectId: project.id, proofs: [], loweredMs: Infinity };
  const rules = [
    { remote: [{ type: 'preferred_username' }], local: [{ user: { name: '{0}' } }] },
    { remote: [{ type: 'groups' }], local: [{ groups: '{0}', domain: { id: domain_id } }] },
  ];
  await must(cloud, 'PUT', `${identity}/OS-FEDERATION/mappings/office`, { mapping: { rules } });
  await save(cloud);
  await grant(cloud, 'member');
  for (const person of [name, disabledName]) cloud.provider.groups.set(person, [group.name]);
  await cloud.until(`a credential of ${name}`, () => getProofs(cloud));
  const { json } = await cloud.until(`a login of ${disabledName}`, () => logIn(cloud, disabledName));
  await must(cloud, 'PATCH', `${identity}/users/${json.token.user.id}`, { user: { enabled: false } });
  cloud.source.disabledMs = cloud.world.nowMs();
};

/** `change` ends every token and credential. */
const ending =
  (change) =>
  async ({ cloud }) => {
    if (cloud.source.isUnsure || cloud.provider.isAway) return false;
    await change(cloud);
    for (const proof of cloud.source.proofs) proof.endedMs = Math.min(proof.endedMs, cloud.world.nowMs());
    return true;
  };

const changeIssuer = (cloud) => {
  cloud.source.issuer = cloud.source.issuer === issuer ? otherIssuer : issuer;
  const body = { identity_provider: { oidc: oidcAt(cloud.source.issuer) } };
  return insist(cloud, 'the new issuer', (call) => call('PATCH', providerPath, body));
};

const addAgain = async (cloud) => {
  await insist(cloud, 'the removal of the source', (call) => call('DELETE', providerPath, undefined, 404));
  await save(cloud);
};

const lowerGrant = async ({ cloud }) => {
  if (cloud.source.loweredMs < Infinity) return false;
  await grant(cloud, 'reader');
  cloud.source.loweredMs = cloud.world.nowMs();
  return true;
};

export const sourceActions = {
  'a source gets another issuer': [1.5, ending(changeIssuer)],
  'a source is removed and added again': [0.7, ending(addAgain)],
  'a grant is lowered': [1, lowerGrant],
  'a user of the source makes a credential': [3, ({ cloud }) => getProofs(cloud)],
  'a user of the source uses a proof': [
    3,
    async ({ cloud, random }) => Boolean(await use(cloud, random.pick(cloud.source.proofs))),
  ],
  'a disabled user is refused': [1, ({ cloud }) => tryDisabled(cloud)],
};

/** After the faults. A new login works, and nothing that has ended does. */
export const checkSource = async (cloud) => {
  await cloud.sleep(staleMs + secondMs);
  const inTime = { law: 'True success', withinMs: 3 * minuteMs };
  await cloud.until(`a new credential of ${name}`, () => getProofs(cloud), inTime);
  for (const proof of cloud.source.proofs) await use(cloud, proof);
  await tryDisabled(cloud);
};
