/** What the kinds of the Network API have in common, and ports, which connect them. */
import type { Client } from '../client.ts';
import { collection } from '../resource/collection.ts';
import { callNetwork, type Query } from '../resource/service.ts';

export interface Owned {
  readonly id: string;
  readonly project_id: string;
}

/** The API shows an admin all projects, where a name such as "default" is never unique. So `list` keeps to one project. */
export const neutronCollection = <Row extends Owned>(key: string) => {
  const rows = collection<Row>(callNetwork, key);
  return {
    ...rows,
    query: rows.list,
    list: (api: Client, query?: Query) => rows.list(api, { ...query, project_id: api.projectId }),
    listAllProjects: (api: Client) => rows.list(api),
  };
};

export interface Port extends Owned {
  readonly network_id: string;
  readonly device_id: string;
  readonly fixed_ips: readonly { readonly subnet_id: string; readonly ip_address: string }[];
}

export const ports = neutronCollection<Port>('port');
