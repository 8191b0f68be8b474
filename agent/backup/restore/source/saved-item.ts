/** The record of one server or volume, with the roots of its disks. */
import { ShoalError } from '../../../../proto/error.ts';
import type { DisksItem, SnapshotItem } from '../../items.ts';
import type { Entry } from './source.ts';
import { TargetError } from './target-error.ts';

export const readItem = async <Item extends DisksItem | SnapshotItem>(entry: Entry): Promise<Item> => {
  for await (const item of entry.read<Item>()) if (item.kind === entry.kind) return item;
  throw new TargetError(new ShoalError('DAMAGED', `The backup has no record of ${entry.kind} ${entry.id}`));
};
