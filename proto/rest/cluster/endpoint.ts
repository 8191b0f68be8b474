/** Where a client can go on when the host that it uses fails. */
import { Type } from 'typebox';
import { route } from '../route.ts';

export const endpointRoutes = {
  /** The API addresses of some other hosts. Empty if `publicUrl` is set. */
  listEndpoints: route({
    api: 'cluster',
    name: 'listEndpoints',
    method: 'GET',
    path: '/v1/endpoints',
    policy: 'public',
    answer: Type.Object({
      endpoints: Type.Array(Type.Object({ name: Type.String(), url: Type.String() })),
      allowHttp: Type.Boolean(),
      /** Of the host that answers, under the name that the client used. */
      s3Url: Type.Optional(Type.String()),
    }),
    status: 200,
  }),
} as const;
