/**
 * The cluster's certificate from an ACME server. One register holds the account's key, the certificate, the open
 * challenges, and whose turn it is. No API shows it, and no backup has it.
 *
 * A turn says how long the next one must wait. Each host counts that by its own monotonic clock, from when it has
 * first read the turn, so a wrong clock neither starts a second order nor hammers the server.
 */
import { generateKeyPairSync, X509Certificate } from 'node:crypto';
import { ShoalError } from '../../../proto/error.ts';
import { type CheckResult, clusterFinding } from '../../../proto/finding.ts';
import { dayMs, hourMs, minuteMs, secondMs } from '../../../proto/units.ts';
import { deadline } from '../../base/deadline.ts';
import { orAbort } from '../../base/or-abort.ts';
import { openLease } from '../../flow/lease.ts';
import {
  chainOf,
  endOf,
  handshakeFault,
  lacksIssuer,
  requireKeyOf,
  unfitness,
} from '../../http/tls/own-certificate.ts';
import { type DutyMembers, openDuty } from '../../membership/duty.ts';
import type { Runtime } from '../../runtime/ports.ts';
import type { Registers } from '../../table/port.ts';
import { type GetJson, openRenewalInfo } from './renewal-info.ts';

export interface Wanted {
  readonly directory: string;
  readonly email?: string | undefined;
  readonly names: readonly string[];
  /** Of the cluster's keys. A rotation replaces the account and the certificate, which a removed host knows. */
  readonly generation: number;
}

/** In PEM. */
export interface KeyPair {
  readonly cert: string;
  readonly key: string;
}

export interface Account extends Wanted {
  readonly accountKey: string;
}

/** `publish` resolves when every host can answer the challenge. `replaces` is the old certificate's id. */
export type Order = (
  wanted: Account & { readonly replaces?: string | undefined },
  publish: (token: string, answer: string) => Promise<void>,
  signal: AbortSignal,
) => Promise<KeyPair>;

interface Turn {
  readonly id: string;
  readonly by: string;
  readonly subject: string;
  readonly waitMs: number;
  /** Present while the order runs. */
  readonly challenges?: readonly (readonly [token: string, answer: string])[];
}

export interface AcmeState {
  readonly turn: Turn;
  readonly account: { readonly subject: string; readonly key: string };
  readonly issued?: KeyPair & { readonly subject: string };
  readonly failure?:
    | { readonly text: string; readonly count: number; readonly isOfContact?: boolean }
    | undefined;
}

export interface RenewalParts {
  readonly runtime: Runtime;
  readonly members: DutyMembers;
  readonly states: Pick<Registers<AcmeState>, 'get' | 'change'>;
  readonly order: Order;
  /** Creates the account, or sets its contact. */
  register(account: Account, signal: AbortSignal): Promise<unknown>;
  readonly getJson: GetJson;
  /** Makes this host present the certificate. */
  install(pair: KeyPair): Promise<void>;
}

export interface Renewal {
  /** Orders a certificate if one is due and it is this host's turn. Resolves with the time until the next look. */
  reconcile(wanted: Wanted, signal: AbortSignal): Promise<number>;
  answer(token: string): Promise<string | undefined>;
  /** Deletes the account's key and the certificate. */
  forget(): Promise<void>;
  findings(): CheckResult[];
}

const orderTimeoutMs = 3 * minuteMs;
/** Doubled by each failure. Let's Encrypt allows five failed challenges in an hour. */
const [retryMs, retryMsMax] = [2 * minuteMs, hourMs];
/** After failed challenges. Let's Encrypt asks for this, and pauses a name that keeps failing. */
const challengeRetryMsMax = dayMs;
/** Of a pause that the server asks for. Let's Encrypt's longest limit lasts a week. */
const pauseMsMax = 7 * dayMs;
const shortLifeMs = 10 * dayMs;
/** All hosts know a changed setting by then. */
const settleMs = 10 * secondMs;
const [duePeriodMs, periodMs] = [5 * secondMs, minuteMs];
/** Some servers do not backdate, and their clock may be a little ahead. */
const earlyMsMax = minuteMs;
const failureCharsMax = 400;
const key = ['cluster', 'certificate'] as const;

const turnOf = (state: AcmeState | undefined): string | undefined => state?.turn.id;

const validityOf = ({ cert }: KeyPair): { readonly endMs: number; readonly lifeMs: number } => {
  const { validFromDate, validToDate } = new X509Certificate(cert);
  return { endMs: validToDate.getTime(), lifeMs: validToDate.getTime() - validFromDate.getTime() };
};

const namesLacking = ({ cert }: KeyPair, names: readonly string[]): string[] => {
  const leaf = new X509Certificate(cert);
  return names.filter((name) => !leaf.checkHost(name));
};

interface Tried extends KeyPair {
  readonly refusal: string | undefined;
}

const tryOut = async ({ cert, key }: KeyPair): Promise<Tried> => ({
  cert,
  key,
  refusal: await handshakeFault(cert, key),
});

/** Why clients refuse it now, for one of the names. */
const faultOf = (pair: Tried, names: readonly string[], nowMs: number): string | undefined => {
  const [leaf, chain] = [new X509Certificate(pair.cert), chainOf(pair.cert)];
  const { part, end } = endOf(leaf, chain);
  if (end.getTime() < nowMs)
    return `${part === 'certificate' ? '' : `has an ${part} that `}expired at ${end.toISOString()}`;
  const lacking = namesLacking(pair, names);
  return (
    unfitness(leaf, chain, nowMs + earlyMsMax) ??
    (lacking.length > 0 ? `does not cover ${lacking.join(', ')}` : pair.refusal)
  );
};

/** Throws if a name would stop working. Otherwise even a faulty one is taken, for the hosts' clocks may be the wrong ones. */
const requireNoWorse = (next: Tried, old: Tried, names: readonly string[], nowMs: number): void => {
  const working = names.filter((name) => !faultOf(old, [name], nowMs));
  if (working.length === 0) return;
  const fault = faultOf(next, working, nowMs);
  if (fault) throw new Error(`the new one ${fault}`);
  if (lacksIssuer(new X509Certificate(next.cert), chainOf(next.cert), chainOf(old.cert)))
    throw new Error('the new one lacks the intermediate certificate');
};

/** Of two subjects. A new e-mail address only changes the account's contact. */
const isSameButForEmail = (a: string, b: string): boolean => {
  const [one, other] = [a, b].map((subject) => String((JSON.parse(subject) as unknown[]).toSpliced(1, 1)));
  return one === other;
};

const pauseAskedBy = (error: unknown): number =>
  error instanceof ShoalError ? Math.min(Number(error.details.pauseMs) || 0, pauseMsMax) : 0;

const failureText = (isOfContact = false): string =>
  isOfContact
    ? 'cannot change the e-mail address at the ACME server'
    : 'cannot get a certificate from the ACME server';

const newAccountKey = (): string =>
  String(
    generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey.export({ type: 'pkcs8', format: 'pem' }),
  );

export const openRenewal = (parts: RenewalParts): Renewal => {
  const { runtime, members, states, order, register, install } = parts;
  const info = openRenewalInfo(runtime, parts.getJson);
  const duty = openDuty({ runtime, members }, { name: 'acme' });
  const { clock, log } = runtime;
  let known: AcmeState | undefined;
  let tried: Tried | undefined;
  let turnSeenMs = 0;
  let latest = { subject: '', names: [] as readonly string[] };

  const note = async (state: AcmeState | undefined): Promise<void> => {
    if (state?.issued?.cert !== tried?.cert) tried = state?.issued && (await tryOut(state.issued));
    if (turnOf(state) !== turnOf(known)) turnSeenMs = clock.monotonicMs();
    known = state;
    if (state?.issued) await install(state.issued);
  };
  const newTurn = (subject: string, waitMs: number): Turn => ({
    id: Buffer.from(runtime.chance.bytes(8)).toString('hex'),
    by: members.self,
    subject,
    waitMs,
  });

  const mayBegin = (subject: string): boolean => {
    if (!known) return true;
    const { challenges, subject: last, waitMs } = known.turn;
    return clock.monotonicMs() - turnSeenMs >= (challenges || last === subject ? waitMs : settleMs);
  };

  /** With a certificate that is `kept`, only the account's contact changes. */
  const takeTurn = async (
    wanted: Wanted,
    subject: string,
    kept: KeyPair | undefined,
    stopping: AbortSignal,
  ): Promise<void> => {
    const before = known;
    const turn = { ...newTurn(subject, orderTimeoutMs + minuteMs), challenges: [] };
    const owner = JSON.stringify([wanted.directory, wanted.email, wanted.generation]);
    const isKept = before && isSameButForEmail(before.account.subject, owner);
    const account = { subject: owner, key: isKept ? before.account.key : newAccountKey() };
    const lease = openLease<AcmeState>((next) => states.change(...key, next), turnOf, turn.id);
    const begun = await lease.take(before, (state) => ({ ...state, account, turn }));
    if (!lease.holds(begun)) return note(begun);

    let isChallenged = false;
    const publish = async (token: string, answer: string): Promise<void> => {
      isChallenged = true;
      await lease.change((state) => ({
        ...state,
        turn: { ...turn, challenges: [...(state.turn.challenges ?? []), [token, answer]] },
      }));
    };
    using limit = deadline('finish the order', orderTimeoutMs, stopping, runtime.timers.after);
    let outcome: Partial<AcmeState>;
    try {
      const replaces = isKept && before.issued ? info.about(before.issued.cert)?.certificateId : undefined;
      const request = { ...wanted, accountKey: account.key, replaces };
      const work = kept
        ? register(request, limit.signal).then(() => kept)
        : order(request, publish, limit.signal);
      const pair = await orAbort(work, limit.signal);
      requireKeyOf(new X509Certificate(pair.cert), pair.key);
      const next = await tryOut(pair);
      if (tried) requireNoWorse(next, tried, wanted.names, nowMs());
      const waitMs = kept ? 0 : Math.min(validityOf(pair).lifeMs / 10, retryMsMax);
      outcome = { issued: { ...pair, subject }, failure: undefined, turn: newTurn(subject, waitMs) };
      if (kept) log.info('changed the contact of the ACME account');
      else log.info('got a certificate from the ACME server', { names: wanted.names });
    } catch (error) {
      const count = before?.turn.subject === subject ? (before.failure?.count ?? 0) : 0;
      const text = String((error as Error).message)
        .replace(/\s+/g, ' ')
        .slice(0, failureCharsMax);
      const backoffMs = Math.min(retryMs * 2 ** count, isChallenged ? challengeRetryMsMax : retryMsMax);
      const waitMs = Math.max(backoffMs, pauseAskedBy(error));
      outcome = stopping.aborted
        ? { turn: newTurn(subject, 0) }
        : {
            failure: { text, count: count + 1, ...(kept && { isOfContact: true }) },
            turn: newTurn(subject, waitMs),
          };
      log.warn(failureText(kept !== undefined), { error: text });
      // At once, because each try costs minutes and counts towards the server's limits.
      duty.passOn();
    }
    await note(await lease.change((state) => ({ ...state, ...outcome })));
  };

  const nowMs = (): number => clock.agreement?.agreedMs() ?? clock.wallMs();
  const issuedFor = (subject: string): AcmeState['issued'] =>
    known?.issued && isSameButForEmail(known.issued.subject, subject) ? known.issued : undefined;

  /** A certificate is renewed after two thirds of its life, a short-lived one after half, or sooner if the server asks or has left a name out. */
  const dueInMs = (subject: string): number => {
    const issued = issuedFor(subject);
    if (!issued) return 0;
    const { endMs, lifeMs } = validityOf(issued);
    const { renewAtMs = endMs } = info.about(issued.cert) ?? {};
    const againMs = namesLacking(issued, latest.names).length > 0 ? endMs - lifeMs + dayMs : endMs;
    return Math.min(renewAtMs, againMs, endMs - lifeMs / (lifeMs < shortLifeMs ? 2 : 3)) - nowMs();
  };

  return {
    async reconcile(wanted, signal) {
      const subject = JSON.stringify([wanted.directory, wanted.email, wanted.generation, wanted.names]);
      latest = { subject, names: wanted.names };
      await note(await states.get(...key));
      const issued = issuedFor(subject);
      // A host that has passed the duty on keeps asking, or its suggestion would go stale.
      if (issued && (duty.isMine() || info.about(issued.cert)) && nowMs() < validityOf(issued).endMs)
        await info.refresh(wanted.directory, issued.cert, signal);
      const kept = dueInMs(subject) > 0 ? issued : undefined;
      const isSettled = kept?.subject === subject;
      if (!isSettled && duty.mayClaim() && mayBegin(subject)) await takeTurn(wanted, subject, kept, signal);
      // The settings went back to those of the certificate, or the server no longer wants it renewed early.
      else if (known?.failure && isSettled) known = { ...known, failure: undefined };
      return Math.min(
        periodMs,
        Math.max(duePeriodMs, known?.issued?.subject === subject ? dueInMs(subject) : 0),
      );
    },
    answer: async (token) =>
      (await states.get(...key))?.turn.challenges?.find(([open]) => open === token)?.[1],
    forget: async () => note(await states.change(...key, () => undefined)),
    findings() {
      const { failure, issued } = known ?? {};
      const fault = tried && faultOf(tried, latest.names, nowMs());
      if (!failure)
        return fault && issuedFor(latest.subject)
          ? [clusterFinding('CERTIFICATE_NOT_ISSUED', `the certificate from the ACME server ${fault}`)]
          : [];
      const end = issued
        ? `. The last one ${fault ?? `is valid until ${new Date(validityOf(issued).endMs).toISOString()}`}`
        : '';
      const text = `${failureText(failure.isOfContact)}: ${failure.text}${end}`;
      return [clusterFinding('CERTIFICATE_NOT_ISSUED', text)];
    },
  };
};
