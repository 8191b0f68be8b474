/**
 * A format level names one generation of stored records and messages. An agent reads every level up to its newest.
 * docs/reference/format-levels.md lists what each level changed.
 */

/** The level of data and agents that do not state one. */
export const firstFormat = 1;
export const newestFormat = 12;

export interface HostVersion {
  /** The version in package.json. */
  readonly release: string;
  /** The newest format level that the host reads. */
  readonly reads: number;
  /** The format level that it writes now. */
  readonly writes: number;
}

/**
 * The `version` of a member card, such as `0.2.0+reads.2.writes.1`. The levels travel as build metadata because agents
 * of format 1 verify the signature over a fixed list of fields.
 */
export const formatHostVersion = ({ release, reads, writes }: HostVersion): string =>
  `${release}+reads.${reads}.writes.${writes}`;

export const parseHostVersion = (text: string): HostVersion => {
  const [, release = text, reads = firstFormat, writes = firstFormat] =
    /^(.*)\+reads\.([1-9]\d{0,3})\.writes\.([1-9]\d{0,3})$/.exec(text) ?? [];
  return { release, reads: Number(reads), writes: Number(writes) };
};
