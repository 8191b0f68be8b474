/** Volumes, snapshots and backups, for the commands that name one. */
import { ShoalError } from '../../proto/error.ts';
import type { Client } from '../client.ts';
import type { Column } from '../output.ts';
import { collection } from '../resource/collection.ts';
import { idColumn, type Kind, nameColumn, statusColumn } from '../resource/kind.ts';
import { callVolume } from '../resource/service.ts';

export interface VolumeRow {
  readonly id: string;
  readonly name: string | null;
  readonly status: string;
  readonly size: number;
  readonly created_at: string;
  readonly volume_id?: string;
  readonly is_incremental?: boolean;
  readonly attachments?: readonly {
    readonly server_id: string | null;
    readonly host_name: string | null;
    readonly device: string | null;
  }[];
}

const failureOf = async (api: Client, noun: string, { id, name, status }: VolumeRow): Promise<ShoalError> => {
  const { messages } = await callVolume<{ messages: { user_message: string }[] }>(
    api,
    'GET',
    `/messages?resource_uuid=${id}`,
  );
  const reason = messages[0]?.user_message ?? '';
  return new ShoalError('CONFLICT', `The ${noun} "${name ?? id}" is in status ${status}. ${reason}`.trim());
};

const kindOf = (noun: string, ...columns: Column<VolumeRow>[]) => {
  const rows = collection<VolumeRow>(callVolume, noun, '/detail');
  return {
    ...rows,
    noun,
    columns: [
      idColumn,
      nameColumn,
      statusColumn,
      { title: 'SIZE', value: (row) => `${row.size} GiB`, right: true },
      ...columns,
    ],
    listAllProjects: (api) => rows.list(api, { all_tenants: 'true' }),
    async pending(api, row) {
      if (row.status.startsWith('error')) throw await failureOf(api, noun, row);
      return ['available', 'in-use'].includes(row.status) ? undefined : `the ${noun} is ${row.status}`;
    },
  } satisfies Kind<VolumeRow>;
};

const ofVolume: readonly Column<VolumeRow>[] = [
  { title: 'VOLUME', value: (row) => row.volume_id },
  { title: 'CREATED', value: (row) => `${row.created_at.slice(0, 19)}Z` },
];

export const volumes = kindOf('volume', {
  title: 'ATTACHED TO',
  value: ({ attachments: [first] = [] }) =>
    first && [first.server_id ?? first.host_name, first.device].filter(Boolean).join(' '),
});
export const snapshots = kindOf('snapshot', ...ofVolume);
export const backups = kindOf(
  'backup',
  { title: 'KIND', value: (row) => (row.is_incremental ? 'incremental' : 'full') },
  ...ofVolume,
);
