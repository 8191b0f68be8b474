/** Compares what the model wants with what was found. Lists are equal in any order, and fields that begin with `$` are the model's own. Links name the host that answers. */

/** In the place of a value, a function says which ones are right. */
export const any = (): boolean => true;
/** Any object that has these fields. */
export const like = (fields: object) => (found) => !difference(fields, found, true);

const shown = (value: unknown): string =>
  String(JSON.stringify(value, (_key, each) => (typeof each === 'function' ? '...' : each))).slice(0, 500);

const isObject = (value: unknown): boolean => typeof value === 'object' && value !== null;

const haveSameItems = (wanted: unknown[], found: unknown[], isPartial: boolean): boolean => {
  const left = [...found];
  const take = (item: unknown): boolean => {
    const at = left.findIndex((other) => !difference(item, other, isPartial));
    return at >= 0 && left.splice(at, 1).length > 0;
  };
  return wanted.length === found.length && wanted.every(take);
};

/** The first one, as the end of a sentence. With `isPartial`, objects may have more fields than are wanted. */
export const difference = (wanted, found, isPartial = false, skipped?: Set<string>): string | undefined => {
  if (wanted === found || (typeof wanted === 'function' && wanted(found))) return undefined;
  if (Array.isArray(wanted) && Array.isArray(found) && haveSameItems(wanted, found, isPartial))
    return undefined;
  if (!isObject(wanted) || !isObject(found) || Array.isArray(wanted) || Array.isArray(found))
    return ` is ${shown(found)}, and not ${shown(wanted)}`;
  for (const key in isPartial ? wanted : { ...wanted, ...found }) {
    if (key[0] === '$' || key === 'links' || skipped?.has(key)) continue;
    const inner = difference(wanted[key], found[key], isPartial);
    if (inner) return `.${key}${inner}`;
  }
  return undefined;
};

/** A law's complaint, if there is one. */
export const differs = (what: string, wanted, found): string | undefined => {
  const text = difference(wanted, found, true);
  return text && what + text;
};

export const sum = (items, of): number => items.reduce((total, item) => total + of(item), 0);
export const idsOf = (items): string[] => items.map(({ id }) => id);
export const without = (items, item) => items.filter((each) => each !== item);
