/** shoal s3-key: create, list, show, delete. S3 keys are Identity's EC2 credentials. */
import type { Command } from 'commander';
import { identityRoutes } from '../../proto/rest/identity.ts';
import type { Kind } from '../resource/kind.ts';
import { addCommonVerbs, changing, verb } from '../resource/verbs.ts';

interface S3Key {
  readonly id: string;
  readonly access: string;
  /** Only of a single key, so that a list on the screen reveals nothing. */
  readonly secret?: string;
  readonly project_id: string;
}

const { ec2 } = identityRoutes;

const rowOf = ({ access, tenant_id }: { access: string; tenant_id: string }): S3Key => ({
  id: access,
  access,
  project_id: tenant_id,
});

const s3Keys: Kind<S3Key> = {
  noun: 'S3 key',
  columns: [
    { title: 'ACCESS KEY', value: (row) => row.access },
    { title: 'PROJECT', value: (row) => row.project_id },
  ],
  nameOf: (row) => row.access,
  list: async (api) => (await api.call(ec2.list, { params: { userId: api.userId } })).credentials.map(rowOf),
  async show(api, access) {
    const { credential } = await api.call(ec2.show, { params: { userId: api.userId, access } });
    return { ...rowOf(credential), secret: credential.secret };
  },
  remove: (api, { access }) => api.call(ec2.remove, { params: { userId: api.userId, access } }),
};

export const s3KeyCommands = (program: Command): void => {
  const key = program.command('s3-key').description('manage your keys for S3 clients');

  changing(
    verb(key, 'create', 'create a key for your project, and print its secret'),
    s3Keys,
    async (api) => {
      const request = { params: { userId: api.userId }, json: { tenant_id: api.projectId } };
      return rowOf((await api.call(ec2.create, request)).credential);
    },
  );
  addCommonVerbs(key, s3Keys);
};
