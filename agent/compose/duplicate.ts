/**
 * Does a copy of this host run on another machine? Both have the same key, so only the other hosts can tell: each agent
 * keeps telling a few witnesses where it runs, and they answer with any other place that they hear from.
 *
 *   nobody else ──> go on       a senior, perhaps gone by now ──> ask again       a senior that still speaks ──> stop
 *
 * The one that stops leaves the file `duplicate`. Otherwise its supervisor would start it again and again, and it would
 * take the original's place during the next reboot of that.
 */
import { join } from 'node:path';
import { ShoalError } from '../../proto/error.ts';
import { type CheckResult, hostFinding } from '../../proto/finding.ts';
import type { HostId } from '../../proto/ids.ts';
import { Presence, PresenceAnswer } from '../../proto/message/presence.ts';
import { secondMs } from '../../proto/units.ts';
import type { Files } from '../base/files.ts';
import { checker } from '../peer/check.ts';
import type { Rpc } from '../peer/port.ts';
import type { Runtime } from '../runtime/ports.ts';
import { type Reconciler, startReconciler } from '../runtime/reconciler.ts';
import { reportUnexpected } from '../runtime/unexpected.ts';

const method = 'presence';
const tellEveryMs = 3 * secondMs;
const askAgainMs = secondMs;
/** Also how late the last message of an agent that has ended may arrive. */
const answerMs = 2 * secondMs;
/** A host that has moved to another address, or has rebooted very quickly, waits up to this long. */
const forgetMs = 10 * secondMs;
const witnessesAsked = 3;
const placesPerHostMax = 8;

const checkPresence = checker('presence', Presence);
const checkAnswer = checker('answer to a presence', PresenceAnswer);
const markOf = (directory: string): string => join(directory, 'duplicate');

interface Heard extends Presence {
  readonly firstMs: number;
  readonly lastMs: number;
}

const placeOf = ({ address, bootId }: Presence): string => `${address} ${bootId}`;

/** The senior comes first. All witnesses come to the same order, or both agents might stop. */
const bySeniority = (a: Presence, b: Presence): number =>
  Number(b.isServing) - Number(a.isServing) ||
  a.startedAtMs - b.startedAtMs ||
  (placeOf(a) < placeOf(b) ? -1 : 1);

const serveWitness = ({ clock }: Runtime, rpc: Rpc): void => {
  const book = new Map<HostId, readonly Heard[]>();
  rpc.handle(method, (from, body): PresenceAnswer => {
    const told = checkPresence(body);
    const nowMs = clock.monotonicMs();
    const recent = (book.get(from) ?? []).filter(({ lastMs }) => nowMs - lastMs < forgetMs);
    const before = recent.find((heard) => placeOf(heard) === placeOf(told));
    // An agent that restarts keeps its rank.
    const own: Heard = { ...told, firstMs: nowMs, ...before, lastMs: nowMs };
    const ranked = { ...own, isServing: own.isServing || told.isServing };
    const others = recent.filter((heard) => heard !== before).sort(bySeniority);
    book.set(from, [ranked, ...others].slice(0, placesPerHostMax));
    const [rival] = others;
    if (!rival) return null;
    const isRunning = rival.lastMs > own.firstMs + answerMs;
    return { address: rival.address, isSenior: bySeniority(rival, ranked) < 0, isRunning };
  });
};

/** Throws CONFLICT if this data directory was found to be a copy. */
export const refuseDuplicate = async (directory: string, files: Pick<Files, 'read'>): Promise<void> => {
  const mark = await files.read(markOf(directory));
  if (mark) throw new ShoalError('CONFLICT', Buffer.from(mark).toString().trim());
};

export interface DuplicateParts {
  readonly runtime: Runtime;
  readonly files: Pick<Files, 'read' | 'write'>;
  readonly rpc: Rpc;
  /** In an order that every agent of this host shares. */
  witnesses(): readonly HostId[];
  /** Tells the other hosts this agent's addresses, over which a copy has told its own. */
  announce(): void;
}

export interface DuplicateWatch {
  /** Before the agent acts as the host, or gives up its rows. Throws CONFLICT if it is the copy. */
  check(signal: AbortSignal): Promise<void>;
  /** `mustStop` is called if it turns out to be the copy later. Its next start is then refused. */
  start(mustStop: () => void): void;
  findings(): CheckResult[];
  stop(): Promise<void>;
}

export const openDuplicateWatch = async (
  parts: DuplicateParts,
  { directory, address }: { readonly directory: string; readonly address: string },
): Promise<DuplicateWatch> => {
  const { runtime, files, rpc } = parts;
  const boot = await files
    .read('/proc/sys/kernel/random/boot_id')
    .catch(reportUnexpected(runtime, 'read the id of this boot'));
  const own = { address, bootId: Buffer.from(boot ?? []).toString(), startedAtMs: runtime.clock.wallMs() };
  let junior: string | undefined;
  let telling: Reconciler | undefined;
  serveWitness(runtime, rpc);

  /** Resolves with the rivals. Throws CONFLICT if this agent must stop. */
  const tell = async (isServing: boolean, signal: AbortSignal): Promise<NonNullable<PresenceAnswer>[]> => {
    const ask = (host: HostId): Promise<PresenceAnswer | undefined> =>
      rpc
        .request(host, method, { ...own, isServing }, { timeoutMs: answerMs, signal })
        .then(checkAnswer)
        .catch(reportUnexpected(runtime, 'tell a host of this agent', 'NOT_IMPLEMENTED', 'NOT_ON_ROSTER'));
    const answers = await Promise.all(parts.witnesses().slice(0, witnessesAsked).map(ask));
    const rivals = answers.flatMap((answer) => answer ?? []);
    const original = rivals.find(({ isSenior, isRunning }) => isSenior && isRunning);
    if (!original) return rivals;
    const text =
      `Cannot run this host at ${address}: it already runs at ${original.address}, and ${directory} is a copy. ` +
      `Empty the directory, and join as a new host. If the other machine is gone for good, delete ${markOf(directory)}`;
    await files
      .write(markOf(directory), `${text}\n`)
      .catch(reportUnexpected(runtime, 'mark the data directory as a copy'));
    throw new ShoalError('CONFLICT', text);
  };

  return {
    async check(signal) {
      while ((await tell(false, signal)).some(({ isSenior }) => isSenior))
        await runtime.timers.sleep(askAgainMs, signal);
    },
    start(mustStop) {
      const reconcile = async (signal: AbortSignal): Promise<void> => {
        const rivals = await tell(true, signal).catch((error: unknown) => {
          mustStop();
          throw error;
        });
        const copy = rivals.find(({ isSenior, isRunning }) => !isSenior && isRunning)?.address;
        if (copy && !junior) runtime.log.error('a copy of this host was started', { address, copy });
        if (copy ?? junior) parts.announce();
        junior = copy;
      };
      telling = startReconciler({ runtime, reconcile }, { name: 'presence', periodMs: tellEveryMs });
    },
    findings: () =>
      junior === undefined
        ? []
        : [
            hostFinding(
              'HOST_DUPLICATED',
              `It runs at ${address}, and a copy of it was started at ${junior}`,
            ),
          ],
    stop: async () => telling?.stop(),
  };
};
