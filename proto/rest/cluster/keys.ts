/** Key rotation. These routes exist on the admin socket only, so that stolen credentials cannot use them. */
import { type Static, Type } from 'typebox';
import { route } from '../route.ts';

/** Longer than the longest S3 session, which is 36 hours. */
export const overlapSecondsDefault = 2 * 86_400;
export const overlapSecondsMax = 90 * 86_400;

const TimeMs = Type.Union([Type.Number(), Type.Null()]);

const KeyStatus = Type.Object({
  /** `rotating`: new keys are being handed out. `overlap`: clients may still rely on earlier keys. */
  state: Type.Enum(['settled', 'rotating', 'overlap']),
  /** 0 until the first rotation. */
  generation: Type.Integer(),
  rotatedAtMs: TimeMs,
  /** When the earlier secrets stop counting, or when they did. */
  overlapEndsAtMs: TimeMs,
  hosts: Type.Array(
    Type.Object({
      hostId: Type.String(),
      name: Type.String(),
      keys: Type.Enum(['current', 'behind', 'down']),
    }),
  ),
  /** Hosts that were removed after the current keys were drawn, and may know them. */
  removedSince: Type.Array(Type.String()),
});
export type KeyStatus = Static<typeof KeyStatus>;

const common = {
  api: 'cluster',
  policy: 'admin',
  answer: Type.Object({ keys: KeyStatus }),
  status: 200,
} as const;

export const keyRoutes = {
  /** Shows the state of the last rotation, and which hosts have its keys. */
  showKeys: route({ ...common, name: 'showKeys', method: 'GET', path: '/v1/admin/keys' }),
  /** Replaces the cluster secret, the token keys and the CA, and answers when the new ones are in use. */
  rotateKeys: route({
    ...common,
    name: 'rotateKeys',
    method: 'POST',
    path: '/v1/admin/keys',
    body: Type.Object(
      { overlapSeconds: Type.Optional(Type.Integer({ minimum: 0, maximum: overlapSecondsMax })) },
      { additionalProperties: false },
    ),
  }),
  /** Ends the overlap now. */
  endKeyOverlap: route({
    ...common,
    name: 'endKeyOverlap',
    method: 'DELETE',
    path: '/v1/admin/keys/overlap',
  }),
} as const;
