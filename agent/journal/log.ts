/**
 * One host's log as held here: a hypercore. Its key is computed from the host's own key, the cluster and the
 * epoch, so a log cannot be passed off as another host's, and every block is covered by a signature of that host.
 */
import { createHash } from 'node:crypto';
import type { Duplex } from 'node:stream';
import Hypercore, { type CoreStorage, type Manifest } from 'hypercore';
import type { ClusterId, HostId } from '../../proto/ids.ts';
import { type LogName, StoredEvent } from '../../proto/message/journal.ts';
import { toBase64Url } from '../base/bytes.ts';
import { checker } from '../peer/check.ts';
import { type HostKey, publicKeyOf, verifySignature } from '../peer/host-key.ts';
import type { Log } from '../runtime/ports.ts';
import { decodeBlock } from './block.ts';
import { blockEventsMax, blockOverheadBytes } from './limits.ts';
import type { JournalRecord } from './port.ts';

export interface HostLog {
  readonly name: LogName;
  /** In cursors. */
  readonly id: string;
  readonly discoveryKey: string;
  readonly core: Hypercore;
  /** Exchange it with the host at the other end. A log with two versions is read but no longer exchanged. */
  replicate(connection: Duplex): void;
  readonly isContradicted: boolean;
  /** Blocks that are here, from the first on and without a gap. */
  readonly blocks: () => number;
  /** About what it takes on disk. */
  readonly bytes: () => number;
  /** Sequences that can be read here: 0 up to this, excluded. Not every one has a record. */
  readonly length: () => number;
  /**
   * A sequence is the number of a block and a place in it: block x `blockEventsMax` + place. Undefined for a place
   * that was left free and for what is no event: nobody's event is lost with it, it never was one.
   */
  record(sequence: number): Promise<JournalRecord | undefined>;
}

export const logId = ({ host, epoch }: Pick<LogName, 'host' | 'epoch'>): string => `${host}.${epoch}`;

const nameBytes = (
  clusterId: ClusterId,
  { host, epoch, isOverflow }: Omit<LogName, 'signature'>,
): Uint8Array =>
  Buffer.from(
    `shoal journal ${isOverflow ? 'overflow' : 'log'}\n${JSON.stringify([clusterId, host, epoch])}`,
  );
export const signLogName = (
  key: HostKey,
  clusterId: ClusterId,
  epoch: number,
  isOverflow = false,
): LogName => {
  const name = { host: key.hostId, epoch, ...(isOverflow && { isOverflow }) };
  return { ...name, signature: toBase64Url(key.sign(nameBytes(clusterId, name))) };
};
/** Did its host begin it? */
export const isLogName = (clusterId: ClusterId, name: LogName): boolean =>
  verifySignature(name.host as HostId, nameBytes(clusterId, name), Buffer.from(name.signature, 'base64url'));

const checkEvent = checker('journal event', StoredEvent);

export const manifestOf = (clusterId: ClusterId, { host, epoch }: LogName): Manifest => {
  const namespace = createHash('sha256').update(`shoal journal\n${clusterId}\n${epoch}`).digest();
  return { version: 1, signers: [{ publicKey: Buffer.from(publicKeyOf(host as HostId)), namespace }] };
};

/** Reads records by sequence from a log's blocks. It keeps the last block decoded, because readers walk in order. */
export const recordReader = (
  log: Log,
  { host }: LogName,
  readBlock: (number: number) => Promise<Uint8Array | null | undefined>,
): HostLog['record'] => {
  let newest: { readonly number: number; readonly events: Promise<readonly unknown[]> } | undefined;

  const readEvents = async (number: number): Promise<readonly unknown[]> => {
    const block = await readBlock(number);
    if (!block) {
      // It may come yet.
      newest = undefined;
      return [];
    }
    try {
      return decodeBlock(block);
    } catch (thrown) {
      log.warn('journal block holds no events', { host, block: number, error: thrown });
      return [];
    }
  };

  return async (sequence) => {
    const number = Math.floor(sequence / blockEventsMax);
    if (newest?.number !== number) newest = { number, events: readEvents(number) };
    const event = (await newest.events)[sequence % blockEventsMax];
    if (event === undefined) return undefined;
    try {
      return { ...checkEvent(event), host, sequence } as JournalRecord;
    } catch (thrown) {
      log.warn('ignoring a malformed journal record', { host, sequence, error: thrown });
      return undefined;
    }
  };
};

export const openLog = async (
  world: {
    readonly log: Log;
    readonly storage: CoreStorage;
    /** Two versions of one position are signed: only the owner's key can have done that. */
    readonly conflict: () => void;
  },
  settings: {
    readonly clusterId: ClusterId;
    readonly name: LogName;
    /** Present for this host's own log. */
    readonly key?: HostKey;
    readonly contradicted?: boolean;
  },
): Promise<HostLog> => {
  const { name } = settings;
  const { host } = name;
  const manifest = manifestOf(settings.clusterId, name);
  const key = Hypercore.key(manifest);
  const own = settings.key && {
    publicKey: Buffer.from(settings.key.keyPair.publicKey),
    secretKey: Buffer.from(settings.key.keyPair.secretKey),
  };
  const core = new Hypercore({
    core: Hypercore.createCore(world.storage, {
      key,
      manifest,
      allowFork: false,
      ...(own ? { keyPair: own } : {}),
    }),
    writable: own !== undefined,
  });
  await core.ready();
  core.on('conflict', (length: number) => {
    world.log.error('journal history was rewritten', { host, epoch: name.epoch, length });
    world.conflict();
  });
  // Its own host, too, may lack blocks: after its disk forgot some, others' copies give them back.
  core.download({ start: 0, end: -1 });

  return {
    name,
    id: logId(name),
    discoveryKey: Buffer.from(Hypercore.discoveryKey(key)).toString('hex'),
    core,
    replicate(connection) {
      if (!settings.contradicted) core.replicate(connection);
    },
    isContradicted: settings.contradicted ?? false,
    blocks: () => core.contiguousLength,
    bytes: () => core.byteLength + core.length * blockOverheadBytes,
    length: () => (own ? core.length : core.contiguousLength) * blockEventsMax,
    record: recordReader(world.log, name, (number) => core.get(number, { wait: false })),
  };
};
