/** Servers, for the commands that name one. */

import { addressesOf, deleteServer } from '../../proto/client/launch.ts';
import type { Query } from '../../proto/client/port.ts';
import { ShoalError } from '../../proto/error.ts';
import type { SshForward } from '../../proto/rest/compute/interface.ts';
import type { Server } from '../../proto/rest/compute/server-answer.ts';
import { baseCompute, type Client } from '../client.ts';
import { waitUntil } from '../command/wait.ts';
import { idColumn, type Kind, nameColumn, statusColumn } from '../resource/kind.ts';
import { describeServer } from './describe.ts';

const list = (api: Client, query?: Query) =>
  baseCompute(api).list('GET /servers/detail', {
    query: { ...(api.ownerId && { all_tenants: true, project_id: api.ownerId }), ...query },
  });

export const servers = {
  noun: 'server',
  columns: [
    idColumn,
    nameColumn,
    statusColumn,
    { title: 'ADDRESSES', value: (row) => addressesOf(row).join(', ') },
    { title: 'HOST', value: (row) => row['OS-EXT-SRV-ATTR:host'] },
  ],
  list,
  listAllProjects: (api) => list(api, { all_tenants: true }),
  projectOf: (row) => row.tenant_id,
  describe: describeServer,
  show: async (api, serverId) => (await baseCompute(api).call('GET /servers/:serverId', { serverId })).server,
  remove: deleteServer,
} satisfies Kind<Server>;

export const waitForStart = async (api: Client, id: string): Promise<Server> => {
  let server = await servers.show(api, id);
  const isStarting = (): boolean => ['BUILD', 'REBOOT', 'HARD_REBOOT', 'REBUILD'].includes(server.status);
  if (isStarting())
    await waitUntil(true, async () => {
      server = await servers.show(api, id);
      return isStarting()
        ? `the server's task is ${server['OS-EXT-STS:task_state'] ?? 'starting'}`
        : undefined;
    });
  const failure = (reason: string): string => `Server "${server.name}" did not start: ${reason}`;
  if (server.status === 'ERROR')
    throw new ShoalError('NO_CAPACITY', failure(server.fault?.message ?? 'no reason was given'));
  if (server.status === 'UNKNOWN') throw new ShoalError('UNREACHABLE', failure('its host is down'));
  return server;
};

export const sshForwardOf = async (api: Client, serverId: string): Promise<SshForward | null> =>
  (await baseCompute(api).call('GET /servers/:serverId/shoal-ssh-forward', { serverId })).ssh_forward;
