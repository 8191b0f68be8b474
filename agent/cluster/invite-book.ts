/**
 * The cluster's record of invites. Each invite is one register, so its uses are counted exactly whichever hosts are asked.
 * An index lists the ids. It is written first and cleared last, so a usable invite is always listed. Tokens are not stored.
 */

import { ShoalError } from '../../proto/error.ts';
import type { HostId } from '../../proto/ids.ts';
import type { Invite } from '../../proto/rest/cluster/invite.ts';
import { mapLimit } from '../base/map-limit.ts';
import type { IssuedInvite } from '../peer/join/invites.ts';
import type { JoinHooks } from '../peer/join/join-host.ts';
import { hasPassed, latestMs, noteDeleted } from '../runtime/deletion.ts';
import type { Clock, Runtime } from '../runtime/ports.ts';
import type { Entry, Tables } from '../table/port.ts';

interface InviteRow {
  readonly expiresAtMs: number;
  /** The first host that used it. Format 1 knows no others. */
  readonly usedBy: HostId | null;
  readonly alsoUsedBy?: readonly HostId[];
  /** Default 1. */
  readonly uses?: number;
  /** How long each host stays a member. Null or absent: until it is removed. */
  readonly hostLifeMs?: number | null;
}

export interface InviteBook {
  readonly consume: JoinHooks['consume'];
  /** Throws INVITE_REFUSED if it is revoked or unknown. */
  check(inviteId: string): Promise<void>;
  /** Call this before the token is handed out. */
  add(invite: IssuedInvite, terms?: Pick<InviteRow, 'uses' | 'hostLifeMs'>): Promise<Invite>;
  /** The invites that have not expired, the next to expire first. Deletes the expired ones. */
  list(): Promise<Invite[]>;
  /** Throws NOT_FOUND. */
  revoke(id: string): Promise<void>;
  revokeAll(): Promise<void>;
}

/** Partition key of the index. No invite id is this short. */
const indexKey = 'index';
const pageRows = 500;
const readsAtOnce = 8;

const usersOf = (row: InviteRow): HostId[] => (row.usedBy ? [row.usedBy, ...(row.alsoUsedBy ?? [])] : []);

/** Operators see ids in hex: base64url can start with a dash, which a command line takes for an option. */
const viewOf = (inviteId: string, row: InviteRow): Invite => ({
  id: Buffer.from(inviteId, 'base64url').toString('hex'),
  expiresAtMs: row.expiresAtMs,
  uses: row.uses ?? 1,
  usedBy: usersOf(row),
});

const revoked = (): ShoalError =>
  new ShoalError(
    'INVITE_REFUSED',
    'Cannot join with this invite: it is revoked or unknown. A key rotation revokes all invites. Create another with `shoal invite`.',
  );

const withUser = (row: InviteRow | undefined, hostId: HostId): InviteRow => {
  if (!row) throw revoked();
  const users = usersOf(row);
  if (users.includes(hostId)) return row;
  if (users.length >= (row.uses ?? 1))
    throw new ShoalError(
      'INVITE_REFUSED',
      'Cannot join with this invite: it is used up. Create another with `shoal invite`.',
    );
  return row.usedBy ? { ...row, alsoUsedBy: [...users.slice(1), hostId] } : { ...row, usedBy: hostId };
};

export const openInviteBook = (
  world: Pick<Runtime, 'onDeleted'> & {
    readonly tables: Pick<Tables, 'registers'>;
    readonly clock: Pick<Clock, 'wallMs'>;
  },
): InviteBook => {
  const { clock } = world;
  const invites = world.tables.registers<InviteRow>({ name: 'invite', wide: true });

  async function* readIndex(after?: string): AsyncGenerator<Entry<InviteRow>> {
    const { entries, more } = await invites.range(indexKey, { limit: pageRows, ...(after && { after }) });
    yield* entries;
    if (more) yield* readIndex(entries.at(-1)?.sortKey);
  }
  const remove = async (inviteId: string): Promise<void> => {
    await invites.change(inviteId, '', () => undefined);
    await invites.change(indexKey, inviteId, () => undefined);
  };

  return {
    async add({ inviteId, expiresAtMs }, terms) {
      const row = { expiresAtMs, usedBy: null, ...terms };
      await invites.change(indexKey, inviteId, (current) => current ?? row);
      await invites.change(inviteId, '', (current) => current ?? row);
      return viewOf(inviteId, row);
    },
    async consume(inviteId, hostId) {
      const row = await invites.change(inviteId, '', (current) => withUser(current, hostId));
      return { expiresAtMs: row?.hostLifeMs ? Math.floor(latestMs(clock) + row.hostLifeMs) : null };
    },
    async check(inviteId) {
      if (!(await invites.get(inviteId, ''))) throw revoked();
    },
    async revokeAll() {
      await mapLimit(readIndex(), readsAtOnce, ({ sortKey }) => remove(sortKey));
    },
    async list() {
      const found = await mapLimit(readIndex(), readsAtOnce, async ({ sortKey: inviteId, row }) => {
        if (hasPassed(clock, row.expiresAtMs)) {
          await remove(inviteId);
          noteDeleted(world, 'invite.expire', viewOf(inviteId, row).id);
        }
        const current = await invites.get(inviteId, '');
        return current ? [viewOf(inviteId, current)] : [];
      });
      return found.flat().sort((a, b) => a.expiresAtMs - b.expiresAtMs);
    },
    async revoke(id) {
      const inviteId = Buffer.from(id, 'hex').toString('base64url');
      if (!/^[0-9a-f]{24}$/.test(id) || !(await invites.get(inviteId, '')))
        throw new ShoalError(
          'NOT_FOUND',
          `Cannot find invite ${JSON.stringify(id.slice(0, 32))}: \`shoal invite list\` shows the ids`,
        );
      await remove(inviteId);
    },
  };
};
