/** A project's quotas on images. As in Glance they are Keystone's limits, and there are none until an admin registers them. */
import { ShoalError } from '../../proto/error.ts';
import { mebibytesText } from '../../proto/size-text.ts';
import { MiB } from '../../proto/units.ts';
import { type Amounts, openReservations } from '../flow/reservations.ts';
import type { Runtime } from '../runtime/ports.ts';
import type { Tables } from '../table/port.ts';
import { bytesOf } from './index/entries.ts';
import type { ImageIndex } from './index/image-index.ts';
import type { ImageRow } from './records.ts';

/** By Glance's names. -1 or no entry is unlimited. */
export type ImageLimits = Readonly<Partial<Record<'image_count_total' | 'image_size_total', number>>>;

export interface Growth extends Amounts {
  readonly project: string;
}

/** What a change of a row adds to its owner's usage, if anything. */
export const growthOf = (old: ImageRow | undefined, next: ImageRow | undefined): Growth | undefined => {
  if (!next || next.status === 'deleted') return undefined;
  const had = old?.owner === next.owner ? old : undefined;
  const bytes = Math.max(0, bytesOf(next) - (had ? bytesOf(had) : 0));
  return had && bytes === 0 ? undefined : { project: next.owner, count: had ? 0 : 1, bytes };
};

/** The bytes that an image may still get. */
export interface Allowance {
  /** Throws TOO_LARGE. */
  check(bytes: number): void;
  /** Fails with TOO_LARGE as soon as the source has given too much. `before` bytes count too. */
  bound(source: AsyncIterable<Uint8Array>, before?: number): AsyncIterable<Uint8Array>;
}

const refusalOf = (limits: ImageLimits, used: Amounts, added: Amounts): ShoalError | undefined => {
  const { image_count_total: count = -1, image_size_total: sizeMiB = -1 } = limits;
  const exceeded = (text: string): ShoalError => new ShoalError('TOO_LARGE', `Quota exceeded for ${text}`);
  if (count >= 0 && added.count > 0 && used.count + added.count > count)
    return exceeded(`image_count_total: the project may have ${count} images and has ${used.count}`);
  if (sizeMiB >= 0 && added.bytes > 0 && used.bytes + added.bytes > sizeMiB * MiB)
    return exceeded(
      `image_size_total: the project's images may take ${mebibytesText(sizeMiB)}, and take ${Math.ceil(used.bytes / MiB)} MiB without this one`,
    );
  return undefined;
};

const isLimited = (limit: number | undefined): boolean => limit !== undefined && limit >= 0;

export const openImageQuotas = (parts: {
  readonly runtime: Runtime;
  readonly tables: Tables;
  readonly index: ImageIndex;
  limitsOf(project: string): Promise<ImageLimits>;
}) => {
  const { index, limitsOf } = parts;
  const reserve = openReservations(parts, { name: 'image-reservation', wide: 6 });

  return {
    /** Runs the change that makes a project's images grow. Racing changes cannot exceed a quota. Throws TOO_LARGE. */
    async admit<Result>({ project, ...wanted }: Growth, change: () => Promise<Result>): Promise<Result> {
      const limits = await limitsOf(project);
      if (!Object.values(limits).some(isLimited)) return change();
      const readQuota = async () => {
        const used = await index.usage(project);
        return (added: Amounts) =>
          refusalOf(limits, used, { count: wanted.count && added.count, bytes: wanted.bytes && added.bytes });
      };
      const end = await reserve(project, wanted, readQuota);
      const result = await change().catch(async (thrown: unknown) => {
        await end(thrown);
        throw thrown;
      });
      await end();
      return result;
    },

    /** For refusing bytes before they are stored. They take the place of the `replaced` bytes. `admit` has the last word. */
    async allowance(project: string, replaced = 0): Promise<Allowance> {
      const limits = await limitsOf(project);
      if (!isLimited(limits.image_size_total)) return { check() {}, bound: (source) => source };
      const usage = await index.usage(project);
      const used = { ...usage, bytes: usage.bytes - replaced };
      const check = (bytes: number): void => {
        const refusal = refusalOf(limits, used, { count: 0, bytes });
        if (refusal) throw refusal;
      };
      return {
        check,
        async *bound(source, before = 0) {
          let bytes = before;
          for await (const piece of source) {
            bytes += piece.length;
            check(bytes);
            yield piece;
          }
        },
      };
    },

    /** The body of `GET /v2/info/usage`. Sizes are in MiB. */
    async usage(project: string) {
      const [limits, { count, bytes }] = await Promise.all([limitsOf(project), index.usage(project)]);
      return {
        image_count_total: { limit: limits.image_count_total ?? -1, usage: count },
        image_size_total: { limit: limits.image_size_total ?? -1, usage: Math.ceil(bytes / MiB) },
      };
    },
  };
};

export type ImageQuotas = ReturnType<typeof openImageQuotas>;
