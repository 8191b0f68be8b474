/** Alerts by mail and webhook. */
import { type Static, Type } from 'typebox';
import { route } from '../route.ts';

const AlertResult = Type.Object({
  name: Type.String(),
  kind: Type.Union([Type.Literal('mail'), Type.Literal('webhook')]),
  isDelivered: Type.Boolean(),
  /** The hosts that tried, in order. */
  attempts: Type.Array(Type.Object({ host: Type.String(), error: Type.Union([Type.String(), Type.Null()]) })),
});
export type AlertResult = Static<typeof AlertResult>;

export const alertRoutes = {
  testAlerts: route({
    api: 'cluster',
    name: 'testAlerts',
    method: 'POST',
    path: '/v1/alerts/test',
    policy: 'admin',
    answer: Type.Object({ destinations: Type.Array(AlertResult) }),
    status: 200,
  }),
} as const;
