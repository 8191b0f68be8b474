/**
 * What users and groups have: roles on targets, and users their groups. Each is a row of its own, so two
 * callers who give different roles never meet.
 *
 *     held    (actor, target/role)      the truth: all that an actor has is one range, read with every token
 *             (user, member/group)
 *     on      (target, actor/role)      an index for "who has something here"
 *             (group, user)
 *
 * The index is written before the truth and removed after it, so kill -9 in between leaves at most an index row
 * without a grant, and those are checked against the truth when they are read.
 *
 * What a mapping gives at a login has an end. It means nothing after that, and the user's next login renews or deletes it.
 *
 * A grant to or of something that was deleted means nothing: ids are never used again.
 */
import { ShoalError } from '../../proto/error.ts';
import { mapLimit } from '../base/map-limit.ts';
import type { Clock } from '../runtime/ports.ts';
import type { Rows, Tables } from '../table/port.ts';
import { walkRows } from '../table/rows/walk-rows.ts';
import { holdingsMax, listRowsMax, pageRowsMax, readsMax, renewalSlackMs } from './limits.ts';

export type Target =
  { readonly kind: 'project' | 'domain'; readonly id: string } | { readonly kind: 'system' };

export interface Actor {
  readonly kind: 'user' | 'group';
  readonly id: string;
}

export interface Grant {
  readonly actor: Actor;
  readonly target: Target;
  readonly roleId: string;
  /** For all projects below the target instead of the target itself. */
  readonly inherited: boolean;
  /** When it ends, by the wall clock. Absent: never. */
  readonly untilMs?: number;
}

export interface Holdings {
  readonly grants: readonly Grant[];
  /** Empty for a group. */
  readonly groupIds: readonly string[];
}

export interface Grants {
  /** Throws FORBIDDEN when the actor has too many to read with each token. */
  give(grant: Grant): Promise<void>;
  take(grant: Grant): Promise<void>;
  has(grant: Grant): Promise<boolean>;
  join(userId: string, groupId: string): Promise<void>;
  leave(userId: string, groupId: string): Promise<void>;
  isMember(userId: string, groupId: string): Promise<boolean>;
  /** Undefined for a membership that does not end. */
  memberUntilMs(userId: string, groupId: string): Promise<number | undefined>;
  /** Makes these, and those that are also wanted, the user's only groups and roles that end. What the user has for good stays so. */
  renew(
    userId: string,
    holdings: Holdings,
    untilMs: number,
    isAlsoWanted: (present: Grant) => Promise<boolean>,
  ): Promise<void>;
  of(actor: Actor): Promise<Holdings>;
  /** What has expired since the user's last login. */
  ended(userId: string): Promise<Holdings>;
  ofTarget(target: Target): Promise<readonly Grant[]>;
  /** User ids. */
  members(groupId: string): Promise<readonly string[]>;
}

export const targetKey = (target: Target): string =>
  target.kind === 'system' ? 'system/all' : `${target.kind}/${target.id}`;
/** Users came first: theirs is the bare id. */
export const actorKey = ({ kind, id }: Actor): string => (kind === 'user' ? id : `group:${id}`);
export const parseActorKey = (key: string): Actor =>
  key.startsWith('group:') ? { kind: 'group', id: key.slice(6) } : { kind: 'user', id: key };
export const grantKey = (grant: Grant): string => `${actorKey(grant.actor)} ${heldKey(grant)}`;

const targetOf = (kind: string, id: string): Target =>
  kind === 'project' || kind === 'domain' ? { kind, id } : { kind: 'system' };

const inheritedMark = 'inherited';
const roleKey = ({ roleId, inherited }: Grant): string => (inherited ? `${roleId}/${inheritedMark}` : roleId);
const heldKey = (grant: Grant): string => `${targetKey(grant.target)}/${roleKey(grant)}`;
const onKey = (grant: Grant): string => `${actorKey(grant.actor)}/${roleKey(grant)}`;
const memberKey = (groupId: string): string => `member/${groupId}`;
const membersPartition = (groupId: string): string => `group/${groupId}`;

/** Undefined for the key of a membership. */
export const grantAt = (actor: Actor, key: string): Grant | undefined => {
  const [kind = '', id = '', roleId = '', how] = key.split('/');
  if (kind === 'member') return undefined;
  return { actor, target: targetOf(kind, id), roleId, inherited: how === inheritedMark };
};

interface Reference {
  readonly kind: 'user' | 'group' | 'project' | 'domain' | 'role';
  readonly id: string;
}

/** For a row of `identity.grant`: the key of its row in `identity.grant-on`, and the records that it names. */
export const indexOfHolding = (
  holder: string,
  key: string,
): { readonly index: readonly [string, string]; readonly refersTo: readonly Reference[] } => {
  const [kind = '', id = '', roleId = '', mark] = key.split('/');
  const actor = parseActorKey(holder);
  if (key === memberKey(id))
    return { index: [membersPartition(id), holder], refersTo: [actor, { kind: 'group', id }] };
  const target = targetOf(kind, id);
  return {
    index: [targetKey(target), onKey({ actor, target, roleId, inherited: mark === inheritedMark })],
    refersTo: [actor, { kind: 'role', id: roleId }, ...(target.kind === 'system' ? [] : [target])],
  };
};

type Mark = { readonly given: true; readonly untilMs?: number };
const mark: Mark = { given: true };
const ending = (untilMs: number | undefined): { readonly untilMs?: number } =>
  untilMs === undefined ? {} : { untilMs };

export const openGrants = ({ tables, clock }: { readonly tables: Tables; readonly clock: Clock }): Grants => {
  const held: Rows<Mark> = tables.rows({ name: 'identity.grant' });
  const on: Rows<Mark> = tables.rows({ name: 'identity.grant-on' });

  const marksOf = async (rows: Rows<Mark>, partition: string): Promise<ReadonlyMap<string, Mark>> => {
    const marks = new Map<string, Mark>();
    for await (const { sortKey, row } of walkRows(rows, partition, { limit: pageRowsMax })) {
      marks.set(sortKey, row);
      if (marks.size === listRowsMax) break;
    }
    return marks;
  };
  const keysOf = async (rows: Rows<Mark>, partition: string): Promise<readonly string[]> => [
    ...(await marksOf(rows, partition)).keys(),
  ];

  const stands = (row: Mark | undefined): row is Mark =>
    row !== undefined && (row.untilMs === undefined || clock.wallMs() < row.untilMs);

  const hold = async (
    actor: string,
    key: string,
    indexPartition: string,
    indexKey: string,
    untilMs?: number,
  ): Promise<void> => {
    const { rows } = await held.tally(actor);
    if (rows >= holdingsMax && (await held.get(actor, key)) === undefined)
      throw new ShoalError(
        'FORBIDDEN',
        `Cannot give "${actor}" more than ${holdingsMax} roles and groups: give roles to a group, or inherited ones`,
      );
    await on.put(indexPartition, indexKey, mark);
    await held.put(actor, key, { ...mark, ...ending(untilMs) });
  };

  const has = async (grant: Grant): Promise<boolean> =>
    stands(await held.get(actorKey(grant.actor), heldKey(grant)));
  const isMember = async (userId: string, groupId: string): Promise<boolean> =>
    stands(await held.get(userId, memberKey(groupId)));

  const holdingsOf = async (actor: Actor, counts: (row: Mark) => boolean): Promise<Holdings> => {
    const grants: Grant[] = [];
    const groupIds: string[] = [];
    for (const [key, row] of await marksOf(held, actorKey(actor))) {
      if (!counts(row)) continue;
      const grant = grantAt(actor, key);
      if (grant) grants.push({ ...grant, ...ending(row.untilMs) });
      else groupIds.push(key.slice(memberKey('').length));
    }
    return { grants, groupIds };
  };

  return {
    has,
    isMember,
    give: (grant) =>
      hold(actorKey(grant.actor), heldKey(grant), targetKey(grant.target), onKey(grant), grant.untilMs),
    async take(grant) {
      await held.delete(actorKey(grant.actor), heldKey(grant));
      await on.delete(targetKey(grant.target), onKey(grant));
    },
    join: (userId, groupId) => hold(userId, memberKey(groupId), membersPartition(groupId), userId),
    async leave(userId, groupId) {
      await held.delete(userId, memberKey(groupId));
      await on.delete(membersPartition(groupId), userId);
    },
    memberUntilMs: async (userId, groupId) => (await held.get(userId, memberKey(groupId)))?.untilMs,
    async renew(userId, { grants, groupIds }, untilMs, isAlsoWanted) {
      const present = await marksOf(held, userId);
      const wanted = new Set([...grants.map(heldKey), ...groupIds.map(memberKey)]);
      await mapLimit(present, readsMax, async ([key, row]) => {
        if (row.untilMs === undefined || wanted.has(key)) return;
        const grant = grantAt({ kind: 'user', id: userId }, key);
        if (grant && (await isAlsoWanted(grant))) return void wanted.add(key);
        await held.delete(userId, key);
        await on.delete(...indexOfHolding(userId, key).index);
      });
      await mapLimit(wanted, readsMax, async (key) => {
        const row = present.get(key);
        if (row && Math.abs((row.untilMs ?? untilMs) - untilMs) < renewalSlackMs) return;
        await hold(userId, key, ...indexOfHolding(userId, key).index, untilMs);
      });
    },
    of: (actor) => holdingsOf(actor, stands),
    ended: (id) => holdingsOf({ kind: 'user', id }, (row) => !stands(row)),
    async ofTarget(target) {
      const named = (await keysOf(on, targetKey(target))).map((key): Grant => {
        const [actor = '', roleId = '', how] = key.split('/');
        return { actor: parseActorKey(actor), target, roleId, inherited: how === inheritedMark };
      });
      const found = await mapLimit(named, readsMax, async (grant) => {
        const row = await held.get(actorKey(grant.actor), heldKey(grant));
        return stands(row) ? [{ ...grant, ...ending(row.untilMs) }] : [];
      });
      return found.flat();
    },
    async members(groupId) {
      const named = await keysOf(on, membersPartition(groupId));
      const standing = await mapLimit(named, readsMax, (userId) => isMember(userId, groupId));
      return named.filter((_, i) => standing[i]);
    },
  };
};
