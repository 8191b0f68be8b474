/** Image records: creation, look-up, change and deletion. Every decision is a compare-and-set of one register. */
import { ShoalError } from '../../proto/error.ts';
import { newUuid, type Uuid } from '../../proto/ids.ts';
import type { Principal } from '../http/port.ts';
import type { Clock } from '../runtime/ports.ts';
import { type Caller, checkMayChange, checkMaySay, maySee, noImage, projectIdOf, system } from './access.ts';
import type { Garbage } from './garbage.ts';
import { tagsMax } from './limits.ts';
import { checkTag, parseNewImage } from './properties.ts';
import { type ImageRow, imagePartition, type Records, statusOf, type UpdateRow } from './records.ts';
import { idTaken } from './used-ids.ts';

const idPattern = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i;

export const openImageRows = ({
  clock,
  records: { images, usedIds },
  update,
  garbage,
}: {
  readonly clock: Clock;
  readonly records: Records;
  readonly update: UpdateRow;
  readonly garbage: Garbage;
}) => {
  /** Hidden ones included. Throws NOT_FOUND. */
  const get = async (id: string): Promise<ImageRow> => {
    const row = idPattern.test(id) ? await images.get(imagePartition, id.toLowerCase()) : undefined;
    if (!row || row.status === 'deleted') throw noImage(id);
    return row;
  };

  /** Throws NOT_FOUND. */
  const show = async (principal: Caller, id: string): Promise<ImageRow> => {
    const row = await get(id);
    if (!maySee(principal, row)) throw noImage(id);
    return row;
  };

  /** Applies a pure change to a row that the caller may change. Throws NOT_FOUND, FORBIDDEN and what `next` throws. */
  const change = async (
    principal: Caller,
    id: string,
    next: (row: ImageRow) => ImageRow,
  ): Promise<ImageRow> => {
    const { id: key } = await show(principal, id);
    const atMs = clock.wallMs();
    const row = await update(key, (old) => {
      if (old.status === 'deleted') throw noImage(id);
      checkMayChange(principal, old);
      const changed = next(old);
      return changed === old ? old : { ...changed, updatedAtMs: atMs };
    });
    if (!row) throw noImage(id);
    return row;
  };

  return {
    get,
    show,
    change,

    /** Throws BAD_REQUEST, FORBIDDEN, CONFLICT (an image has or had the id), TOO_LARGE. */
    async create(principal: Principal, body: Readonly<Record<string, unknown>>): Promise<ImageRow> {
      const { wishes, properties, id: wanted } = parseNewImage(body);
      if (wanted !== undefined && (typeof wanted !== 'string' || !idPattern.test(wanted)))
        throw new ShoalError(
          'BAD_REQUEST',
          `Cannot use ${JSON.stringify(wanted)} as an image id: it must be a UUID`,
        );
      const id = (wanted === undefined ? newUuid() : wanted.toLowerCase()) as Uuid;
      const atMs = clock.wallMs();
      const row: ImageRow = {
        id,
        birth: newUuid(),
        name: null,
        owner: projectIdOf(principal) ?? '',
        visibility: 'shared',
        protected: false,
        hidden: false,
        containerFormat: null,
        diskFormat: null,
        minDiskGiB: 0,
        minRamMiB: 0,
        tags: [],
        ...wishes,
        status: 'queued',
        upload: null,
        data: null,
        properties,
        createdAtMs: atMs,
        updatedAtMs: atMs,
      };
      checkMaySay(principal, row, undefined);
      if (wanted !== undefined) {
        if (await images.get(imagePartition, id)) throw idTaken(id);
        await usedIds.reserve(id, row.owner);
      }
      const stored = await images.change(imagePartition, id, (old) => {
        // A change whose answer was lost runs again: its own row is not a namesake.
        if (old && old.birth !== row.birth) throw idTaken(id);
        return row;
      });
      return stored ?? row;
    },

    /** Throws NOT_FOUND, FORBIDDEN (protected). An upload that is under way finds out by itself. */
    async delete(principal: Caller, id: string): Promise<ImageRow> {
      const row = await change(principal, id, (old) => {
        if (old.protected && principal !== system)
          throw new ShoalError('FORBIDDEN', `Image ${old.id} is protected and cannot be deleted.`);
        return { ...old, status: 'deleted', upload: null, importing: null, preparing: null };
      });
      await garbage.collect(row);
      return row;
    },

    /** Throws FORBIDDEN (Glance: only an active image can be deactivated, and the other way round). */
    setActive: (principal: Principal, id: string, active: boolean) =>
      change(principal, id, (old) => {
        const wanted = active ? 'active' : 'deactivated';
        if (old.status === wanted) return old;
        if (old.status !== (active ? 'deactivated' : 'active'))
          throw new ShoalError(
            'FORBIDDEN',
            `Not allowed to ${active ? 'reactivate' : 'deactivate'} image in status '${statusOf(old, clock.wallMs())}'`,
          );
        return { ...old, status: wanted };
      }),

    addTag: (principal: Principal, id: string, tag: string) =>
      change(principal, id, (old) => {
        checkTag(tag);
        if (old.tags.includes(tag)) return old;
        if (old.tags.length >= tagsMax)
          throw new ShoalError(
            'TOO_LARGE',
            `The limit has been exceeded on the number of allowed image tags: ${tagsMax}`,
          );
        return { ...old, tags: [...old.tags, tag] };
      }),

    /** Throws NOT_FOUND when the image has no such tag. */
    removeTag: (principal: Principal, id: string, tag: string) =>
      change(principal, id, (old) => {
        if (!old.tags.includes(tag))
          throw new ShoalError('NOT_FOUND', `Image ${old.id} has no tag ${JSON.stringify(tag)}`);
        return { ...old, tags: old.tags.filter((known) => known !== tag) };
      }),
  };
};

export type ImageRows = ReturnType<typeof openImageRows>;
