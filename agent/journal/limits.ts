/** Bounds of the journal. */
import { KiB, secondMs } from '../../proto/units.ts';

/** Events that wait for the disk. At 80,000 appends a second in batches this is an eighth of a second. */
export const queueEventsMax = 10_000;
/**
 * Events wait this long for company: every append is signed, proven to each other host and written by it, some 3 ms of
 * CPU on three hosts together, whether it has one event or two hundred. Nobody sees a fifth of a second in a log; a host
 * that is killed loses what waits.
 */
export const gatherMs = 200;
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
/** Logs held here: up to four for each of 512 hosts (see retention.ts). Beyond it no new ones are fetched. */
export const logsMax = 2_048;
/** The default of the setting `journalRetentionDays`. */
export const retentionDaysDefault = 90;
/** Of one host: so many times it has lost its disk below a kept key. A host that makes logs up harms itself. */
export const logsPerHostMax = 16;
/** How often a neighbour is asked which logs there are. */
export const exchangeMs = 20 * secondMs;
/** What a connection brought before it was closed is written within this. */
export const connectionFarewellMs = 50;
