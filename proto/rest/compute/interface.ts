/** A server's interfaces, and what a user needs to log in to it. */
import { type Static, Type } from 'typebox';
import { computeRoute, Nullable, Since, Strict, Tag } from './schema.ts';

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

export const interfaceRoutes = {
  listInterfaces: computeRoute({
    name: 'listInterfaces',
    method: 'GET',
    path: '/v2.1/servers/:serverId/os-interface',
    policy: 'project',
    status: 200,
  }),
  showInterface: computeRoute({
    name: 'showInterface',
    method: 'GET',
    path: '/v2.1/servers/:serverId/os-interface/:portId',
    policy: 'project',
    status: 200,
  }),
  attachInterface: computeRoute({
    name: 'attachInterface',
    method: 'POST',
    path: '/v2.1/servers/:serverId/os-interface',
    policy: 'member',
    body: AttachInterface,
    status: 200,
  }),
  detachInterface: computeRoute({
    name: 'detachInterface',
    method: 'DELETE',
    path: '/v2.1/servers/:serverId/os-interface/:portId',
    policy: 'member',
    status: 202,
  }),
  showSshForward: computeRoute({
    name: 'showSshForward',
    method: 'GET',
    path: '/v2.1/servers/:serverId/shoal-ssh-forward',
    policy: 'project',
    answer: Type.Object({ ssh_forward: Nullable(SshForward) }),
    status: 200,
  }),
  showPassword: computeRoute({
    name: 'showPassword',
    method: 'GET',
    path: '/v2.1/servers/:serverId/os-server-password',
    policy: 'project',
    status: 200,
  }),
  clearPassword: computeRoute({
    name: 'clearPassword',
    method: 'DELETE',
    path: '/v2.1/servers/:serverId/os-server-password',
    policy: 'member',
    status: 204,
  }),
} as const;
