/** Servers, for the commands that name one. */

import { showServer, untilStarted } from '../../proto/client/build.ts';
import { addressesOf, deleteServer } from '../../proto/client/launch.ts';
import type { QueryOf } from '../../proto/client/port.ts';
import type { SshForward } from '../../proto/rest/compute/interface.ts';
import type { Server } from '../../proto/rest/compute/server-answer.ts';
import { baseCompute, type Client } from '../client.ts';
import { say } from '../output.ts';
import { idColumn, type Kind, nameColumn, statusColumn } from '../resource/kind.ts';
import { describeServer } from './describe.ts';

const list = (api: Client, query?: QueryOf<'compute', 'GET /servers'>) =>
  baseCompute(api).list('GET /servers/detail', {
    query: { ...(api.ownerId && { all_tenants: true, project_id: api.ownerId }), ...query },
  });

export const servers = {
  noun: 'server',
  discard: 'compute.deleteServer',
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
  show: (api, id) => showServer(api, id),
  remove: deleteServer,
} satisfies Kind<Server>;

export const waitForStart = (api: Client, id: string): Promise<Server> => untilStarted({ ...api, say }, id);

export const sshForwardOf = async (api: Client, serverId: string): Promise<SshForward | null> =>
  (await baseCompute(api).call('GET /servers/:serverId/shoal-ssh-forward', { serverId })).ssh_forward;
