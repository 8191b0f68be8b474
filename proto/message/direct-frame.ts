/**
 * Frames on a direct link (agent/peer/rpc/direct-links.ts): those of `peer-frame.ts`, without the names of the fields that every
 * read and write of a row has (`table.ts`). Whatever has other fields, or these in another order, arrives all the same.
 */
import { codec } from '../codec.ts';
import { rowStructures } from './row.ts';

/** Hosts agree on it when a link opens. A change of the structures takes a new number. */
export const directProtocol = 'shoal-rpc/1';

export const directStructures = [
  ['layout', 'operations'],
  ['do', 'table', 'partitionKey', 'sortKey', 'value', 'companions'],
  ['do', 'table', 'partitionKey', 'sortKey', 'value', 'companions', 'expects'],
  ['do', 'table', 'partitionKey', 'sortKey', 'stamp', 'weight', 'value', 'repair'],
  ['do', 'table', 'partitionKey', 'sortKey', 'stamp', 'weight', 'value', 'repair', 'expects'],
  ['do', 'table', 'partitionKey', 'sortKey', 'request'],
  ['answers', 'lives'],
  ['value'],
  ['kind'],
  ['kind', 'accepted'],
  ['wallMs', 'row'],
  ['wallMs', 'row', 'cutoff', 'closed'],
  ['mark', 'stamp'],
  ['mark', 'stamp', 'state'],
  ...rowStructures,
] as const;

export const directFrames = codec<unknown>('direct frame', [], directStructures);
