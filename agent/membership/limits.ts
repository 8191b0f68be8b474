/** Bounds of the membership shell, each with its reason. Quantities end in their unit. */
import { dayMs, secondMs } from '../../proto/units.ts';

/** Load is news at most this often: placement that races is decided by the host that is asked anyway. */
export const vitalsPeriodMsMin = secondMs;
/** And told again this often, in case a notice was lost. */
export const vitalsPeriodMsMax = 30 * secondMs;
/** A repetition, or a report of the load average alone, also waits this long for each other host ... */
export const quietPeriodPerHostMs = 2 * secondMs;
/** ... up to the time that a round takes among 1,000 hosts. */
export const quietPeriodMsMax = 100 * secondMs;
/**
 * Each host tells every other directly, one after another at this pace: 10 notices of some 140 bytes are 1.4 kB/s,
 * whatever the size of the cluster. A round takes 0.2 s for three hosts, 10 s for a hundred, 100 s for a thousand.
 */
export const vitalsTellMs = 100;
/** A quantity that moved by less than a twentieth changes no placement. */
export const vitalsChangeMin = 0.05;
/** Load averages tremble: half a task is news. */
export const loadChangeMin = 0.5;

/**
 * Above this many hosts, accusations and refutations are not sent on gossipsub. There each costs every host a signature
 * check, and they are most frequent when hosts are overloaded: that made the overload last.
 */
export const accusationGossipHostsMax = 8;

/** A card usually comes by gossip within some 20 ms of its fact; only later it is asked for. */
export const cardWaitMs = 200;
/** Between requests for cards that nobody has (a host that died before we joined), at most. */
export const cardRetryMsMax = 30 * secondMs;
/** Cards in one answer: 64 of at most 6 KiB stay far below a frame's bound. */
export const cardsPerRequestMax = 64;

/** A host repeats its fitness this often, and in a large cluster so seldom that all together do it ten times a second. */
export const fitnessPeriodMs = 10 * secondMs;
export const fitnessPeriodPerHostMs = 100;
/** The others forget it after this many periods, so two repeats in a row may be lost. */
export const fitnessRepeats = 3.5;
/** A host that has passed a duty on returns to its own place in the line after this long. */
export const passedOnMs = dayMs;
/** A host passes a duty on after this many failed rounds in a row. One or two may be a restart of something else. */
export const dutyFailuresMax = 3;
/** Longer than any timeout of a request that a round of a duty makes. */
export const dutyStallMs = 300 * secondMs;

/** A leaving agent waits this long for its farewell to go out; its peers would notice its silence anyway. */
export const farewellMs = 100;

/** With fewer hosts, their reads cost less than the gossip. */
export const bulletinHostsMin = 9;
/** Together below the 5 s of the most frequent polls. A read that takes longer is reported separately. */
export const bulletinPeriodMs = 4 * secondMs;
export const bulletinReadMs = 900;

/** Half of a probe's timeout, and more than TCP needs to replace a lost packet. */
export const lateAckMs = 250;
/** An ack that is too late for its probe still shows how overloaded the hosts are. */
export const pingTimeoutMs = 15 * secondMs;

/** How often idle work may walk over all hosts. The period grows with the cluster, so the cost stays flat up to 200 hosts. */
export const walkPeriodMs = (hostCount: number): number => Math.min(25 * hostCount, 5 * secondMs);
