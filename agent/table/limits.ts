/** Bounds of the replicated rows. */
import { hourMs, KiB, MiB, minuteMs, secondMs } from '../../proto/units.ts';

/** The manifest of a 5 GiB object has 1,280 chunks of some 75 bytes: a tenth of this. */
export const rowBytesMax = MiB;

/** What acceptors and copies take: a register's value wraps its row in a few bytes. */
export const valueBytesMax = rowBytesMax + KiB;

/** Object names have 1,024 bytes. The store's keys have 1,978, of which up to 40 name the table and its partition. */
export const sortKeyBytesMax = 1_900;
/** Two names of 256 characters in four bytes each, and their ids. */
export const partitionKeyBytesMax = 3 * KiB;
export const tableNameCharsMax = 64;

/** A page of a range: Swift lists up to 10,000 names; one row more tells whether there are more. */
export const pageRowsMax = 10_001;
/** From here on a page is compared by the digest of all rows: two owners that differ in one of them make it a round trip longer. */
export const digestPageRowsMin = 64;
/** Of a cursor's pages. A row costs less than a round trip, and the longest holds S3's 1,000 names and the one behind them. */
export const cursorRowsMin = 24;
export const cursorRowsMax = 1_024;
/** Ends a page early; an eighth of a peer frame, because a batch may carry several. */
export const pageBytesMax = MiB;
/** Rows that one owner looks at for one page: a desert of tombstones must not hold its only thread. */
export const pageScanRowsMax = 20_000;
/** So many tombstones in a row are one entry of a page. If owners differ in such a run, it costs two more round trips. */
export const runRowsMin = 16;
/** Tombstones of a remembered span. A write among them has that many read again. */
export const spanRowsMax = 128;
/** Of all remembered spans: one to seven million tombstones. */
export const spansBytesMax = 16 * MiB;

/** Operations in one message: at 1 KB a row this is 256 KB, of which more would only wait for each other. */
export const batchOperationsMax = 256;
export const batchBytesMax = MiB;
/** Half of the frame that peers take: the rest is room for the last answer. */
export const answerBytesMax = 4 * MiB;
/** Messages under way to one host in one lane. What comes meanwhile forms the next, larger ones. */
export const batchesInFlightMax = 8;
/** After a message of reads has taken this long, its host gets one at a time, until it is quicker again. */
export const lateBatchMs = 500;
/** Some 3 s of work for an owner; whoever comes later hears BUSY. */
export const queuedOperationsMax = 20_000;

/** An owner answers in a few ms, after an fsync in some 10; within this time even a loaded disk has. */
export const attemptTimeoutMs = 3 * secondMs;
/** A timer that fires so much too late tells of a process that stood still; then the message is sent again, ... */
export const timeoutLateMs = 300;
/** ... so often in all. */
export const sendsMax = 3;
/** A change that is run by another host: its attempts and waits, see `register/limits.ts`. */
export const changeTimeoutMs = 10 * secondMs;
/**
 * With no answer from the host that runs a change for this long, and none to a plain read, another runs it as well. A
 * killed host refuses at once; this is for one that hangs. Too early, and two hosts outbid each other.
 */
export const takeoverMs = 1_500;
/** Where it does answer reads, it is loaded or many wait. Beyond this its disk may hang. */
export const takeoverMsMax = 4_500;
/** Others that are asked to run a change before this host runs it itself: then those who lost one runner meet at the next. */
export const runnersAskedMax = 2;
/** For so long after that the next owner runs the changes. By then membership has an opinion of its own. */
export const avoidMs = 5 * secondMs;
/** A read asks the other owners as well after this long: twice what an owner takes under load. */
export const hedgeMs = 30;
/** Where even the quickest owners are slow, more questions make them slower: it then waits this many times their usual time ... */
export const hedgeTimes = 3;
/** ... but leaves the others most of an attempt. */
export const hedgeMsMax = secondMs;
/** Reads stay with the owner that they asked last until it is so many times slower than another: less is chance. */
export const favouriteTimes = 3;
/** What a failure counts as among the times of a host's answers: slower than any that answers. */
export const failedMs = 1_000;

/** How far a stamp may lie ahead of an owner's clock. NTP keeps hosts within a second; an hour is a broken clock. */
export const stampAheadMsMax = hourMs;
/** Operators hear of refused stamps for so long after the last one. */
export const stampReportMs = 10 * 60 * secondMs;
/** A clock that is set back by more was wrong. Less is a time server at work, which stamps pass over. */
export const clockSetBackMsMin = minuteMs;
/**
 * And the stamp of a copy, which says what an owner holds. However wrong a clock was, a copy must heal; but there must
 * be room above it, or one lie could never be written over. The bound moves with time, so there is.
 */
export const copyAheadMsMax = 1_000 * 365 * 24 * hourMs;
/** After STALE_LAYOUT: how long to wait for the newer layout, and how often to start again with it. */
export const layoutWaitMs = 2 * secondMs;
export const layoutRetriesMax = 3;

/**
 * Rounds of a change between this host and the one that runs it. The first may be lost to others and the second as well;
 * from the third on the turn is kept for this host, so more are lost only where it came back late or the runner changed.
 */
export const changeRoundsMax = 64;
/** Callers of one host that wait for the same register. */
export const rowWaitersMax = 2_000;
/** Callers that are served by one round: their changes are made one after the other on the event loop ... */
export const combinedChangesMax = 64;
/** ... each with the row decoded and encoded, of which so many bytes take some 10 ms. */
export const combinedBytesMax = MiB;
/** Rounds that wait on the host that runs them: one from each other host, or two where runners changed. */
export const turnWaitersMax = 2_000;
/** A turn is kept for this many times the longest that the host took to come back of late, ... */
export const turnHeldTimes = 3;
/** ... within these bounds: a first guess, and what a host that never comes may cost the others. */
export const turnHeldMsMin = 30;
export const turnHeldMsMax = secondMs;
/** Registers whose last change by this host is remembered, so that the next one takes its place in the lineage. */
export const ownChangesKeptMax = 10_000;
/** Promises remembered for the next change of a register, one round trip each; 300 bytes apiece. */
export const promisesKeptMax = 10_000;

/** How long a read of a register waits for the owners to agree by themselves: the last copy of a change is that late. */
export const splitPatienceMs = 15;

/** After one owner refused a ballot: how long the attempt waits for the others. A usual answer takes a tenth. */
export const refusedPatienceMs = 50;

/** Rows of a range on which owners disagree are settled this many at a time. */
export const settlesInFlightMax = 64;

/** How long a tally waits for owners that differ to become the same; after a long absence healing takes longer. */
export const tallyPatienceMs = 2 * secondMs;

/** A tally asks this often whether the owners have split its partition. */
export const splitPollMs = 50;
/** Rows that move to the index of a new partition in one transaction: about 10 ms of the main thread. */
export const reindexRowsMax = 250;

/** Names whose place in the ring is remembered: two hashes spared. */
export const placesKeptMax = 20_000;
/** Of them with one partition key, which are looked through one by one: more than a project has tables. */
export const placesOfKeyMax = 32;

/** The pause between comparisons with one owner after the other. 4,096 roots are 64 KiB: below 1 % of a link. */
export const compareEveryMs = 2 * secondMs;
/** And with one that held the same, while nothing is written here: for what goes wrong without a write. */
export const compareQuietMs = 30 * secondMs;
/** With more other owners than this that pause grows, so that an idle host's cost does not. */
export const compareQuietHostsMax = 8;
/** Roots in one message. */
export const rootsMax = 4_096;
/** Rows that heal in one message and transaction. */
export const healRowsMax = 256;
/** ... and the bytes that end it early: 32 MiB for all leaves that heal at once. */
export const healBytesMax = 256 * KiB;
/** Partitions that heal at the same time with one owner. */
export const healPartitionsInFlightMax = 4;
/** Leaves of a partition that heal at the same time: their messages travel together. */
export const healLeavesInFlightMax = 32;
/** Digests of one leaf in one message, 32 bytes each. */
export const leafRowsMax = 4_096;
/** Who waits to adopt a partition: a comparison with each other owner, and those that callers wait for. */
export const adoptionsWaitingMax = 32;
/** Passes over a partition in which a register refuses a copy; each ends with a full round of that register. */
export const healPassesMax = 4;
/** Rows that are looked at in one transaction when a reborn owner takes registers under its own ballot. */
export const restampRowsMax = 1_000;
/** Rows whose checksums are looked at in one turn of the event loop: some ms. */
export const scrubPageRows = 1_000;
export const scrubPageBytes = 4 * MiB;
/** Between looks at two partitions of a host that has some 200: each row once in two days. */
export const scrubRowsEveryMs = 15 * minuteMs;
/** Damaged rows of a partition that one line of the log names. */
export const damagedNamedMax = 100;
/** Who is about to be left alone with damaged rows asks the others so often, some minutes in all. */
export const mendTriesMax = 6;
/** How often rows of one disk may be damaged before it is to be replaced. Each time takes a life of its owner (`life-notes.ts`). */
export const repairsPerDisk = 1_024;
/** How far a floor leads the highest ballot that was heard of: more than a host issues between two attempts. */
export const floorLeadRounds = 1_000_000;
/** Between attempts of a sync that could not reach a quorum. */
export const syncBackoffBaseMs = 200;
export const syncBackoffCapMs = 5 * secondMs;

/**
 * How old a deletion is before its tombstone goes. A write whose stamp is older than that when it comes may be refused; uploads of
 * hours take theirs at the end. It is thrift, not safety: no clock decides what comes back.
 */
export const collectAgeMs = hourMs;
/** What who keeps a stamp for a `putAt` may count on: half of that, by clocks that differ by less than the other half. */
export const stampLastsMs = collectAgeMs / 2;
/** Between two looks for old tombstones: one read of an index for each partition. */
export const collectEveryMs = 10 * minuteMs;
/** Between two looks at the partitions that have missed one. Their rows keep health yellow, so they must not wait a whole period. */
export const collectLateMs = minuteMs;
/** How old may be what operators are told of deleted rows that are not collected. */
export const overdueLookMs = 10 * secondMs;
/** After an owner could not learn what became of a round. */
export const doubtRetryMs = secondMs;
/** Tombstones that are dropped in one transaction: some 10 ms of the only thread. */
export const droppedRowsMax = 500;

/** How many rows are here is told to operators alone, so ... */
export const censusAgeMs = 10 * secondMs;
/** ... it is taken from a sample, at most 32,000 keys: some 30 ms. */
export const censusPartitionsMax = 16;
export const censusRowsMax = 2_000;

/** A range with more rows is split: 120 MB of objects, copied in some ten minutes beside other work (docs/design/range-splits.md). */
export const rangeRowsMax = 200_000;
/** It is also split when its bodies exceed this for each row that it may have: 1.6 GB. */
export const rangeBodyBytesPerRow = 8 * KiB;
/** How full the first child is made, if a range of large rows grows at its end. The rest is room for late names. */
export const appendedShare = 7 / 8;
/** A range grows at its end if so many last rows are all newer than as many before its split point. By chance: once in 13,000. */
export const appendedSampleRows = 8;
/** Copying this much of a body takes about as long as one more row. */
export const copyBodyBytesPerRow = 32 * KiB;
/** A map is one row; one as long as this has some 10,000 ranges, and none of them splits any more. */
export const mapBytesMax = 512 * KiB;
/** Maps that a host remembers, some 30 KB each where ten million rows are; a look-up for each that it forgot. */
export const mapsKeptMax = 1_000;
/** Groups that a host remembers to be watched, some 100 bytes each; a refused put for each that it forgot, ... */
export const watchedKeptMax = 10_000;
/** ... and for how long: nobody tells it when they are not any more. */
export const watchedKeptMs = hourMs;
/** Group records that are read in one turn of the event loop: some 5 ms. */
export const groupsLookedMax = 2_000;
/** Between two looks at the index of large and fenced groups. */
export const splitLookMs = 2 * secondMs;
/** Between two pages of the scan that fills that index after an upgrade: it takes a fifth of the main thread. */
export const rangeFillPauseMs = 20;
/** After that scan failed, and while it waits for the format level at which it is recorded as done. */
export const rangeFillRetryMs = 30 * secondMs;

/** Partition keys of one table that are kept in memory for sweepers: about 1 MB. They are hosts or projects. */
export const indexedKeysMax = 10_000;
/** The keys are then scanned for again, which drops those that have no rows any more. */
export const keyIndexAgeMsMax = 6 * hourMs;
/** Groups in one page of the scan for keys. Each page blocks the main thread, and a full host's scan lasts minutes. */
export const keyScanGroupsMax = 200;
/** By then the writes that were under way at the first scan have ended. */
export const keyIndexRescanMs = minuteMs;
/** A store with fewer groups is scanned for each list of keys. */
export const unindexedGroupsMax = 200;
/** Looks that are left out while nothing is written and nothing was to be done. */
export const splitLooksSpared = 15;
/** A copying pass that found fewer new rows than this is followed by the fence; ... */
export const copyRowsFew = 200;
/** ... and so is this pass, ... */
export const copyPassesMax = 3;
/** ... unless it found more than this, some 2 s of copying while callers wait. Then a range is written faster than it is copied: the next look goes on. */
export const copyRowsClosedMax = 2_000;
/** Rows that are compared in one message: some 5 ms of an owner. */
export const copyPageRows = 1_000;
/** Rows that are copied at the same time: they travel together, and some 10 ms of an owner's only thread. */
export const copiesInFlightMax = 64;
/** A caller that meets a fence looks for the new map so often, ... */
export const movedPollMs = 20;
export const movedPollMsMax = 200;
/** ... carries on with the split itself after this long: three times what the one who splits needs, ... */
export const movedHelpMs = secondMs;
/** ... and gives up after this long. */
export const movedPatienceMs = 10 * secondMs;
/** Fences met by one call: each takes a split that ended while it was on its way. */
export const movesMax = 16;
/** Ranges that are counted at the same time: one message to each owner carries as many. */
export const rangesCountedMax = 64;
/** Ranges for which one digest is made of theirs; of more there is none. */
export const rangesDigestedMax = 4;
/** Ranges of one partition that may be on their way to heirs: one for each host that splits. More are split later. */
export const holdsMax = 64;
/** Rows that an owner drops in one transaction, some 10 ms. */
export const dropRowsMax = 500;
/** ... and the bytes of their bodies, which the store reads from the disk while all writes wait. */
export const dropBytesMax = MiB;

/** How long a layout is settled before stray rows are dropped. By then all hosts know it, and reads by older versions have ended. */
export const strayDelayMs = minuteMs;
/** Stray rows that an owner lacked, or that came late, are looked at again after so many of these delays. */
export const strayLookDelays = 10;
/** Stray rows in one transaction, some 5 ms. With two fence rows for each, they fit into one `fetch`. */
export const strayRowsMax = 256;
/** Between two such transactions, so that requests keep most of the main thread. */
export const strayPauseMs = 10;
