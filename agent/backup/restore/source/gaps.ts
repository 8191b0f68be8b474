/** What a backup could not take. Its manifest has that only as sentences, which `run/commit-backup.ts` writes. */
import type { Manifest } from '../../archive/port.ts';
import { problemLengthMax } from '../../run/limits.ts';

export interface Gap {
  /** The sentence without its reason, which may name a host or a path. */
  readonly text: string;
  readonly kind: string;
  /** A bucket's is its name. */
  readonly id: string;
  readonly name: string;
  readonly projectId: string;
}

type Warned = Pick<Manifest, 'warnings'>;

// Names are quoted, so none can pass for another project's resource.
const quoted = String.raw`"(?:[^"\\\p{Cc}]|\\["\\bfnrt]|\\u[0-9a-f]{4}|[\x7f-\x9f])*"`;
const sentence = new RegExp(
  String.raw`^Cannot back up (?:object ${quoted} in )?(server|volume|snapshot|bucket) (?:(${quoted})(?: \((\S+)\))?|(\S+))` +
    String.raw` of project ([^\s:]+)(?: \(the backup has its copy from \S+\))?`,
  'u',
);

/** Undefined for one about the cloud's records, one that was cut short, and the count of those that are not listed. */
export const parseGap = (warning: string): Gap | undefined => {
  const [text, kind = '', label, id, bareId, projectId = ''] = sentence.exec(warning) ?? [];
  if (text === undefined || text.length >= 2 * problemLengthMax) return undefined;
  const name: string = label === undefined ? '' : JSON.parse(label);
  return { text, kind, id: id ?? bareId ?? name, name, projectId };
};

/** `wanted` is an id or a name. Without a project, it looks in all. */
export const findGap = (
  { warnings }: Warned,
  kind: string,
  wanted: string,
  projectId: string | undefined,
): Gap | undefined =>
  warnings
    .map(parseGap)
    .find(
      (gap) =>
        gap?.kind === kind &&
        [gap.id, gap.name].includes(wanted) &&
        gap.projectId === (projectId ?? gap.projectId),
    );

const unnamed = 'The backup lacks something else, which may belong to this project';

/** A sentence for each gap of the project, or of the whole cloud. Only admins get the reasons. */
export const gapTexts = ({ warnings }: Warned, projectId: string | undefined, isAdmin: boolean): string[] => [
  ...new Set(
    warnings.flatMap((warning) => {
      const gap = parseGap(warning);
      if (gap && gap.projectId !== (projectId ?? gap.projectId)) return [];
      return isAdmin ? warning : (gap?.text ?? unnamed);
    }),
  ),
];
