/** The chunks of one directory in the order in which they lie on its disk, for scrub. */
import { hasCode } from '../../../proto/error.ts';
import type { ChunkId } from '../../../proto/ids.ts';
import { chunkBytesMax } from '../limits.ts';
import { isAligned } from './batch.ts';
import { type Home, isSingle } from './copies.ts';
import { indexedIn, type LiveRecord, type SurveyParts, surveyContainer } from './survey.ts';

export interface Inspected {
  readonly id: ChunkId;
  readonly length: number;
  /** It is short, and lies close to its neighbours in a container. */
  readonly isPacked?: boolean;
  /** Ascending. A later walk can start after it. */
  readonly cursor: string;
}

/** A container that cannot be opened must hide neither its own chunks, whose reads then find the damage, nor those after it. */
const recordsIn = async (
  parts: SurveyParts,
  home: Home,
  container: string,
): Promise<readonly LiveRecord[]> => {
  try {
    return (await surveyContainer(parts, home, container)).live;
  } catch (thrown) {
    if (hasCode(thrown, 'BUSY')) throw thrown;
    parts.log.warn('cannot check a container', { directory: home.directory.path, container, thrown });
    return indexedIn(parts, container);
  }
};

/** Single files come first, so that one which moves during a walk has been seen or may still be. */
export async function* inspectHome(parts: SurveyParts, home: Home, after = ''): AsyncGenerator<Inspected> {
  const { index, copies } = parts;
  const { singles } = home.directory;
  for (const folder of singles.folders) {
    if (`a/${folder}g` < after) continue;
    for (const id of (await singles.list(folder)) as ChunkId[])
      if (`a/${id}` > after) yield { id, length: index.get(id)?.length ?? 0, cursor: `a/${id}` };
  }
  const own = [...index.usages.keys()].filter(
    (name) => name !== home.singles && copies.homeOf.get(name) === home,
  );
  for (const container of own.sort()) {
    if (`c/${container}g` < after) continue;
    for (const { name, at, length } of await recordsIn(parts, home, container)) {
      const cursor = `c/${container}/${at.toString(16).padStart(8, '0')}`;
      if (cursor > after) yield { id: name, length, cursor, isPacked: !isAligned(length) };
    }
  }
}

/** Verifies neighbours with one read for each container. Gives the good ones; `read` must judge the others. */
export const verifyPacked = async (
  { copies, shelf }: SurveyParts,
  ids: readonly ChunkId[],
): Promise<Set<ChunkId>> => {
  const good = new Set<ChunkId>();
  const found = ids.flatMap((id) => {
    const copy = copies.find(id);
    return copy && !isSingle(copy) ? { id, ...copy } : [];
  });
  for (const [container, records] of Map.groupBy(found, (copy) => copy.container)) {
    const start = Math.min(...records.map(({ at }) => at));
    const near = records.filter(({ at, length }) => at + length <= start + chunkBytesMax);
    const end = Math.max(start, ...near.map(({ at, length }) => at + length));
    const bytes = await near[0]?.home.directory.containers
      .read(container, start, end - start)
      .catch(() => undefined);
    for (const { id, at, length } of near)
      if (bytes && (await shelf.isWhole(id, bytes.subarray(at - start, at - start + length)))) good.add(id);
  }
  return good;
};
