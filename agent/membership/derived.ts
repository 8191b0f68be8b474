/**
 * Values that take a walk over all hosts. Made for each request, or each second, they would give every host a cost that
 * grows with the cluster.
 */
import type { Member, Members } from './port.ts';

/** Keeps what `make` returns until the members' revision changes, or the key does. */
export const derived = <Value>(
  members: Pick<Members, 'revision'>,
  make: () => Value,
  keyOf?: () => string | number,
): (() => Value) => {
  let kept:
    | { readonly revision: number | undefined; readonly key: unknown; readonly value: Value }
    | undefined;
  return () => {
    const [revision, key] = [members.revision?.(), keyOf?.()];
    if (revision === undefined || kept?.revision !== revision || kept.key !== key)
      kept = { revision, key, value: make() };
    return kept.value;
  };
};

/** The other hosts, backwards from this one round the circle of ids. */
export const predecessorsOf = (members: Pick<Members, 'self' | 'list'>): Member[] => {
  const circle = members.list().toSorted((a, b) => (a.hostId < b.hostId ? -1 : 1));
  const own = circle.findIndex(({ hostId }) => hostId === members.self);
  return [...circle.slice(own + 1), ...circle.slice(0, own)].reverse();
};
