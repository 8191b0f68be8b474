/** The columns that the lists of snapshots and backups share. */
import { cinder } from '../api.ts';
import { gibibytes, nameIn, nameOf } from '../ui/format.ts';
import { type Children, element } from '../ui/html.ts';
import { useLive } from '../ui/live.ts';
import { link, status, twoLines } from '../ui/parts.ts';
import { type Column, numberColumn, timeColumn } from '../ui/table.ts';
import type { Volume, VolumeCopy } from './volume.ts';

const Failure = ({ copy }: { readonly copy: VolumeCopy }): Children => {
  const load = () => cinder.list('GET /messages', { query: { resource_uuid: copy.id } });
  const { value } = useLive(load, { inputs: [copy.id], periodMs: Infinity });
  return twoLines(status(copy.status), value?.[0]?.user_message);
};

export const copyColumns = (volumes: readonly Volume[]): Column<VolumeCopy>[] => [
  { title: 'Name', value: nameOf },
  {
    title: 'Status',
    value: (copy) => copy.status,
    cell: (copy) => (copy.status.startsWith('error') ? element(Failure, { copy }) : status(copy.status)),
  },
  {
    title: 'Volume',
    value: (copy) => nameIn(volumes, copy.volume_id),
    cell: ({ volume_id }) =>
      volumes.some(({ id }) => id === volume_id)
        ? link(nameIn(volumes, volume_id), 'volumes', volume_id)
        : 'Deleted',
  },
  numberColumn('Size', (copy) => copy.size, gibibytes),
  timeColumn('Created', (copy) => copy.created_at),
];
