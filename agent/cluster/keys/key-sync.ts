/**
 * Keeps this host's keys in line with the rotation record. The secrets come from another host, over the encrypted
 * rpc, and count only if the record names them.
 */

import { asShoalError, ShoalError } from '../../../proto/error.ts';
import type { FindingReason } from '../../../proto/finding/reasons.ts';
import { type CheckResult, hostFinding } from '../../../proto/finding.ts';
import type { HostId } from '../../../proto/ids.ts';
import { HeldKeys, KeysReport } from '../../../proto/message/keys.ts';
import { RosterPosition } from '../../../proto/message/roster.ts';
import { secondMs } from '../../../proto/units.ts';
import { mapLimit } from '../../base/map-limit.ts';
import { serial } from '../../base/serial.ts';
import { watchRecord } from '../../membership/bulletin.ts';
import type { Formats } from '../../membership/formats.ts';
import type { Members } from '../../membership/port.ts';
import { checker } from '../../peer/check.ts';
import type { Keyring } from '../../peer/keys/keyring.ts';
import type { Rpc } from '../../peer/port.ts';
import type { Roster } from '../../peer/roster/roster.ts';
import { earliestMs, noteDeleted } from '../../runtime/deletion.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { reportUnexpected } from '../../runtime/unexpected.ts';
import { within } from '../../runtime/within.ts';
import type { Tables } from '../../table/port.ts';
import { holdsAbandoned, keysFor, orOwn, type Rotation } from './rotation.ts';

/** Hosts are told of each step. They also check the record this often, in case they were cut off. */
export const periodMs = 5 * secondMs;
/** A majority has the keys, so a few hosts are enough. The next round asks others. */
const sourcesMax = 5;
/** A host reads the record, fetches the keys, writes a file and issues a certificate. */
const syncTimeoutMs = 20 * secondMs;
/** Below `syncTimeoutMs`, so that a host whose disk hangs still answers. */
const writeTimeoutMs = 15 * secondMs;
const hostsAtOnce = 32;
const syncsWaitingMax = 64;

export interface KeySyncParts {
  readonly runtime: Runtime;
  readonly rpc: Rpc;
  readonly roster: Pick<Roster, 'list' | 'position'>;
  readonly members: Pick<Members, 'isReachable' | 'watchRecord'>;
  readonly formats: Formats;
  readonly tables: Pick<Tables, 'registers'>;
  readonly keyring: Keyring;
}

export interface KeySync {
  /** Reads the record and follows it. Throws QUORUM_MISSED, UNREACHABLE without the current keys, DISK_FULL and TIMEOUT. */
  sync(): Promise<Rotation>;
  /** The same without the read, if the bulletin confirms the last one. `restMs` is how long that lasts, or 0. */
  poll(): Promise<{ readonly rotation: Rotation; readonly restMs: number }>;
  /** Changes the record and follows it. `drawn` has the keys of a proposal that `step` makes. */
  change(step: (rotation: Rotation) => Rotation, drawn?: HeldKeys): Promise<Rotation>;
  /** Has every host on the roster sync, this one too. Undefined for those that do not answer. */
  syncAll(): Promise<ReadonlyMap<HostId, KeysReport | undefined>>;
  /** `listener` runs after each change of the keys, and again until it has succeeded. */
  follow(listener: () => Promise<void>): void;
  /** Has this host compared its keys with the record since it started? */
  isChecked(): boolean;
  problems(): CheckResult[];
}

const checkKeys = checker('keys', HeldKeys);
const checkReport = checker('report on keys', KeysReport);
const checkPosition = checker('roster position', RosterPosition);

export const openKeySync = (parts: KeySyncParts): KeySync => {
  const { runtime, rpc, roster, members, formats, keyring } = parts;
  const records = parts.tables.registers<Rotation>({ name: 'key-rotation', wide: 6 });
  const turns = serial('the keys', syncsWaitingMax);
  const listeners: (() => Promise<void>)[] = [];
  const hosts = (): HostId[] => roster.list().map(({ hostId }) => hostId);
  let told = keyring.held();
  let isChecked = false;
  let followed: Rotation | undefined;
  let writing: Promise<void> | undefined;
  let problem: CheckResult | undefined;

  // A host that has missed a removal would hand the keys on to the removed host.
  rpc.handle('keys.fetch', (_from, body) => {
    const [theirs, own] = [checkPosition(body), roster.position()];
    if (theirs.version > own.version || theirs.digest === own.digest) return keyring.held();
    throw new ShoalError('BUSY', 'Cannot hand out the keys to a host whose roster is out of date');
  });

  const sourcesOf = ({ next }: Rotation): HostId[] => {
    const others = hosts().filter((host) => host !== rpc.self && members.isReachable(host));
    const start = Math.floor(runtime.chance.random() * others.length);
    const proposer = others.filter((host) => host === next?.by);
    return [...new Set([...proposer, ...others.slice(start), ...others.slice(0, start)])].slice(
      0,
      sourcesMax,
    );
  };

  const gather = async (rotation: Rotation, known: HeldKeys[]): Promise<HeldKeys> => {
    const found = (): ReturnType<typeof keysFor> => keysFor(rotation, known, earliestMs(runtime.clock));
    for (const host of sourcesOf(rotation)) {
      if (found()?.isComplete) break;
      try {
        known.push(checkKeys(await rpc.request(host, 'keys.fetch', roster.position())));
      } catch (error) {
        runtime.log.debug('keys not fetched', { host, error });
      }
    }
    const keys = found()?.keys;
    if (keys) return keys;
    throw new ShoalError('UNREACHABLE', 'Cannot get the rotated keys: no host that has them answers');
  };

  const tell = async (): Promise<void> => {
    const held = keyring.held();
    if (held === told) return;
    for (const listener of listeners) await listener();
    for (const { generation } of told.former)
      if (!held.former.some((kept) => kept.generation === generation))
        noteDeleted(runtime, 'keys.expire', `generation ${generation}`);
    told = held;
    const [generation, next] = [held.current.generation, held.next?.generation];
    runtime.log.info('keys changed', { generation, next, overlaps: held.former.length });
  };

  /** Keeps a hung disk from blocking `turns`. After a timeout, calls fail at once and start no work until the hung write ends. */
  const write = (work: () => Promise<void>): Promise<void> => {
    const end = (): void => {
      writing = undefined;
    };
    writing ??= within(runtime, writeTimeoutMs, work().finally(end), () => {
      throw new ShoalError('TIMEOUT', 'Cannot store the keys: the disk does not answer');
    });
    return writing;
  };

  const follow = async (stored: Rotation | undefined, drawn?: HeldKeys): Promise<Rotation> => {
    followed = stored;
    const rotation = orOwn(stored, keyring.held());
    let reason: FindingReason = 'KEYS_NOT_FETCHED';
    try {
      const keys = await gather(rotation, [keyring.held(), ...(drawn ? [drawn] : [])]);
      keyring.hold(keys, holdsAbandoned(rotation, keyring.held()));
      isChecked = true;
      reason = 'KEYS_NOT_STORED';
      // Even on a full disk the old secret must stop counting.
      await write(() =>
        keyring.store().finally(async () => {
          reason = 'KEYS_NOT_APPLIED';
          await tell();
          reason = 'KEYS_NOT_STORED';
        }),
      );
      problem = undefined;
      return rotation;
    } catch (error) {
      problem = hostFinding(reason, asShoalError(error).message);
      throw error;
    }
  };

  const read = async (): Promise<Rotation | undefined> =>
    formats.has('keyRotation') ? records.get('keys', '') : undefined;
  const watch = watchRecord(members, { name: 'keys', periodMs, read });
  const sync = (): Promise<Rotation> => turns.run(async () => follow(await read()));

  rpc.handle('keys.sync', async (): Promise<KeysReport> => {
    const isCurrent = await sync().then(
      ({ next }) => next?.generation === keyring.held().next?.generation,
      () => false,
    );
    return { isCurrent, stored: keyring.stored(), rosterVersion: roster.position().version };
  });
  const reportOf = async (host: HostId): Promise<KeysReport | undefined> => {
    if (host !== rpc.self && !members.isReachable(host)) return undefined;
    const asked = rpc.request(host, 'keys.sync', null, { timeoutMs: syncTimeoutMs });
    return asked
      .then(checkReport)
      .catch(reportUnexpected(runtime, 'ask a host for its keys', 'NOT_IMPLEMENTED'));
  };

  return {
    sync,
    poll: () =>
      turns.run(async () => {
        const restMs = isChecked ? watch.restMs(followed) : 0;
        return { rotation: await follow(restMs > 0 ? followed : await read()), restMs };
      }),
    change: (step, drawn) =>
      turns.run(async () => {
        const next = (stored: Rotation | undefined): Rotation => step(orOwn(stored, keyring.held()));
        return follow(await records.change('keys', '', next), drawn);
      }),
    syncAll: async () =>
      new Map(await mapLimit(hosts(), hostsAtOnce, async (host) => [host, await reportOf(host)] as const)),
    follow: (listener) => void listeners.push(listener),
    isChecked: () => isChecked,
    problems: () => (problem === undefined ? [] : [problem]),
  };
};
