/** A backup at a target, as a source. */
import { ShoalError } from '../../../../proto/error.ts';
import { boundedMap } from '../../../base/bounded-map.ts';
import { gate } from '../../../chunk/pacing/gate.ts';
import type { ReadSavedChunk } from '../../../flow/restoring.ts';
import { type ObjectFilter, objectFilter } from '../../archive/object-filter.ts';
import type { Archive, Manifest, OnDamage, PartRef, Place, StoredChunk } from '../../archive/port.ts';
import { placesKeptMax } from './limits.ts';
import { type Entry, type Source, skipDamage } from './source.ts';
import { type AtTarget, TargetError } from './target-error.ts';

export const openSource = (
  archive: Archive,
  manifest: Manifest,
  at: AtTarget,
  signal?: AbortSignal,
): Source => {
  const { clusterId } = manifest;

  /** After a failure it opens the stream again, and skips what it has given. */
  async function* resumed<Item>(open: () => AsyncIterable<Item>): AsyncGenerator<Item, void> {
    let stream: AsyncIterator<Item> | undefined;
    let given = 0;
    const next = async (): Promise<IteratorResult<Item>> => {
      const current = stream ?? open()[Symbol.asyncIterator]();
      const skipped = stream ? 0 : given;
      stream = undefined;
      for (let count = 0; count < skipped; count++) await current.next();
      const result = await current.next();
      stream = current;
      return result;
    };
    for (let result = await at(next); !result.done; result = await at(next)) {
      given++;
      yield result.value;
    }
  }
  async function* read<Item>(part: PartRef | undefined, onDamage?: OnDamage): AsyncGenerator<Item, void> {
    if (part) yield* resumed(() => archive.readPart<Item>(clusterId, part, signal, onDamage));
  }
  const fetch: Source['fetch'] = (chunk) => at(() => archive.getChunk(clusterId, chunk, signal));
  const damaged = (what: string): TargetError =>
    new TargetError(new ShoalError('DAMAGED', `Backup ${manifest.id} lacks ${what}`));

  const chunkReader = (list: PartRef | undefined): ReadSavedChunk => {
    const places = boundedMap<string, Place>(placesKeptMax);
    const turn = gate(1);
    const readList = (): AsyncGenerator<StoredChunk, void> => read(list, skipDamage);
    let listed = readList();
    /** What is left of a damaged list, so that it is not searched again for each chunk that it has lost. */
    let left: ObjectFilter | undefined;
    const find = async (id: string): Promise<Place> => {
      for (let ends = 0; ends < 2 && (left?.has(id) ?? true);) {
        const place = places.get(id);
        if (place) return place;
        const { value } = await listed.next();
        if (value) places.set(value.id, value.place);
        else [listed, ends] = [readList(), ends + 1];
      }
      if (!left) {
        const ids = objectFilter();
        for await (const chunk of readList()) ids.add(chunk.id);
        left = ids;
      }
      throw damaged(`chunk ${id}`);
    };
    return async (piece) =>
      fetch({ ...piece, place: places.get(piece.id) ?? (await turn.run(() => find(piece.id), signal)) });
  };

  /** `parts` have the same label. */
  const entryOf = (parts: readonly PartRef[]): Entry => {
    const {
      projectId = '',
      resourceId: id = '',
      about: { type = 'records', name = id } = {},
    } = parts[0] ?? {};
    const items = parts.findLast(({ kind }) => kind !== 'chunks');
    const list = parts.findLast(({ kind }) => kind === 'chunks');
    return {
      kind: type as Entry['kind'],
      id,
      name: String(name),
      projectId,
      lacks: !items ? 'items' : !list ? 'chunks' : null,
      read: (onDamage) => read(items, onDamage),
      chunks: (onDamage) => read(list, onDamage),
      chunkReader: () => chunkReader(list),
    };
  };

  return {
    manifest,
    ...(archive.hasChunks && { hasChunks: true }),
    fetch,
    inventory: () => at(() => archive.inventory(clusterId, signal)),
    async entries(projectId, onDamage) {
      const parts: PartRef[] = [];
      for await (const part of resumed(() => archive.parts(manifest, signal, onDamage)))
        if (projectId === undefined || (part.projectId ?? projectId) === projectId) parts.push(part);
      const labelled = Map.groupBy(
        parts,
        (part) => `${part.projectId}/${part.about?.type}/${part.resourceId}`,
      );
      return [...labelled].flatMap(([label, own]) => {
        const entry = entryOf(own);
        if (onDamage || !entry.lacks) return entry;
        if (entry.lacks === 'chunks') throw damaged(`the list of chunks of ${label}`);
        return [];
      });
    },
  };
};
