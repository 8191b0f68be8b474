import { KiB, minuteMs, secondMs } from '../../../proto/units.ts';

/** Nova's `[consoleauth] token_ttl`. */
export const tokenLifetimeMs = 10 * minuteMs;
/** A further token replaces the server's oldest, so one tenant cannot use up the host's memory. */
export const tokensPerServerMax = 64;
/** Each open session keeps one request between two hosts in flight. */
export const sessionsPerServerMax = 8;
/** On one host's servers. Each costs a poll between two hosts and a check of access every few seconds. */
export const sessionsPerProjectMax = 64;
/** A read returns empty after this long without output, which also shows that both hosts are alive. */
export const pollMs = 10 * secondMs;
export const callTimeoutMs = 2 * pollMs;
/** A session that nobody reads is closed: the client has stalled, or the host that it connected to has died. */
export const sessionIdleMs = minuteMs;
/** An open session ends within this time after its requester has lost access. */
export const accessCheckPeriodMs = 5 * secondMs;
/** Input is keystrokes and pasted text. */
export const messageBytesMax = 128 * KiB;
/** Keeps proxies from closing a quiet WebSocket (nginx does after 60 s), and finds clients that have vanished. */
export const pingPeriodMs = 25 * secondMs;
