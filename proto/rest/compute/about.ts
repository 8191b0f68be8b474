/** What Compute says of itself: versions and extensions. */
import { Type } from 'typebox';
import { computeRoute } from './schema.ts';

export const aboutRoutes = {
  listVersions: computeRoute({
    name: 'listVersions',
    method: 'GET',
    path: '',
    policy: 'public',
    answer: Type.Object({ versions: Type.Array(Type.Record(Type.String(), Type.Unknown())) }),
    status: 200,
  }),
  showVersion: computeRoute({
    name: 'showVersion',
    method: 'GET',
    path: '/v2.1',
    policy: 'public',
    answer: Type.Object({ version: Type.Record(Type.String(), Type.Unknown()) }),
    status: 200,
  }),
  listExtensions: computeRoute({
    name: 'listExtensions',
    method: 'GET',
    path: '/v2.1/extensions',
    policy: 'token',
    status: 200,
  }),
  showExtension: computeRoute({
    name: 'showExtension',
    method: 'GET',
    path: '/v2.1/extensions/:alias',
    policy: 'token',
    status: 200,
  }),
} as const;
