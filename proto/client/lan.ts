/** Servers directly on the LAN. An admin allows that by sharing the external network with a project. */

import { asShoalError, ShoalError } from '../error.ts';
import type { Network } from '../rest/network/answers.ts';
import { isTrusted, neutron } from './network.ts';
import type { ProjectServices as Api } from './port.ts';

const action = 'access_as_shared';

/** An external network that the project's servers may join. They need no floating IP there. */
export const isLan = ({ projectId }: Pick<Api, 'projectId'>, network: Network): boolean =>
  network['router:external'] &&
  (network.project_id === projectId || (network.shared && isTrusted(network, action)));

/** What an admin gives up with `shoal:unmanaged`. */
export const unmanagedEffect =
  'New servers there have no security groups and no protection against spoofing: a guest can take any address of the LAN, or answer DHCP. shoal does not know their addresses, so it shows none, and gives them no DNS name, floating IP or metadata service. They get a config drive instead.';

/** Whether the server has a NIC whose address the LAN or the guest chooses. */
export const hasUnmanagedPort = async (api: Api, serverId: string): Promise<boolean> =>
  (await neutron.port.query(api, { device_id: serverId })).some(
    ({ fixed_ips, port_security_enabled }) => fixed_ips.length === 0 && !port_security_enabled,
  );

/** The server's IPv4 address on an external network, if it is directly on one. */
export const lanAddressOf = async (api: Api, serverId: string): Promise<string | undefined> => {
  const [ports, external] = await Promise.all([
    neutron.port.query(api, { device_id: serverId }),
    neutron.network.query(api, { 'router:external': true }),
  ]);
  return ports
    .filter(({ network_id }) => external.some((network) => network.id === network_id && isTrusted(network)))
    .flatMap(({ fixed_ips }) => fixed_ips.map(({ ip_address }) => ip_address))
    .find((address) => !address.includes(':'));
};

const sharesOf = (
  api: Api,
  object_id: string,
): Promise<{ readonly id: string; readonly target_tenant: string }[]> =>
  api.network.list('GET /rbac-policies', { query: { object_id, action } });

/** The ids of projects. `*` stands for all. */
export const sharedWith = async (api: Api, networkId: string): Promise<string[]> =>
  (await sharesOf(api, networkId)).map(({ target_tenant }) => target_tenant);

/** Safe to repeat. */
export const shareNetwork = async (api: Api, networkId: string, projectId: string): Promise<void> => {
  if ((await sharedWith(api, networkId)).includes(projectId)) return;
  const rbac_policy = {
    object_type: 'network',
    object_id: networkId,
    action,
    target_tenant: projectId,
  } as const;
  await api.network.call('POST /rbac-policies', { body: { rbac_policy } }).catch((cause: unknown) => {
    const { code, message } = asShoalError(cause);
    if (!message.includes("['rbac_policy']")) throw cause;
    throw new ShoalError(
      code,
      `${message} Each share counts against your own project. An admin raises that with "shoal quota set ${api.projectId} --rbac-policies COUNT"`,
      { cause },
    );
  });
};

/** Throws NOT_FOUND, and CONFLICT while the project has a port on the network. */
export const unshareNetwork = async (api: Api, networkId: string, projectId: string): Promise<void> => {
  const share = (await sharesOf(api, networkId)).find(({ target_tenant }) => target_tenant === projectId);
  if (!share)
    throw new ShoalError(
      'NOT_FOUND',
      `Cannot find a policy that shares network ${networkId} with project ${projectId}`,
    );
  await api.network.call('DELETE /rbac-policies/:id', { id: share.id });
};
