/** The user's application credentials for this project. */

import type { Body } from '../../../../proto/client/port.ts';
import type { ApplicationCredential } from '../../../../proto/rest/identity/credential.ts';
import { keystone } from '../api.ts';
import { session } from '../session.ts';
import { type Action, buttons, destructive } from '../ui/action.ts';
import { copyable } from '../ui/copy.ts';
import { openNotice } from '../ui/dialog.ts';
import { openForm } from '../ui/form.ts';
import { dateTime } from '../ui/format.ts';
import { type Children, html } from '../ui/html.ts';
import { byId, list } from '../ui/list.ts';
import { useLive } from '../ui/live.ts';
import { page } from '../ui/page.ts';
import { facts, mono } from '../ui/parts.ts';
import { type Secret, saveCloudsYaml } from './clouds-yaml.ts';
import { accessTabs } from './tabs.ts';

const credentials = '/users/:userId/application_credentials';
type Fields = Body<'identity', `POST ${typeof credentials}`>['application_credential'];

export const createCredential = async (application_credential: Fields): Promise<Secret> =>
  (
    await keystone.call(`POST ${credentials}`, {
      userId: session().user.id,
      body: { application_credential },
    })
  ).application_credential;

const showSecret = (credential: Secret): void =>
  openNotice(
    'Application credential',
    html`<p>The secret is shown only this once.</p>
      ${facts({ ID: copyable('the ID', credential.id), Secret: copyable('the secret', credential.secret) })}
      <div class="buttons">${buttons([{ label: 'Download clouds.yaml', role: 'reader', run: () => saveCloudsYaml(credential) }])}</div>`,
  );

const createAction: Action = {
  label: 'Create credential',
  role: 'reader',
  icon: 'plus',
  isPrimary: true,
  run: () =>
    openForm('Create an application credential', {
      fields: [
        { name: 'name', label: 'Name', errors: /duplicate|conflict/i },
        {
          name: 'role',
          label: 'Role',
          options: [
            { value: '', label: 'All my roles' },
            ...session().roles.map((name) => ({ value: name, label: name })),
          ],
        },
        { name: 'expires_at', label: 'Last valid day', type: 'date', isOptional: true, errors: /expir/i },
      ],
      submitLabel: 'Create',
      submit: async ({ name, role, expires_at }) =>
        showSecret(
          await createCredential({
            name,
            roles: role ? [{ name: role }] : undefined,
            expires_at: expires_at ? new Date(`${expires_at}T23:59:59`).toISOString() : undefined,
          }),
        ),
    }),
};

const listCredentials = async (): Promise<ApplicationCredential[]> =>
  (await keystone.list(`GET ${credentials}`, { userId: session().user.id })).filter(
    (each) => each.project_id === session().project.id,
  );

export const CredentialsPage = (): Children =>
  page(
    { title: 'Access', tabs: accessTabs, actions: [createAction] },
    list<ApplicationCredential>({
      live: useLive(listCredentials),
      noun: 'credentials',
      keyOf: byId,
      columns: [
        { title: 'Name', value: ({ name }) => name },
        { title: 'Roles', value: ({ roles }) => roles.map(({ name }) => name).join(', ') },
        {
          title: 'Expires',
          value: ({ expires_at }) => expires_at ?? 'Never',
          cell: ({ expires_at }) => (expires_at ? dateTime(expires_at) : 'Never'),
        },
        { title: 'ID', cell: ({ id }) => mono(id) },
      ],
      actions: ({ id, name }) => [
        destructive(
          'Delete',
          name,
          'Programs that use it lose access.',
          () =>
            keystone.call(`DELETE ${credentials}/:applicationCredentialId`, {
              userId: session().user.id,
              applicationCredentialId: id,
            }),
          { role: 'reader' },
        ),
      ],
      empty: {
        icon: 'key',
        title: 'No application credentials yet',
        text: 'An application credential lets a script use this project without your password.',
        action: createAction,
      },
    }),
  );
