/** The user's S3 access keys for this project. Keystone calls them EC2 credentials. */
import type { Ec2Credential as S3Key } from '../../../../proto/rest/identity/credential.ts';
import { cluster, keystone } from '../api.ts';
import { session } from '../session.ts';
import { type Action, destructive } from '../ui/action.ts';
import { copyable, shellWord } from '../ui/copy.ts';
import { openNotice } from '../ui/dialog.ts';
import { type Children, html } from '../ui/html.ts';
import { list } from '../ui/list.ts';
import { useLive } from '../ui/live.ts';
import { page } from '../ui/page.ts';
import { mono } from '../ui/parts.ts';
import { accessTabs } from './tabs.ts';

const keys = '/users/:userId/credentials/OS-EC2';

const showKey = async ({ access, secret }: S3Key): Promise<void> => {
  const variables = {
    AWS_ACCESS_KEY_ID: access,
    AWS_SECRET_ACCESS_KEY: secret,
    AWS_ENDPOINT_URL: (await cluster.call('GET /endpoints')).s3Url ?? '',
    AWS_DEFAULT_REGION: 'us-east-1',
  };
  const script = Object.entries(variables).map(([name, value]) => `export ${name}=${shellWord(value)}`);
  openNotice(
    'S3 key',
    html`<p>The key has your roles on this project. Keep it as secret as a password.</p>${copyable('the settings', script.join('\n'))}`,
  );
};

const createAction: Action = {
  label: 'Create S3 key',
  icon: 'plus',
  isPrimary: true,
  run: async () =>
    showKey(
      (
        await keystone.call(`POST ${keys}`, {
          userId: session().user.id,
          body: { tenant_id: session().project.id },
        })
      ).credential,
    ),
};

const listKeys = async (): Promise<S3Key[]> =>
  (await keystone.list(`GET ${keys}`, { userId: session().user.id })).filter(
    (key) => key.tenant_id === session().project.id,
  );

export const S3KeysPage = (): Children =>
  page(
    { title: 'Access', tabs: accessTabs, actions: [createAction] },
    list<S3Key>({
      live: useLive(listKeys),
      noun: 'S3 keys',
      keyOf: ({ access }) => access,
      columns: [
        { title: 'Access key', value: ({ access }) => access, cell: ({ access }) => mono(access) },
        { title: 'Project', cell: () => session().project.name },
      ],
      actions: (key) => [
        { label: 'Show secret', role: 'reader', run: () => showKey(key) },
        destructive('Delete', 'this S3 key', 'Programs that use it lose access.', () =>
          keystone.call(`DELETE ${keys}/:access`, { userId: session().user.id, access: key.access }),
        ),
      ],
      empty: {
        icon: 'key',
        title: 'No S3 keys yet',
        text: 'Members of this project can create a key for the AWS CLI, rclone or an SDK.',
        action: createAction,
      },
    }),
  );
