/** Finds every partition key of some tables. Keys are hashed over the ring, so each host has to scan its own store. */
import { type Static, Type } from 'typebox';
import { ShoalError } from '../../../proto/error.ts';
import type { HostId } from '../../../proto/ids.ts';
import { mapLimit } from '../../base/map-limit.ts';
import type { Formats } from '../../membership/formats.ts';
import { checker } from '../../peer/check.ts';
import type { Rpc } from '../../peer/port.ts';
import { hasQuorum } from '../../register/quorum.ts';
import type { Log, Timers } from '../../runtime/ports.ts';
import type { KeyValueReader } from '../../store/key-value.ts';
import { groupsPrefix, justAfter } from '../storage/keys.ts';
import type { RowRing } from '../storage/row-ring.ts';
import { listGroups } from '../storage/row-store.ts';

const method = 'table.groups';
const hostsAtOnce = 8;

/** A key of the store in hex, without the prefix that all groups share. */
const Cursor = Type.String({ pattern: '^([0-9a-f]{2}){0,32}$' });
const Group = Type.Object({ table: Type.String(), partitionKey: Type.String() });
export type Group = Static<typeof Group>;
const Request = Type.Object({
  layout: Type.Integer({ minimum: 0 }),
  tables: Type.Array(Type.String(), { maxItems: 256 }),
  from: Cursor,
});
const Answer = Type.Object({ groups: Type.Array(Group), next: Type.Union([Cursor, Type.Null()]) });
const checkRequest = checker('group request', Request);
const checkAnswer = checker('group list', Answer);

export interface GroupListWorld {
  readonly rpc: Rpc;
  readonly ring: RowRing;
  readonly formats: Formats;
  readonly keyValue: KeyValueReader;
  readonly timers: Timers;
  readonly log: Log;
  /** False while this host recovers from a lost disk. */
  readonly isWhole: () => boolean;
  readonly stopping: AbortSignal;
}

/** Includes every group written before the call. Throws QUORUM_MISSED unless a quorum of each partition answers. */
export type ListGroups = (
  tables: string[],
  options?: { readonly withWide?: boolean },
) => Promise<readonly Group[]>;

export const openGroupList = (world: GroupListWorld): ListGroups => {
  const { rpc, ring, stopping } = world;

  const answer = (asker: HostId, { layout, tables, from }: Static<typeof Request>): Static<typeof Answer> => {
    world.formats.require('wideTables', 'list the records');
    ring.checkVersion(asker, layout);
    if (stopping.aborted || !world.isWhole())
      throw new ShoalError('BUSY', 'Cannot list the records: this host is recovering or stopping');
    const page = listGroups(world.keyValue, Buffer.concat([groupsPrefix, Buffer.from(from, 'hex')]));
    const last = page.at(-1);
    return {
      groups: page.flatMap(({ record: { table, partitionKey } }) =>
        tables.includes(table) ? { table, partitionKey } : [],
      ),
      next: last ? Buffer.from(justAfter(last.key)).toString('hex', groupsPrefix.length) : null,
    };
  };
  rpc.handle(method, (from, body) => answer(from, checkRequest(body)));

  const ask = async (host: HostId, request: Static<typeof Request>): Promise<Static<typeof Answer>> => {
    if (host !== rpc.self) return checkAnswer(await rpc.request(host, method, request, { signal: stopping }));
    // Lets requests run between the pages of a long scan.
    await world.timers.sleep(0, stopping);
    return answer(host, request);
  };

  return async (tables, { withWide = false } = {}) => {
    const layout = ring.newest;
    const sets = ring.partitions.flatMap((partition) =>
      ring.isWide(partition) && !withWide ? [] : ring.ownerSets(partition),
    );
    const groups = new Map<string, Group>();
    const answered = new Set<HostId>();
    const scan = async (host: HostId): Promise<void> => {
      for (let from: string | null = ''; from !== null;) {
        const page = await ask(host, { layout, tables, from });
        for (const group of page.groups) groups.set(`${group.table}\0${group.partitionKey}`, group);
        from = page.next;
      }
      answered.add(host);
    };
    await mapLimit([...new Set(sets.flatMap(({ owners }) => owners))], hostsAtOnce, (host) =>
      scan(host).catch((error: unknown) => world.log.debug('groups not listed', { host, error })),
    );
    if (hasQuorum(sets, answered)) return [...groups.values()];
    throw new ShoalError('QUORUM_MISSED', 'Cannot list the records: too few hosts answered');
  };
};
