/** The columns that the lists of snapshots and backups share. */
import { gibibytes, nameIn, nameOf } from '../ui/format.ts';
import { link, status } from '../ui/parts.ts';
import { type Column, numberColumn, timeColumn } from '../ui/table.ts';
import type { Volume, VolumeCopy } from './volume.ts';

export const copyColumns = (volumes: readonly Volume[]): Column<VolumeCopy>[] => [
  { title: 'Name', value: nameOf },
  { title: 'Status', value: (copy) => copy.status, cell: (copy) => status(copy.status) },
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
