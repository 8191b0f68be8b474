/** What a login or an earlier token must give. */
import { totpCode } from '../../../../agent/identity/totp.ts';
import { isOk } from '../../whole/site.ts';
import { identity as api } from '../../whole/tenants.ts';
import { differs, idsOf } from '../compare.ts';
import { eventually } from '../observer.ts';
import { clockOf } from '../routes.ts';

export const anonymous = { isAnonymous: true };
export const withImplied = (model, ids: string[]): string[] => {
  const all = new Set(ids);
  for (const id of all) for (const { implied } of model.where('inference', 'prior', id)) all.add(implied);
  return [...all];
};

export const rolesOn = (model, user, project): string[] => {
  const groups = model.where('membership', 'user', user.id).map(({ group }) => group);
  const above = [project.domain_id];
  for (let each = project; each?.$parent; each = model.get('project', each.$parent)) above.push(each.$parent);
  const reaches = (grant) =>
    grant.isInherited ? above.includes(grant.project ?? grant.domain) : grant.project === project.id;
  return withImplied(
    model,
    model
      .all('grant', (grant) => (grant.user === user.id || groups.includes(grant.group)) && reaches(grant))
      .map(({ role }) => role),
  );
};

export const isEnabled = (model, doc): boolean =>
  Boolean(doc?.enabled && model.get('domain', doc.domain_id).enabled);

export const seed = { text: 'A'.repeat(32), bytes: new Uint8Array(20) };
export const passcodeAt = ({ cloud }) => totpCode(seed.bytes, clockOf(cloud));
export const proofOf = (turn, { id, $password: password, $hasTotp }) => ({
  methods: $hasTotp ? ['password', 'totp'] : ['password'],
  password: { user: { id, password } },
  ...($hasTotp && { totp: { user: { id, passcode: passcodeAt(turn) } } }),
});
export const logIn = ({ cloud }, identity, scope?) =>
  cloud.site.call(anonymous, 'POST', `${api}/auth/tokens?nocatalog`, { auth: { identity, scope } });
export const rolesIn = (answer) => (isOk(answer) ? idsOf(answer.json.token.roles ?? []) : []);

/** A plan that the user sends, with a token for the project if there is one. Undefined if it gets none. */
export const asUser = async (turn, user, project, plan) => {
  const answer =
    !turn.alien && (await logIn(turn, proofOf(turn, user), project && { project: { id: project.id } }));
  return (
    answer &&
    isOk(answer) && { by: anonymous, ...plan, headers: { 'x-auth-token': answer.headers['x-subject-token'] } }
  );
};

export const validate = ({ cloud }, text: string) =>
  cloud.site.call({}, 'GET', `${api}/auth/tokens?nocatalog`, undefined, {
    headers: { 'x-subject-token': text },
  });

const checkAssignments = async ({ model, read, judge }, user, projects): Promise<void> => {
  const { role_assignments: listed } = await read(`${api}/role_assignments?effective&user.id=${user.id}`);
  const reached = idsOf((await read(`${api}/users/${user.id}/projects`)).projects);
  for (const project of projects) {
    const roles = rolesOn(model, user, project);
    const found = listed.flatMap(({ role, scope }) => (scope.project?.id === project.id ? role.id : []));
    judge(differs(`the effective roles of ${user.id} on ${project.id}`, roles, [...new Set(found)]));
    judge(
      differs(
        `whether ${user.id} lists ${project.id}`,
        roles.length > 0 && isEnabled(model, project),
        reached.includes(project.id),
      ),
    );
  }
};

/** So that there is always one that an action could end. */
const keepToken = async (turn, user): Promise<void> => {
  const answer = await logIn(turn, proofOf(turn, user));
  if (isOk(answer))
    user.$tokens = [{ text: answer.headers['x-subject-token'] }, ...(user.$tokens ?? [])].slice(0, 3);
};

/** A login gives just the roles that the model works out. An earlier token gives those or none, and none once it has ended. */
export const probe = async (turn) => {
  const { model, random } = turn;
  const own = (kind) => model.all(kind, ({ $isFixed }) => !$isFixed);
  const wanted = (user, project) =>
    isEnabled(model, model.get('user', user.id)) && isEnabled(model, project)
      ? rolesOn(model, user, project)
      : [];
  for (const user of [...own('user'), ...turn.touched.filter((doc) => model.deleted.user.includes(doc))]) {
    for (const project of random.sample(own('project'), 1))
      await eventually(turn, async () =>
        differs(
          `the roles of ${user.id} on ${project.id}`,
          wanted(user, project),
          rolesIn(await logIn(turn, proofOf(turn, user), { project: { id: project.id } })),
        ),
      );
    if (model.get('user', user.id) && random.chance(0.3)) await checkAssignments(turn, user, own('project'));
    if (!user.$tokens?.some(({ isEnded }) => !isEnded)) await keepToken(turn, user);
    for (const { text, project, isEnded } of user.$tokens ?? [])
      await eventually(turn, async () => {
        const answer = await validate(turn, text);
        if (isEnded && isOk(answer)) return `a token of ${user.id} has ended, and is valid`;
        const roles = rolesIn(answer);
        return (
          roles.length > 0 &&
          differs(`the roles of a token of ${user.id}`, wanted(user, model.get('project', project)), roles)
        );
      });
  }
};
