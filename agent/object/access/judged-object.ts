/**
 * A policy may ask about an object's tags. The request then goes on with the very row that the policy saw,
 * because an overwrite may put another object under that name at any time.
 */
import { hasCode } from '../../../proto/error.ts';
import { racesMax } from '../limits.ts';
import type { ObjectRow } from '../object-row.ts';
import type { Place } from '../place.ts';

/** Of one request. It holds the last look-up only: a large object has any number of segments. */
export interface Judged {
  last?: { readonly key: string; readonly row: Promise<ObjectRow> };
}

type Holder = { readonly judged?: Judged };

const keyOf = ({ id, name }: Place, versionId = ''): string => `${id}/${versionId}/${name}`;

/** Undefined: no policy looked at that object. Rejects with NOT_FOUND if there was none. */
export const judgedObject = (
  { judged }: Holder,
  place: Place,
  versionId?: string,
): Promise<ObjectRow> | undefined =>
  judged?.last && judged.last.key === keyOf(place, versionId) ? judged.last.row : undefined;

/** Looks the object up for a policy, once for all checks of a request. */
export const judgeObject = (
  caller: Holder,
  place: Place,
  versionId: string | undefined,
  get: (place: Place, versionId?: string) => Promise<ObjectRow>,
): Promise<ObjectRow> => {
  const row = judgedObject(caller, place, versionId) ?? get(place, versionId);
  if (caller.judged) caller.judged.last = { key: keyOf(place, versionId), row };
  return row;
};

/** Starts `work` over, with its checks, when the object that it was about has been replaced. */
export const anewIfReplaced = async <Result>(
  { judged }: Holder,
  work: () => Promise<Result>,
): Promise<Result> => {
  for (let attempt = 1; ; attempt++) {
    try {
      return await work();
    } catch (thrown) {
      if (attempt === racesMax || !hasCode(thrown, 'CONTENDED') || !thrown.details.isReplaced) throw thrown;
      delete judged?.last;
    }
  }
};
