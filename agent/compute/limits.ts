/** Compute's limits and timeouts. The drivers have their own. */
import { dayMs, GiB, hourMs, KiB, minuteMs, secondMs } from '../../proto/units.ts';

// --- machines ---
/** Time for a guest to stop when its user says stop or soft reboot: Nova's `shutdown_timeout`. */
export const shutdownGraceMs = minuteMs;
/** The most that an image can ask for instead. A host's drain waits this long for one guest. */
export const shutdownSecondsMax = 300;
/** A console answer: Nova's own bound. */
export const consoleAnswerBytesMax = 100 * KiB;

// --- image files ---
/** Image fetches at once on a host: each is as fast as its disk. */
export const imageFetchesMax = 2;
/** A base that no machine uses any more stays this long for the next one. */
export const imageIdleMs = 24 * hourMs;
/** Free space that fetching an image leaves on its disk, so that machines which run can go on writing. */
export const imageReserveBytes = GiB;

// --- keeper ---
/** Longest time between two looks at all machines of a host; pokes make it faster. */
export const keeperPeriodMs = 15 * secondMs;
/** A guest that has not unplugged a volume this long after a forced detach is restarted without it. */
export const forcedDetachGraceMs = 8 * secondMs;
/** The root disk of a flavor with disk 0 has its image's size, up to this. The usual Windows images need 40 to 60 GiB. */
export const unsizedRootGiBMax = 64;
/** Any server may have a rescue disk or a CD of this size, which holds the cloud image of every usual distribution. */
export const rescueGiBAllowed = 10;
/** Machines looked at or worked on at once: building one is mostly waiting for disk and network. */
export const keeperParallelMax = 8;
/** Steps for one machine in a row: a build takes three. One that never gets where it should waits for the next look. */
export const looksInARowMax = 10;
/** A claim whose server names no host yet is let go after this: longer than its saga waits between claim and record. */
export const claimGraceMs = 2 * minuteMs;
/** Tries to build a machine when the cause may pass (a quorum, a chunk's host): one a look, three minutes in all. */
export const buildAttemptsMax = 12;
/** Times that a machine whose process vanished is started again within `restartWindowMs`. */
export const restartsMax = 3;
export const restartWindowMs = 10 * minuteMs;
/** Hosts that try to start a server before the fault is taken for its own: Nova's `max_attempts`. */
export const startHostsMax = 3;
/** A start that takes longer makes its host try whether it can start any machine, and again at this period. */
export const [slowStartMs, slowStartPeriodMs] = [10 * secondMs, minuteMs];
/** Health names a server that is not in ERROR once it has failed to start for this long. */
export const downNamedMs = 20 * secondMs;

/** An attach or detach that is still failing after this is rolled back. The guest may have had to boot first. */
export const deviceGiveUpMs = 100 * secondMs;
/** A task whose steps keep failing for a cause that may pass fails after this. */
export const taskGiveUpMs = 10 * minuteMs;

// --- requests between hosts ---
/** The target decides from its own disk. It may be overloaded and still be the only host with room. */
export const claimTimeoutMs = 20 * secondMs;
/** A claim waits this long for a trial start, so that the refusal arrives in time. */
export const claimTrialMs = 15 * secondMs;
export const consoleTimeoutMs = 10 * secondMs;
/** Hosts asked for room, best first, before a server is told that there is none. */
export const candidatesMax = 32;
/** How long a new server that finds no host waits for live hosts to report their capacity, and how often it looks. */
export const vitalsWaitMs = 10 * secondMs;
export const vitalsPollMs = 200;

/** With fewer, the loss of a host leaves no quorum to fail over with. */
export const failoverHostsMin = 3;

// --- API ---
/** Servers of one POST: Nova's `max_count` quota is the project's; each is a saga of its own here. */
export const serversPerRequestMax = 50;
/** Servers of one project, whatever its quota: a listing reads them all, and one register counts them. */
export const serversPerProjectMax = 10_000;
/** Answer of a listing: Nova's `osapi_max_limit`. */
export const listingMax = 1000;
/** Rows read at once while walking a partition. */
export const walkPageRows = 500;
/** Reads of one request that are under way at once. */
export const readsParallelMax = 16;
/** These four hold whatever the quota is. */
export const metadataItemsMax = 1000;
export const keyPairsPerUserMax = 1000;
export const groupsPerProjectMax = 1000;
export const serversPerGroupMax = 1000;
export const tagsPerServerMax = 50;
export const extraSpecsMax = 128;
export const aggregatesMax = 1000;
/** vda to vdz. A machine's disk bridge has 31 slots, which leaves room for a config drive and a rescue. */
export const disksPerServerMax = 26;
/** Hosts before format level 5 have one PCI bus for disks and NICs. */
export const disksOnOldHostsMax = 12;
/** The image properties that a server keeps for its snapshots. Beyond this, long values are cut. */
export const imageFactsCharsMax = 64 * KiB;
/** A name filter is a pattern of at most so many characters; matching takes pattern times name steps. */
export const patternCharsMax = 255;
/** The same for the compiled pattern, in which `a{100}` is a hundred steps. */
export const patternStepsMax = 1000;
/** A create answers when the server's record stands; a client waits no longer than this for it. */
export const recordTimeoutMs = 20 * secondMs;

// --- networking ---
/** They share a PCI bus of 27 free slots with the boot disk. */
export const nicsPerServerMax = 16;
/** How long a request waits for the host to hot-plug a NIC. */
export const reconcileTimeoutMs = 30 * secondMs;
/** Metadata requests of one guest that may wait for their turn. */
export const metadataWaitersMax = 32;
/** Nova stores the password in four fields of 255 bytes. */
export const guestPasswordBytesMax = 1020;

// --- sweeper ---
export const sweepPeriodMs = 30 * secondMs;
/** Servers and ports that were found in order, and that one sweep reads again. Each is read at least every 5 minutes. */
export const sweepPace = { perPassMin: 64, passesMax: 10 };
/** A build without a live host fails after this: long enough for an agent to restart and resume it. */
export const abandonedAfterMs = 2 * minuteMs;
/** The same while a live agent creates the server's volumes, which may have to convert an image. */
export const volumesAbandonedAfterMs = hourMs;
/** A host begins a build within a second, or at its next look. */
export const unbegunBuildMs = 25 * secondMs;
/** A server group forgets a reserved host that its server never got: much longer than any placement takes. */
export const reservationGraceMs = 10 * minuteMs;

// --- history ---
/** How long a deleted server stays in usage reports, `changes-since` and instance actions. */
export const deletedKeptMs = 90 * dayMs;
/** Actions and ends of tasks. Older ones are dropped. */
export const eventsPerServerMax = 2000;
/** A server's record holds its latest failures until the history has them. A deletion can end that many at once. */
export const failuresKeptMax = 8;
export const failureCharsMax = 500;
