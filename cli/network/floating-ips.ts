/** Floating IPs, which users name by their address. */
import { ShoalError } from '../../proto/error.ts';
import type { Client } from '../client.ts';
import { idColumn, type Kind, statusColumn } from '../resource/kind.ts';
import { defaultExternalNetwork } from './networks.ts';
import { neutronCollection, type Owned, type Port, ports } from './neutron.ts';
import { gatewayOf } from './routers.ts';

export interface FloatingIp extends Owned {
  readonly status: string;
  readonly floating_ip_address: string;
  readonly fixed_ip_address: string | null;
  readonly description: string;
}

export const floatingIps = {
  ...neutronCollection<FloatingIp>('floatingip'),
  noun: 'floating IP',
  nameOf: (row) => row.floating_ip_address,
  columns: [
    idColumn,
    { title: 'ADDRESS', value: (row) => row.floating_ip_address },
    statusColumn,
    { title: 'FIXED IP', value: (row) => row.fixed_ip_address },
    { title: 'DESCRIPTION', value: (row) => row.description },
  ],
} satisfies Kind<FloatingIp>;

export interface Target {
  readonly port: Port;
  readonly fixedIp: string;
  /** The external network of the port's router, as far as the user can see it. */
  readonly externalId: string | undefined;
}

/** The server's IPv4 address that a floating IP should lead to: `fixedIp`, or else the first that has a route out. */
export const portOfServer = async (api: Client, serverId: string, fixedIp?: string): Promise<Target> => {
  const targets: Target[] = [];
  for (const port of await ports.query(api, { device_id: serverId }))
    for (const { ip_address } of port.fixed_ips)
      if (fixedIp === undefined ? !ip_address.includes(':') : ip_address === fixedIp)
        targets.push({ port, fixedIp: ip_address, externalId: await gatewayOf(api, port.network_id) });
  const target = targets.find(({ externalId }) => externalId) ?? targets[0];
  if (target) return target;
  throw new ShoalError(
    'CONFLICT',
    `The server has no ${fixedIp === undefined ? 'IPv4 address' : `address ${fixedIp}`}`,
  );
};

export const associationWith = ({ port, fixedIp }: Target): object => ({
  port_id: port.id,
  fixed_ip_address: fixedIp,
});

export const allocateFloatingIp = async (
  api: Client,
  networkId: string | undefined,
  target: Target | undefined,
  fields: object = {},
): Promise<FloatingIp> => {
  const floating_network_id = networkId ?? target?.externalId ?? (await defaultExternalNetwork(api))?.id;
  if (floating_network_id === undefined)
    throw new ShoalError(
      'NOT_FOUND',
      'Cannot allocate a floating IP: the cloud has no external network. An admin can create one',
    );
  const association = target && { ...associationWith(target), project_id: target.port.project_id };
  return floatingIps.create(api, { floating_network_id, ...association, ...fields });
};
