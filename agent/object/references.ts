/** What the rows of a bucket name outside themselves: segments, the targets of links, and the archive of old versions. */
import { hasCode } from '../../proto/error.ts';
import { manifestHeader } from './metadata.ts';
import { decodeManifest, encodeManifest, type Segment, segmentPath } from './multipart/manifest.ts';
import { encodePath, type ObjectPath, parseManifest } from './name.ts';
import type { ObjectFacts, ObjectRow } from './object-row.ts';
import type { ContainerRow } from './records.ts';
import type { BucketRow } from './saved-bucket.ts';

/** `object` is a prefix for `dynamic`, and empty for `archive`. */
export interface Reference extends ObjectPath {
  readonly kind: 'static' | 'dynamic' | 'link' | 'archive';
}

/** The bytes of the row itself. */
export type ReadObject = (row: ObjectRow) => AsyncIterable<Uint8Array>;

/** A dynamic large object that has lost segments would read short. Pointed here, it answers 404. */
export const lostContainer = 'lost-in-restore';

export const hasFacts = (table: string): boolean =>
  ['object', 'object/version', 'object-post'].includes(table);

const readSegments = async (bytes: AsyncIterable<Uint8Array>): Promise<readonly Segment[]> =>
  decodeManifest(Buffer.concat(await Array.fromAsync(bytes, (piece) => Buffer.from(piece))).toString());

/** Undefined unless it is a dynamic large object that can be read. */
export const dynamicSegments = ({ kept }: ObjectFacts): Omit<ObjectPath, 'project'> | undefined => {
  const header = kept[manifestHeader];
  if (header === undefined) return undefined;
  try {
    const { container, prefix } = parseManifest(header);
    return { container, object: prefix };
  } catch {
    return undefined;
  }
};

/** A manifest whose data is lost names nothing. Whoever copies it meets that loss too. */
export const referencesOf = async (
  project: string,
  { table, row }: Pick<BucketRow, 'table' | 'row'>,
  read: ReadObject,
): Promise<Reference[]> => {
  const archive = table === 'object-container' && (row as ContainerRow).archive;
  if (archive) return [{ kind: 'archive', project, container: archive.container, object: '' }];
  if (!hasFacts(table)) return [];
  const object = row as ObjectRow;
  if (object.link) return [{ ...object.link, kind: 'link' }];
  if (!object.large) {
    const path = dynamicSegments(object);
    return path ? [{ ...path, kind: 'dynamic', project }] : [];
  }
  const segments = await readSegments(read(object)).catch((thrown) =>
    hasCode(thrown, 'DAMAGED') ? [] : Promise.reject(thrown),
  );
  return segments.flatMap((each) =>
    'name' in each ? { ...segmentPath(each.name), kind: 'static', project } : [],
  );
};

export type RenameContainer = (name: string) => string;

export const renameDynamic = <Facts extends ObjectFacts>(facts: Facts, rename: RenameContainer): Facts => {
  const path = dynamicSegments(facts);
  if (!path || rename(path.container) === path.container) return facts;
  const header = encodePath({ ...path, container: rename(path.container) });
  return { ...facts, kept: { ...facts.kept, [manifestHeader]: header } };
};

export const renameStatic = async (
  manifest: AsyncIterable<Uint8Array>,
  rename: RenameContainer,
): Promise<Uint8Array> => {
  const segments = (await readSegments(manifest)).map((segment) => {
    if ('data' in segment) return segment;
    const { container, object } = segmentPath(segment.name);
    return { ...segment, name: `/${rename(container)}/${object}` };
  });
  return Buffer.from(encodeManifest(segments));
};
