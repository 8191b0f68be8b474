/** Servers and flavors, as the Compute API describes them. */
import { compute, path } from '../api.ts';
import type { Query } from '../call.ts';
import type { Option } from '../ui/field.ts';
import { gibibytes, mebibytes, plural, words } from '../ui/format.ts';
import type { Children } from '../ui/html.ts';
import { badge, status } from '../ui/parts.ts';

interface Size {
  readonly vcpus: number;
  readonly ram: number;
  readonly disk: number;
}

export interface Flavor extends Size {
  readonly id: string;
  readonly name: string;
  readonly description: string | null;
  readonly extra_specs: Readonly<Record<string, string>>;
  readonly 'os-flavor-access:is_public': boolean;
}

interface Address {
  readonly addr: string;
  readonly 'OS-EXT-IPS:type': 'fixed' | 'floating';
}

export interface Server {
  readonly id: string;
  readonly name: string;
  readonly description: string | null;
  readonly status: string;
  readonly created: string;
  readonly tenant_id: string;
  readonly key_name: string | null;
  readonly locked: boolean;
  readonly locked_reason: string | null;
  readonly tags: readonly string[];
  readonly metadata: Readonly<Record<string, string>>;
  /** Empty if it boots from a volume. */
  readonly image: { readonly id: string } | '';
  readonly flavor: Size & { readonly original_name: string };
  readonly addresses: Readonly<Record<string, readonly Address[]>>;
  readonly security_groups?: readonly { readonly name: string }[];
  readonly fault?: { readonly message: string };
  /** Only for admins. */
  readonly 'OS-EXT-SRV-ATTR:host'?: string | null;
  readonly 'OS-EXT-AZ:availability_zone': string;
  readonly 'OS-EXT-STS:task_state': string | null;
  readonly 'os-extended-volumes:volumes_attached': readonly { readonly id: string }[];
}

/** Names the floating IP that was allocated with the server and is released with it. The CLI uses the same key. */
export const ownFloatingIpKey = 'shoal:floating-ip';

export const listServers = (query?: Query): Promise<Server[]> =>
  compute.list('/servers/detail', 'servers', query);

export const listServerNames = (query?: Query): Promise<Pick<Server, 'id' | 'name'>[]> =>
  compute.list('/servers', 'servers', query);

export const listFlavors = (query?: Query): Promise<Flavor[]> =>
  compute.list('/flavors/detail', 'flavors', query);

export const serverPath = ({ id }: Pick<Server, 'id'>): string => path`/servers/${id}`;

export const act = <Answer>(server: Server, name: string, value: unknown = null): Promise<Answer> =>
  compute.post(`${serverPath(server)}/action`, { [name]: value });

export const addressesOf = (server: Server, type?: Address['OS-EXT-IPS:type']): string[] =>
  Object.values(server.addresses)
    .flat()
    .filter((address) => type === undefined || address['OS-EXT-IPS:type'] === type)
    .map(({ addr }) => addr);

export const hostOf = (server: Server): string => server['OS-EXT-SRV-ATTR:host'] ?? '';

export const isIn = (server: Server, ...statuses: readonly string[]): boolean =>
  statuses.includes(server.status);

export const isRunning = (server: Server): boolean =>
  isIn(server, 'ACTIVE', 'PAUSED', 'RESCUE', 'REBOOT', 'HARD_REBOOT', 'MIGRATING', 'VERIFY_RESIZE');

const statusNames: Readonly<Record<string, string>> = {
  ACTIVE: 'running',
  BUILD: 'building',
  SHUTOFF: 'stopped',
  SHELVED_OFFLOADED: 'shelved',
};

export const statusText = (server: Server): string => words(statusNames[server.status] ?? server.status);

export const serverStatus = (server: Server): Children => {
  const task = server['OS-EXT-STS:task_state'];
  return task && !isIn(server, 'BUILD', 'UNKNOWN') ? badge(words(task), 'busy') : status(statusText(server));
};

export const sizeText = ({ vcpus, ram, disk }: Size): string =>
  `${plural(vcpus, 'vCPU')} · ${mebibytes(ram)} · ${disk === 0 ? 'image-sized' : gibibytes(disk)} disk`;

export const flavorOption = (flavor: Flavor): Option => ({
  value: flavor.id,
  label: flavor.name,
  detail: sizeText(flavor),
});
