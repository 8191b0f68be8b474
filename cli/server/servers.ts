/** Servers, for the commands that name one. */
import { ShoalError } from '../../proto/error.ts';
import type { SshForward } from '../../proto/rest/compute/interface.ts';
import { computeRoutes } from '../../proto/rest/compute.ts';
import type { Client } from '../client.ts';
import { waitUntil } from '../command/wait.ts';
import { collection } from '../resource/collection.ts';
import { idColumn, type Kind, nameColumn, statusColumn } from '../resource/kind.ts';
import { callBaseCompute } from '../resource/service.ts';
import { releaseFloatingIp } from './floating-ip.ts';

export interface ServerRow {
  readonly id: string;
  readonly name: string;
  readonly status: string;
  readonly tenant_id: string;
  /** Empty for a server that boots from a volume. */
  readonly image: { readonly id: string } | '';
  readonly addresses: Readonly<
    Record<string, readonly { readonly addr: string; readonly 'OS-EXT-IPS:type': string }[]>
  >;
  readonly 'OS-EXT-SRV-ATTR:host'?: string | null;
  readonly 'OS-EXT-STS:task_state': string | null;
  readonly security_groups?: readonly { readonly name: string }[];
  readonly key_name: string | null;
  readonly metadata: Readonly<Record<string, string>>;
  readonly fault?: { readonly message: string };
}

const rows = collection<ServerRow>(callBaseCompute, 'server', '/detail');

export const servers = {
  ...rows,
  noun: 'server',
  columns: [
    idColumn,
    nameColumn,
    statusColumn,
    {
      title: 'ADDRESSES',
      value: (row) =>
        Object.values(row.addresses)
          .flat()
          .map(({ addr }) => addr)
          .join(', '),
    },
    { title: 'HOST', value: (row) => row['OS-EXT-SRV-ATTR:host'] },
  ],
  listAllProjects: (api) => rows.list(api, { all_tenants: 'true' }),
  async remove(api, server) {
    await rows.remove(api, server);
    await releaseFloatingIp(api, server.metadata, addressesOf(server, 'floating'));
  },
} satisfies Kind<ServerRow>;

export const waitForStart = async (api: Client, id: string): Promise<ServerRow> => {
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

export const addressesOf = (server: ServerRow, type: 'fixed' | 'floating'): string[] =>
  Object.values(server.addresses)
    .flat()
    .flatMap((address) => (address['OS-EXT-IPS:type'] === type ? address.addr : []));

export const sshForwardOf = async (api: Client, serverId: string): Promise<SshForward | null> =>
  (await api.call(computeRoutes.showSshForward, { params: { serverId } })).ssh_forward;
