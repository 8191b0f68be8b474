/** Quorums in words for operators. Pure. */
import { shortList } from '../wording.ts';
import type { Quorum } from './without.ts';

/** While data moves, the layout version that is hit hardest counts. */
const partitionsText = (hit: readonly Quorum[], all: readonly Quorum[]): string => {
  const shares = [...Map.groupBy(hit, ({ of }) => of)].map(
    ([version, { length }]) =>
      length / all.filter(({ kind, of }) => kind === 'partition' && of === version).length,
  );
  return `${Math.ceil(100 * Math.max(...shares))}% of the partitions`;
};

/** A list that can follow "stop". It leaves out logs, whose names take a read. `nameOf` names a host that is unlocked. */
export const quorumsText = (
  hit: readonly Quorum[],
  all: readonly Quorum[],
  nameOf: (id: string) => string = String,
): string => {
  const { partition, stripe = [], layout, roster, unlock = [] } = Object.groupBy(hit, ({ kind }) => kind);
  const named = (some: readonly Quorum[], text: (of: string) => string): string[] =>
    [...new Set(some.map(({ of }) => text(of)))].sort();
  return shortList([
    ...(partition ? [partitionsText(partition, all)] : []),
    ...named(stripe, (code) => `data with erasure code ${code}`),
    ...(layout ? ['changes of the layout'] : []),
    ...(roster ? ['joining and removing hosts'] : []),
    ...named(unlock, (host) => `unlocking ${nameOf(host)} at its next boot`),
  ]);
};
