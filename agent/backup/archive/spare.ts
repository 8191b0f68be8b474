/**
 * One lost list would cost all that it lists, in every backup that shares it. So an object of lists can have a spare: a second
 * object with the same content. Their names differ only in the last digit, which `objectFilter` ignores, so the prune of
 * every release keeps and deletes them together.
 */
import type { Place } from './port.ts';

export const spareOf = (object: string): string =>
  object.slice(0, -1) + (Number.parseInt(object.slice(-1), 16) ^ 1).toString(16);

/** Each names exactly one object. */
export const copiesOf = ({ hasSpare, ...place }: Place): Place[] =>
  hasSpare ? [place, { ...place, object: spareOf(place.object) }] : [place];
