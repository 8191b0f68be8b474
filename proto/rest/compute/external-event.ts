/** Notices from other services about a server's ports and volumes. */

import { Type } from 'typebox';
import { Int, Many } from '../answer.ts';
import { call, Strict, Text, Uuid } from './schema.ts';
import { Versioned } from './versions.ts';

const Event = Type.Object(
  {
    server_uuid: Uuid,
    name: Type.Union([
      Type.Enum(['network-changed', 'network-vif-plugged', 'network-vif-unplugged', 'network-vif-deleted']),
      Versioned({ since: 51 }, Type.Literal('volume-extended')),
      Versioned({ since: 76 }, Type.Literal('power-update')),
      Versioned({ since: 82 }, Type.Literal('accelerator-request-bound')),
      Versioned({ since: 93 }, Type.Literal('volume-reimaged')),
    ]),
    status: Type.Optional(Type.Enum(['failed', 'completed', 'in-progress'])),
    tag: Type.Optional(Text),
  },
  Strict,
);

export const externalEventRoutes = {
  createExternalEvents: call('createExternalEvents', 'POST /os-server-external-events', 'admin', {
    body: Type.Object({ events: Type.Array(Event, { minItems: 1 }) }, Strict),
    answer: Many('events', Type.Object({ ...Event.properties, code: Int })),
  }),
} as const;
