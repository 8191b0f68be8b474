/** What Compute says of itself: versions and extensions. */
import { Extension, Many, One, Version } from '../answer.ts';
import { call, computeRoute } from './schema.ts';

export const aboutRoutes = {
  listVersions: computeRoute({
    name: 'listVersions',
    method: 'GET',
    path: '',
    policy: 'public',
    answer: Many('versions', Version),
    status: 200,
  }),
  showVersion: computeRoute({
    name: 'showVersion',
    method: 'GET',
    path: '/v2.1',
    policy: 'public',
    answer: One('version', Version),
    status: 200,
  }),
  listExtensions: call('listExtensions', 'GET /extensions', 'token', {
    answer: Many('extensions', Extension),
  }),
  showExtension: call('showExtension', 'GET /extensions/:alias', 'token', {
    answer: One('extension', Extension),
  }),
} as const;
