/**
 * What this host has of the stripes in each partition. The index keeps a digest for each fragment index. If those of a
 * partition agree with each other and with the layout, nothing has to be listed.
 */
import type { ChunkId } from '../../../proto/ids.ts';
import { type Code, codes } from '../../../proto/policy.ts';
import { toHex } from '../../base/bytes.ts';
import type { Partition } from '../../ring/port.ts';
import { type Span, spanOf, wholeRing } from '../container/position.ts';
import { type Census, digestOfAll, emptyDigest, pageOf } from '../local/census.ts';
import type { StripeFiles } from './files.ts';
import { codeOf, suffixOf } from './name.ts';
import type { StripeRing } from './place.ts';

export interface StripeCensus extends Census {
  /** The digest of the stripes of which this host holds all that it should. */
  shareDigest(partition: Partition): Promise<string>;
  /** Stripes of which it holds a part, and should hold more. */
  gaps(): AsyncIterable<ChunkId>;
  /** Fragments here that no live layout version gives to this host. */
  surplus(): AsyncIterable<{ readonly stripe: ChunkId; readonly index: number }>;
  /** Of the stripes that the last whole run of `surplus` came by, and of those that were put since it began. */
  codes(): readonly Code[];
}

export const stripeCensus = (ring: StripeRing, files: StripeFiles): StripeCensus => {
  let codesSeen = new Set<Code>();
  /** By the run of `surplus` that is under way. */
  let seen = codesSeen;
  files.onPut((stripe) => {
    const code = codeOf(stripe)?.code;
    if (code) for (const some of [codesSeen, seen]) some.add(code);
  });
  const perCode = (): number => ring.partitionCount / codes.length;
  const codeIn = (partition: Partition): Code | undefined => codes[Math.floor(partition / perCode())];
  const spanIn = (partition: Partition): Span =>
    spanOf({ partitionCount: perCode(), splits: ring.splits }, partition % perCode());

  /** By fragment index. */
  const digestsIn = async (partition: Partition): Promise<Map<number, string>> => {
    const sums = await files.sums(spanIn(partition));
    if (sums.size === 0) return new Map();
    const code = codeIn(partition);
    const suffix = code ? suffixOf(code) : 'none';
    const own = [...sums].filter(([group]) => group.startsWith(suffix));
    return new Map(own.map(([group, sum]) => [Number.parseInt(group.slice(suffix.length), 16), toHex(sum)]));
  };
  /** Every layout version starts a walk, and a large cluster has tens of thousands of partitions. */
  const holdsAny = async (): Promise<boolean> => {
    for await (const _ of files.stripes(wholeRing)) return true;
    return false;
  };
  /** Undefined if they differ. */
  const common = (digests: Iterable<string>): string | undefined => {
    const [first = emptyDigest, ...others] = new Set(digests);
    return others.length === 0 ? first : undefined;
  };
  async function* listed(partition: Partition, which: 'all' | 'whole' | 'partial'): AsyncGenerator<ChunkId> {
    const due = ring.dueIn(partition, ring.self);
    for await (const { stripe, indexes } of stripesIn(partition)) {
      const isWhole = due.every((index) => indexes.has(index));
      if (which === 'all' || isWhole === (which === 'whole')) yield stripe;
    }
  }
  async function* stripesIn(partition: Partition): ReturnType<StripeFiles['stripes']> {
    for await (const found of files.stripes(spanIn(partition)))
      if (codeOf(found.stripe)?.code === codeIn(partition)) yield found;
  }
  const dueDigests = (partition: Partition, digests: ReadonlyMap<number, string>): string[] =>
    ring.dueIn(partition, ring.self).map((index) => digests.get(index) ?? emptyDigest);
  const digest = async (partition: Partition): Promise<string> =>
    common((await digestsIn(partition)).values()) ?? digestOfAll(listed(partition, 'all'));

  return {
    digest,
    async shareDigest(partition) {
      const digests = await digestsIn(partition);
      const due = digests.size === 0 ? [emptyDigest] : dueDigests(partition, digests);
      return due.length === 0 ? digest(partition) : (common(due) ?? digestOfAll(listed(partition, 'whole')));
    },
    page(partitions, after) {
      const wanted = new Set(partitions);
      return pageOf(files, partitions.map(spanIn), after, (id) => wanted.has(ring.partitionOf(id)));
    },
    async *gaps() {
      if (!(await holdsAny())) return;
      for (let partition = 0; partition < ring.partitionCount; partition++) {
        const digests = await digestsIn(partition);
        if (digests.size > 0 && !common([...digests.values(), ...dueDigests(partition, digests)]))
          yield* listed(partition, 'partial');
      }
    },
    async *surplus() {
      seen = new Set();
      const isEmpty = !(await holdsAny());
      for (let partition = 0; !isEmpty && partition < ring.partitionCount; partition++) {
        const [code, held] = [codeIn(partition), [...(await digestsIn(partition)).keys()]];
        if (!code || held.length === 0) continue;
        seen.add(code);
        const due = ring.dueIn(partition, ring.self);
        if (held.every((index) => due.includes(index))) continue;
        for await (const { stripe, indexes } of stripesIn(partition))
          for (const index of indexes) if (!due.includes(index)) yield { stripe, index };
      }
      codesSeen = seen;
    },
    codes: () => [...codesSeen],
  };
};
