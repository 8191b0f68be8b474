/** The operator's plain records, and the commands that must leave every resource as it is. */
import { parse } from 'yaml';
import { isOk } from '../../whole/site.ts';
import { cluster, identity } from '../../whole/tenants.ts';
import { type Area, creation, inApi, removal, update } from '../action.ts';
import { differs } from '../compare.ts';
import { eventually } from '../observer.ts';
import { logIn, validate } from './logins.ts';

const values = { encryptAtRest: [true], limitAdmin: [true, false] };

const kinds = {
  invite: {
    max: 1,
    weight: 0.3,
    list: async ({ read }) =>
      (await read(`${cluster}/invites`)).invites.map(({ inviteId, id = inviteId }) => ({ id })),
  },
  settings: {
    weight: 0.3,
    async list({ read }) {
      const { settings } = await read(`${cluster}/settings`);
      const set = settings
        .filter(({ name }) => name in values)
        .map(({ name, value }) => [name, Boolean(value)]);
      return [{ id: 'settings', ...Object.fromEntries(set), $isFixed: false }];
    },
  },
};

const harmless = (body?) => ({ weight: 0.1, plan: () => ({ body }) });

const actions = {
  createInvite: creation('invite', 'invite', () => ({ body: { expiresInSeconds: 86_400 } })),
  revokeInvite: removal('invite'),
  setSetting: update('settings', undefined, ({ random, model }) => {
    const name = random.pick(Object.keys(values));
    const value = random.pick(values[name]);
    const effect = () =>
      name === 'encryptAtRest' &&
      model.all('bucket').map((doc) => Object.assign(doc, { encryption: 'AES256' }));
    return { ids: [name], body: { value }, shows: { [name]: value }, effect };
  }),
  unsetSetting: update('settings', undefined, () => ({
    ids: ['limitAdmin'],
    body: undefined,
    shows: { limitAdmin: false },
  })),
  runRepair: harmless(),
  runScrub: harmless(),
  createAdminToken: {
    weight: 0.1,
    plan: (turn) => ({
      body: {},
      after: async ({ token }) => turn.judge(!isOk(await validate(turn, token)) && 'the token is not valid'),
    }),
  },
  createCloudsYaml: {
    weight: 0.1,
    plan: (turn) => ({
      async effect({ credentialId, cloudsYaml }) {
        const { auth } = parse(cloudsYaml).clouds.shoal;
        const proof = { id: auth.application_credential_id, secret: auth.application_credential_secret };
        const { json } = await logIn(turn, {
          methods: ['application_credential'],
          application_credential: proof,
        });
        const { user, project } = json.token ?? {};
        turn.judge(
          differs(
            'the login',
            { user: 'admin', project: 'admin' },
            { user: user?.name, project: project?.name },
          ),
        );
        await turn.must('DELETE', `${identity}/users/${user.id}/application_credentials/${credentialId}`);
      },
    }),
  },
  resetAdminPassword: {
    weight: 0.1,
    plan(turn) {
      const password = turn.name();
      const user = { name: 'admin', domain: { id: 'default' }, password };
      const after = () =>
        eventually(
          turn,
          async () =>
            !isOk(await logIn(turn, { methods: ['password'], password: { user } })) &&
            'the new password does not work',
        );
      return { body: { password }, after };
    },
  },
};

export const operator: Area = { kinds, actions: inApi('cluster ', actions, { isAdmins: true }) };
