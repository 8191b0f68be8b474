/**
 * The one register that makes a cluster a standby (docs/design/backup-restores.md#standby).
 *
 *   following --promote--> clearing --> importing --> promoted
 *
 * One host at a time does the work. Its claim is the epoch, which each new worker and each new phase raises.
 */
import type { CopyResult } from '../../../proto/copy-result.ts';
import { ShoalError } from '../../../proto/error.ts';
import type { HostId } from '../../../proto/ids.ts';
import type { RestoreNote } from '../../../proto/restore.ts';
import { openLease } from '../../flow/lease.ts';
import type { Duty } from '../../membership/duty.ts';
import type { Formats } from '../../membership/formats.ts';
import { featureRegisters } from '../../table/feature-registers.ts';
import type { Tables } from '../../table/port.ts';
import type { Manifest, TargetAccess } from '../archive/port.ts';
import type { SavedRow } from '../records/port.ts';
import type { StandbyPhase } from '../site/state-table.ts';

/** The cluster has taken over its keys, which no row may hold. */
export type KeptBackup = Omit<Manifest, 'keys'>;

export interface Followed {
  /** Holds secrets. */
  readonly access: TargetAccess;
  readonly clusterId: string;
  /** This cluster has run the cloud before, so a promotion may delete its servers and volumes. */
  readonly isFormerSite?: boolean;
}

/** The cloud has left the line of backups that a standby has. */
export interface DeadEnd {
  readonly text: string;
  readonly atMs: number;
  /** It went on with a restore, and not with a promotion. */
  readonly isRestore?: true;
}

/** Of the cloud in a backup. */
export interface Size {
  readonly resources: number;
  /** Servers and volumes. */
  readonly diskOwners: number;
  /** Of disks, images and the buckets that the target names. */
  readonly chunks: number;
  /** In the buckets that the target names. */
  readonly bucketRows: number;
}

export interface StandbyState extends Followed {
  readonly phase: StandbyPhase;
  readonly worker: HostId | null;
  readonly epoch: number;
  /** Those of which all has arrived, newest first. */
  readonly backups: readonly KeptBackup[];
  /** How often the first site backs up, by its newest backup. Null: on request. */
  readonly everyMs: number | null;
  /** Of the backup that is arriving. */
  readonly fetchedBytes: number;
  /** Why the last attempt at the work failed. */
  readonly problem: string | null;
  /** As of the last look at the target. */
  readonly deadEnd?: DeadEnd | undefined;
  /** It fetches nothing, and drops no backup. */
  readonly isPaused?: boolean;
  /** The largest that the cloud has been since `atMs`. */
  readonly peak?: (Size & { readonly atMs: number }) | undefined;
  /** A backup has lost much of the cloud. These earlier ones stay until the operator resumes. */
  readonly held?: { readonly text: string; readonly backupIds: readonly string[] } | undefined;
  /** The keys of the backups, if this site has rotated its own apart from them. See `foreign-keys.ts`. */
  readonly foreignKeys?: Uint8Array | undefined;
  /** During a promotion from an older backup, which is then the first of `backups`. */
  readonly newestId?: string | undefined;
  /** The promotion has passed over newer backups, or may have. It then has users whom those no longer have. */
  readonly hasStaleUsers?: boolean;
  /** From the promotion's plan, for its report. */
  readonly forecast?: readonly RestoreNote[];
  /** Some chunks may belong to no kept backup. */
  readonly isSweepDue: boolean;
  /** This site's own records that a promotion needs after it has emptied the tables. */
  readonly siteRows: readonly SavedRow[];
  /** Counts those that have ended. */
  readonly promotions: number;
  readonly promoted: {
    readonly atMs: number;
    readonly report: string;
    readonly isDamaged: boolean;
    readonly result?: CopyResult;
  } | null;
  /** What `promoted` was when the site began to follow again. */
  readonly promotedBefore?: StandbyState['promoted'];
}

export interface Claim {
  /** As it was when the claim was taken or last confirmed. */
  readonly state: StandbyState;
  /** Both throw CONTENDED if another worker or phase has followed. */
  confirm(): Promise<StandbyState>;
  change(changes: Partial<StandbyState>): Promise<StandbyState>;
}

export interface StandbyRecords {
  /** Undefined in a cluster that has never been a standby. */
  get(): Promise<StandbyState | undefined>;
  /** Makes this cluster a standby. One that follows already only gets the new way to the target. */
  follow(followed: Followed): Promise<void>;
  /** Resuming also lets the held backups go. Changes nothing unless the cluster is following. */
  setPaused(isPaused: boolean): Promise<void>;
  /** Undoes that for a former site. Throws CONFLICT once a backup has arrived. */
  stopFollowing(): Promise<void>;
  /** `decide` is pure, and throws to refuse. Changes nothing unless the cluster is following. */
  beginPromotion(decide: (state: StandbyState) => Partial<StandbyState> | undefined): Promise<void>;
  /** Undefined while the work is another host's. */
  claim(seen: StandbyState, self: HostId, duty: Pick<Duty, 'mayClaim'>): Promise<Claim | undefined>;
}

export const nextPhase = ({ epoch }: StandbyState, phase: StandbyState['phase']): Partial<StandbyState> => ({
  phase,
  worker: null,
  epoch: epoch + 1,
  problem: null,
  fetchedBytes: 0,
});

const holderOf = (state: Partial<StandbyState> | undefined): string => `${state?.epoch} ${state?.worker}`;
const lost = (): never => {
  throw new ShoalError('CONTENDED', 'Another host has taken over the work of the standby');
};

export const openStandbyRecords = (
  tables: Pick<Tables, 'registers'>,
  formats: Pick<Formats, 'has' | 'require'>,
): StandbyRecords => {
  const table = featureRegisters(
    tables.registers<StandbyState>({ name: 'standby', wide: 6 }),
    formats,
    'standby',
    'follow another site',
  );
  const get: StandbyRecords['get'] = () => table.get('standby', '');
  const change = (next: (state: StandbyState | undefined) => StandbyState | undefined) =>
    table.change('standby', '', next);
  /** Of this agent's claim. An earlier agent of this host may still have had writes under way. */
  let ownEpoch: number | undefined;

  return {
    get,
    async follow(followed) {
      await change((state) =>
        state && state.phase !== 'promoted'
          ? { ...state, access: followed.access }
          : {
              ...followed,
              phase: 'following',
              worker: null,
              epoch: (state?.epoch ?? 0) + 1,
              backups: [],
              everyMs: null,
              fetchedBytes: 0,
              problem: null,
              isSweepDue: state !== undefined,
              siteRows: [],
              promotions: state?.promotions ?? 0,
              promoted: null,
              promotedBefore: state?.promoted ?? null,
            },
      );
    },
    async setPaused(isPaused) {
      // The new epoch ends a fetch that is under way.
      await change((state) =>
        state?.phase === 'following'
          ? {
              ...state,
              ...nextPhase(state, 'following'),
              isPaused,
              isSweepDue: true,
              ...(!isPaused && { held: undefined }),
            }
          : state,
      );
    },
    async stopFollowing() {
      await change((state) => {
        if (state?.phase === 'following' && state.backups.length === 0)
          return {
            ...state,
            ...nextPhase(state, 'promoted'),
            promoted: state.promotedBefore ?? null,
            isSweepDue: true,
          };
        throw new ShoalError(
          'CONFLICT',
          'Cannot cancel the hand-over: this site has a backup of its successor. Use "shoal standby promote"',
        );
      });
    },
    async beginPromotion(decide) {
      await change((state) => {
        if (state?.phase !== 'following') return state;
        return { ...state, ...decide(state), ...nextPhase(state, 'clearing') };
      });
    },
    async claim(seen, self, duty) {
      const isOwn = seen.epoch === ownEpoch;
      if (!isOwn && !duty.mayClaim(seen.worker)) return undefined;
      const own = { worker: self, epoch: isOwn ? seen.epoch : seen.epoch + 1 };
      const lease = openLease<StandbyState>(change, holderOf, holderOf(own));
      const state = isOwn ? seen : await lease.take(seen, (now) => now && { ...now, ...own });
      if (!lease.holds(state)) return undefined;
      ownEpoch = own.epoch;
      return {
        state,
        confirm: () => get().then((now) => (lease.holds(now) ? now : lost())),
        change: async (changes) => (await lease.change((now) => ({ ...now, ...changes }), lost)) ?? lost(),
      };
    },
  };
};
