/** Credentials for the admin. These routes exist on the admin socket only, never on a network port. */
import { Type } from 'typebox';
import { route } from '../route.ts';

export const adminRoutes = {
  /** Sets the admin's password, a random one by default, and writes it to this host's `clouds.yaml`. */
  resetAdminPassword: route({
    api: 'cluster',
    name: 'resetAdminPassword',
    method: 'POST',
    path: '/v1/admin/password',
    policy: 'admin',
    body: Type.Object(
      { password: Type.Optional(Type.String({ minLength: 1, maxLength: 1024 })) },
      { additionalProperties: false },
    ),
    answer: Type.Object({ password: Type.String(), file: Type.String() }),
    status: 200,
  }),
  /** Creates an application credential of the admin, and answers with a `clouds.yaml` that uses it. */
  createCloudsYaml: route({
    api: 'cluster',
    name: 'createCloudsYaml',
    method: 'POST',
    path: '/v1/admin/clouds-yaml',
    policy: 'admin',
    answer: Type.Object({ credentialId: Type.String(), cloudsYaml: Type.String() }),
    status: 201,
  }),
} as const;
