/** The figures behind a host's graphs. */
import { route } from '../route.ts';
import { Usage } from '../usage.ts';

export const usageRoutes = {
  showHostUsage: route({
    api: 'cluster',
    name: 'showHostUsage',
    method: 'GET',
    path: '/v1/hosts/:host/usage',
    policy: 'admin',
    answer: Usage,
    status: 200,
  }),
} as const;
