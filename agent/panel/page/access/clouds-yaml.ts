/** A clouds.yaml for the shoal command, the openstack client, OpenTofu and Ansible. */
import type { Answer } from '../../../../proto/client/port.ts';
import { apiOrigin } from '../reach.ts';
import { session } from '../session.ts';
import { saveFile } from '../ui/copy.ts';

export type Secret = Answer<
  'identity',
  'POST /users/:userId/application_credentials'
>['application_credential'];

/** A JSON string is also a YAML string. */
const entries = (indent: string, fields: Readonly<Record<string, string>>): string[] =>
  Object.entries(fields).map(([name, value]) => `${indent}${name}: ${JSON.stringify(value)}`);

/** Without a credential, the file names the user and has no password. */
export const saveCloudsYaml = (credential?: Secret): void => {
  const { user, project, region } = session();
  const auth = credential
    ? { application_credential_id: credential.id, application_credential_secret: credential.secret }
    : { username: user.name, user_domain_id: user.domain.id, project_id: project.id };
  const lines = [
    'clouds:',
    '  shoal:',
    ...entries('    ', {
      auth_type: credential ? 'v3applicationcredential' : 'password',
      region_name: region,
      identity_api_version: '3',
    }),
    ...(apiOrigin().startsWith('https:')
      ? [`    # With the cluster's own CA, save ${apiOrigin()}/ca.pem and add "cacert: PATH".`]
      : []),
    '    auth:',
    ...entries('      ', { auth_url: `${apiOrigin()}/identity/v3`, ...auth }),
    ...(credential ? [] : ['      # Add "password: ..." here.']),
  ];
  saveFile('clouds.yaml', `${lines.join('\n')}\n`);
};
