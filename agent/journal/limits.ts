/** Bounds of the journal. */
import { KiB, MiB, minuteMs, secondMs } from '../../proto/units.ts';

/** Events that wait for the disk. At 80,000 appends a second in batches this is an eighth of a second. */
export const queueEventsMax = 10_000;
/**
 * Events wait this long for company: every append is signed, proven to each other host and written by it, some 3 ms of
 * CPU on three hosts together, whether it has one event or two hundred. An event is to be on disk within 200 ms, and the
 * rest of that is for the append and its sync. A host that is killed loses what waits.
 */
export const gatherMs = 150;
/** Blocks from other hosts within this time share one sync. Their authors have them on disk. */
export const copySyncMs = secondMs;
/** RocksDB's memtable. With its default of 64 MiB, an agent's memory grows for hours. */
export const writeBufferBytes = 8 * MiB;
/** Blocks of one append while a log is restored: at most 16 MiB. */
export const restoreBlocksMax = 64;
/** One append: hundreds share one fsync, more would only delay the first. */
export const batchEventsMax = 500;
/**
 * Events of one append that share a block, and its bytes. Other hosts fetch, prove and store each block by itself: with 64 events in
 * one that was 8 % of their CPU while small objects were uploaded elsewhere (V8's profile).
 */
export const blockEventsMax = 512;
export const blockBytesMax = 256 * KiB;
/** What an event has besides its target and its detail: names and ids. */
export const plainEventBytes = 256;
/** Packing a few events would cost more than it saves. */
export const packedBytesMin = 1 * KiB;
/** An event beyond this loses its detail: the journal tells what happened, not the data it happened to. */
export const eventBytesMax = 16 * KiB;
/** Of another host's block. Names are weighed by their letters, and one may take three bytes. */
export const unpackedBytesMax = 4 * (blockBytesMax + eventBytesMax);
/** One page of events. */
export const readEventsMax = 1_000;
/** The default of the setting `journalRetentionDays`. */
export const retentionDaysDefault = 90;
/** What a host's main log takes in a day, in bytes before compression. An event has about 400. See `budget.ts`. */
export const dailyBytes = {
  /** Of one user's one action, whatever else has happened. */
  assured: 8 * KiB,
  action: 256 * KiB,
  project: MiB,
  host: 4 * MiB,
} as const;
/** Pairs of user and action that are told apart in a day. Further callers share one budget for each action. */
export const budgetsMax = 2_048;
/** Until an action's first summary of the day. Each further one waits four times as long, so a day has at most seven. */
export const firstSummaryMs = minuteMs;
/** A host keeps this many overflow logs of each author, and closes its own at this size. */
export const overflowLogsMax = 4;
export const overflowLogBytesDefault = 16 * MiB;
/** A block's key and its two nodes of the Merkle tree. */
export const blockOverheadBytes = 128;
/** Freeing space rewrites all logs, so deleted overflow waits until it is this share of them. */
export const deadShareMax = 1 / 4;
/** Longer targets are cut, because readers refuse them. */
export const targetLengthMax = 4_096;
/** Positions that a cursor keeps for logs which are deleted or out of reach. */
export const absentLogsMax = 512;
/** Of one host: so many times it has lost its disk below a kept key. A host that makes logs up harms itself. */
export const logsPerHostMax = 16;
/** How often a neighbour is asked which logs there are. */
export const exchangeMs = 20 * secondMs;
/** What a connection brought before it was closed is written within this. */
export const connectionFarewellMs = 50;

/** Hosts that keep a log, its author included. */
export const holdersPerLog = 3;
/** Holders are sought among this many hosts. Otherwise the only host of a second zone would get every log. */
export const holderCandidatesMax = 16;
/** A holder that is unreachable for this long is replaced, as an owner of data is. */
export const holderLostMs = 10 * minuteMs;
/** Changes of membership within this time share one round of offers. */
export const offerDelayMs = 500;
export const offersAtOnceMax = 8;
/** A swarm connection is kept this long after the last offer that needed it: three of the longest rounds. */
export const partnerMs = 90 * secondMs;

/** A reader reuses the hosts' lists of logs for this long per host, so it sends at most 50 requests a second ... */
export const indexAgePerHostMs = 20;
/** ... up to 500 hosts. Beyond that it asks more often, so that events are not late by more than this. */
export const indexAgeMsMax = 10 * secondMs;
/** A host that hangs delays a read by this much. Its logs are read from the other holders. */
export const indexTimeoutMs = 2 * secondMs;
export const indexesAtOnceMax = 64;
/** Logs whose first record is fetched at the same time. */
export const headsAtOnceMax = 32;
/** An answer takes no further block beyond this size. The reader keeps one answer per log. */
export const fetchBytesMax = 64 * KiB;
