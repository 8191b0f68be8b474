/** A server's interfaces, and what a user needs to log in to it. */

import { type Static, Type } from 'typebox';
import { each, ListOf, Many, Nullable, One, Str, StrOrNull } from '../answer.ts';
import { call, Since, Strict, Tag } from './schema.ts';

const Id = Type.Optional(Type.String({ format: 'uuid' }));
const FixedIps = Type.Array(
  Type.Object({ ip_address: Type.String({ minLength: 1, maxLength: 64 }) }, Strict),
  { minItems: 1, maxItems: 1 },
);
const Attachment = Type.Object(
  { net_id: Id, port_id: Id, fixed_ips: Type.Optional(FixedIps), tag: Since(49, Tag) },
  Strict,
);
const AttachInterface = Type.Object({ interfaceAttachment: Type.Optional(Attachment) }, Strict);

/** With user-mode networking, `port` on the loopback of the host with the address `host` leads to the guest's port 22. */
const SshForward = Type.Object({ host: Type.String(), port: Type.Integer() });
export type SshForward = Static<typeof SshForward>;

const Interface = Type.Object({
  ...each(Str, 'port_id', 'net_id', 'mac_addr', 'port_state'),
  fixed_ips: ListOf(each(Str, 'subnet_id', 'ip_address')),
  tag: Type.Optional(StrOrNull),
});
const answer = One('interfaceAttachment', Interface);

export const interfaceRoutes = {
  listInterfaces: call('listInterfaces', 'GET /servers/:serverId/os-interface', 'project', {
    answer: Many('interfaceAttachments', Interface),
  }),
  showInterface: call('showInterface', 'GET /servers/:serverId/os-interface/:portId', 'project', { answer }),
  attachInterface: call('attachInterface', 'POST /servers/:serverId/os-interface', 'member', {
    body: AttachInterface,
    answer,
  }),
  detachInterface: call('detachInterface', 'DELETE /servers/:serverId/os-interface/:portId', 'member', {
    status: 202,
  }),
  showSshForward: call('showSshForward', 'GET /servers/:serverId/shoal-ssh-forward', 'project', {
    answer: Type.Object({ ssh_forward: Nullable(SshForward) }),
  }),
  showPassword: call('showPassword', 'GET /servers/:serverId/os-server-password', 'project', {
    answer: One('password', Str),
  }),
  clearPassword: call('clearPassword', 'DELETE /servers/:serverId/os-server-password', 'member', {
    status: 204,
  }),
} as const;
