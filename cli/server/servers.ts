/** Reading servers, for the `server` commands. */
import { setTimeout as sleep } from 'node:timers/promises';
import { ShoalError } from '../../proto/error.ts';
import type { SshForward } from '../../proto/rest/compute/interface.ts';
import { computeRoutes } from '../../proto/rest/compute.ts';
import type { Client } from '../client.ts';

export interface ServerRow {
  readonly id: string;
  readonly name: string;
  readonly status: string;
  readonly addresses: Readonly<
    Record<string, readonly { readonly addr: string; readonly 'OS-EXT-IPS:type': string }[]>
  >;
  readonly 'OS-EXT-SRV-ATTR:host'?: string | null;
  readonly key_name: string | null;
  readonly metadata: Readonly<Record<string, string>>;
  readonly fault?: { readonly message: string };
}

const pollMs = 500;

export const listServers = async (client: Client): Promise<ServerRow[]> => {
  const servers: ServerRow[] = [];
  for (let marker: string | undefined; ; marker = servers.at(-1)?.id) {
    const page = await client.json<{ servers: ServerRow[]; servers_links?: unknown[] }>(
      'compute',
      'GET',
      '/v2.1/servers/detail',
      { query: { marker } },
    );
    servers.push(...page.servers);
    if (!page.servers_links?.length) return servers;
  }
};

export const showServer = async (client: Client, id: string): Promise<ServerRow> =>
  (await client.json<{ server: ServerRow }>('compute', 'GET', `/v2.1/servers/${id}`)).server;

export const waitForStart = async (client: Client, id: string): Promise<ServerRow> => {
  for (;;) {
    const server = await showServer(client, id);
    if (server.status === 'ERROR')
      throw new ShoalError(
        'NO_CAPACITY',
        `Server "${server.name}" did not start: ${server.fault?.message ?? 'no reason was given'}`,
      );
    if (server.status === 'UNKNOWN')
      throw new ShoalError('UNREACHABLE', `Server "${server.name}" did not start: its host is down`);
    if (!['BUILD', 'REBOOT', 'HARD_REBOOT', 'REBUILD'].includes(server.status)) return server;
    await sleep(pollMs);
  }
};

export const addressesOf = (server: ServerRow, type: 'fixed' | 'floating'): string[] =>
  Object.values(server.addresses)
    .flat()
    .flatMap((address) => (address['OS-EXT-IPS:type'] === type ? address.addr : []));

export const sshForwardOf = async (api: Client, serverId: string): Promise<SshForward | null> =>
  (await api.call(computeRoutes.showSshForward, { params: { serverId } })).ssh_forward;
