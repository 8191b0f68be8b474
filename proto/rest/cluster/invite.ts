/** Invites: the tokens with which new hosts join. */
import { type Static, Type } from 'typebox';
import { route } from '../route.ts';
import { hostSeconds } from './host.ts';

export const inviteSecondsDefault = 3_600;
export const inviteSecondsMax = 7 * 24 * 3_600;
/** An invite's register lists every host that used it. */
export const inviteUsesMax = 1_000;

const inviteFields = {
  id: Type.String(),
  expiresAtMs: Type.Number(),
  /** How many hosts may join with it. */
  uses: Type.Integer(),
  /** Ids of the hosts that did. */
  usedBy: Type.Array(Type.String()),
};
const Invite = Type.Object(inviteFields);
export type Invite = Static<typeof Invite>;

export const inviteRoutes = {
  createInvite: route({
    api: 'cluster',
    name: 'createInvite',
    method: 'POST',
    path: '/v1/invites',
    policy: 'admin',
    body: Type.Object(
      {
        expiresInSeconds: Type.Optional(Type.Integer({ minimum: 1, maximum: inviteSecondsMax })),
        /** How long each host that uses it stays a member. Default: until it is removed. */
        hostExpiresInSeconds: Type.Optional(hostSeconds),
        uses: Type.Optional(Type.Integer({ minimum: 1, maximum: inviteUsesMax })),
      },
      { additionalProperties: false },
    ),
    answer: Type.Object({ invite: Type.Object({ token: Type.String(), ...inviteFields }) }),
    status: 201,
  }),
  listInvites: route({
    api: 'cluster',
    name: 'listInvites',
    method: 'GET',
    path: '/v1/invites',
    policy: 'admin',
    answer: Type.Object({ invites: Type.Array(Invite) }),
    status: 200,
  }),
  revokeInvite: route({
    api: 'cluster',
    name: 'revokeInvite',
    method: 'DELETE',
    path: '/v1/invites/:invite',
    policy: 'admin',
    status: 204,
  }),
} as const;
