/**
 * Can this host do its work? An agent that answers proves nothing of its disk, so the host tries each thing that it
 * relies on. A host that keeps failing at one of them is sick, and tells the others that it is unfit.
 *
 *   well ── fails for 8 s, or gets no answer for 20 s ──> sick ── passes five times in a row ──> well
 *
 * Rounds are counted, not time, so a stall of the whole agent is no sickness. Nor is a full disk, which has its own rules.
 *
 * Some abilities are needed only to start servers. A host that lacks one takes no new servers, and keeps all its other work.
 * Each such watch belongs to one hypervisor, by default QEMU, or to a need such as "a TPM", and concerns only those servers.
 */
import { type CheckResult, hostFinding } from '../../proto/finding.ts';
import { minuteMs, secondMs } from '../../proto/units.ts';
import { isDiskFull } from '../base/disk-full.ts';
import type { Runtime } from '../runtime/ports.ts';
import { type Reconciler, startReconciler } from '../runtime/reconciler.ts';

interface Rule {
  readonly action: string;
  readonly neededFor: keyof typeof paces;
  readonly periodMs: number;
  /** It is tried only for `tryStart`, and from a failure until it works again. */
  readonly isOnDemand?: true;
  /** It writes to memory, for which the rules of full disks do nothing. */
  readonly failsWhenFull?: true;
}

/** Starting a program costs a fork of the agent, so it is tried less often. */
const abilities = {
  store: { action: 'write its metadata', neededFor: 'all', periodMs: 5 * secondMs },
  files: { action: 'write files', neededFor: 'all', periodMs: 15 * secondMs },
  logs: { action: 'write the logs of its disks', neededFor: 'all', periodMs: 5 * secondMs },
  programs: { action: 'start programs', neededFor: 'all', periodMs: 15 * secondMs },
  permits: {
    action: 'renew the permits of its servers',
    neededFor: 'all',
    periodMs: 5 * secondMs,
    failsWhenFull: true,
  },
  disks: { action: 'serve disks', neededFor: 'starts', periodMs: 5 * secondMs },
  hypervisor: { action: 'run the programs of its servers', neededFor: 'starts', periodMs: minuteMs },
  machines: { action: 'start servers', neededFor: 'starts', periodMs: minuteMs, isOnDemand: true },
  networks: { action: 'connect servers to their networks', neededFor: 'starts', periodMs: minuteMs },
} as const satisfies Record<string, Rule>;

type Ability = keyof typeof abilities;

const usualDriver = 'qemu';

/**
 * A busy disk can take seconds, so silence is borne longer than errors. CockroachDB also gives a stalled disk 20 s, and a
 * machine has 30 s to start. A host that fails now and then must not get its servers back in between.
 */
const paces = {
  all: {
    roundMs: 2 * secondMs,
    retryMs: 2 * secondMs,
    roundsMax: { failed: 5, silent: 10 },
    passesToRecover: 5,
  },
  starts: {
    roundMs: 30 * secondMs,
    retryMs: 5 * secondMs,
    roundsMax: { failed: 3, silent: 2 },
    passesToRecover: 2,
  },
} as const;

/** A busy host or disk is slow at times. A slow disk has not one quick write among so many. */
const timedAttempts = 12;

/** A program may print a whole stack trace. The log has all of it. */
const whyCharsMax = 500;

export interface Sickness {
  readonly ability: Ability;
  /** Follows "cannot". */
  readonly action: string;
  /** The system's own words. */
  readonly why: string;
}

export interface SelfCheck {
  /** `attempt` rejects or hangs while the host lacks the ability. One attempt runs at a time. */
  watch(ability: Ability, attempt: () => Promise<unknown>, driver?: string): void;
  /** For a part that did not open when the agent started. The host lacks the ability from now on, and `attempt` finds the repair. */
  lacks(ability: Ability, why: string, attempt: () => Promise<unknown>, driver?: string): void;
  /** Resolves when such a part would open. The agent must then start again. */
  readonly repaired: Promise<void>;
  /** What keeps the host from all its work. */
  sickness(): Sickness | undefined;
  /** What keeps it from starting servers: that, or a lesser fault. */
  refusal(driver?: string): Sickness | undefined;
  /** The lesser fault alone. */
  lacking(driver: string): Sickness | undefined;
  /** Tries now what all work needs. For a caller that has failed, and must know whether the host is to blame. */
  passes(): Promise<boolean>;
  /** Tries now what only a start needs, and resolves with the refusal. One failure is enough for that. */
  tryStart(driver?: string): Promise<Sickness | undefined>;
  /** The fastest of the last minute's synced writes to the store. Undefined until there are enough. */
  writeMs(): number | undefined;
  findings(): CheckResult[];
  stop(): Promise<void>;
}

type Outcome = { readonly is: 'passed' } | { readonly is: 'failed' | 'silent'; readonly why: string };

interface Watch extends Reconciler {
  readonly ability: Ability;
  readonly driver: string;
  readonly timesMs: readonly number[];
  round(): Promise<Outcome>;
  /** One round, whose failure counts at once. */
  decide(): Promise<void>;
  fail(why: string): void;
  sickness(): Sickness | undefined;
}

const outcomeOf = async (attempt: () => Promise<unknown>, { failsWhenFull }: Rule): Promise<Outcome> => {
  try {
    await attempt();
  } catch (error) {
    if (failsWhenFull || !isDiskFull(error))
      return { is: 'failed', why: error instanceof Error ? error.message : `${error}` };
  }
  return { is: 'passed' };
};

const startWatch = (
  runtime: Runtime,
  ability: Ability,
  driver: string,
  attempt: () => Promise<unknown>,
  changed: () => void,
): Watch => {
  const rule: Rule = abilities[ability];
  const { periodMs } = rule;
  const action = driver === usualDriver ? rule.action : `${rule.action} with ${driver}`;
  const { roundMs, retryMs, roundsMax, passesToRecover } = paces[rule.neededFor];
  let isPending = false;
  let sickness: Sickness | undefined;
  let [badRounds, passes] = [0, 0];
  const timesMs: number[] = [];
  const stopping = new AbortController();
  const waiters = new Set<(outcome: Outcome) => void>();

  const round = (signal?: AbortSignal): Promise<Outcome> =>
    new Promise((resolve) => {
      const end = (outcome: Outcome): void => {
        cancel();
        waiters.delete(end);
        signal?.removeEventListener('abort', giveUp);
        resolve(outcome);
      };
      const giveUp = (): void => end({ is: 'silent', why: 'there is no answer' });
      // In steps, so that a stall of the agent uses up only one.
      const wait = (leftMs: number): (() => void) =>
        runtime.timers.after(secondMs, () => {
          if (leftMs > secondMs) cancel = wait(leftMs - secondMs);
          else giveUp();
        });
      let cancel = wait(roundMs);
      signal?.addEventListener('abort', giveUp);
      waiters.add(end);
      if (isPending) return;
      isPending = true;
      const startMs = runtime.clock.monotonicMs();
      void outcomeOf(attempt, rule).then((outcome) => {
        isPending = false;
        if (timesMs.push(runtime.clock.monotonicMs() - startMs) > timedAttempts) timesMs.shift();
        for (const waiter of waiters) waiter(outcome);
      });
    });

  const fallSick = (why: string): void => {
    if (!sickness) runtime.log.error(`this host cannot ${action}`, { why });
    sickness = { ability, action, why: why.replace(/\s+/g, ' ').slice(0, whyCharsMax) };
    passes = 0;
    changed();
  };

  const reconcile = async (signal: AbortSignal): Promise<number> => {
    if (rule.isOnDemand && !sickness) return periodMs;
    const outcome = await round(signal);
    signal.throwIfAborted();
    if (outcome.is === 'passed') {
      badRounds = 0;
      if (!sickness) return periodMs;
      if (++passes < passesToRecover) return retryMs;
      runtime.log.info(`this host can ${action} again`);
      sickness = undefined;
      changed();
      return periodMs;
    }
    if (outcome.is === 'failed') passes = 0;
    if (++badRounds >= roundsMax[outcome.is]) fallSick(outcome.why);
    return outcome.is === 'failed' ? retryMs : 0;
  };

  const settings = { name: 'self-check', periodMs, firstAfterMs: periodMs };
  const reconciler = startReconciler({ runtime, reconcile }, settings);
  const fail = (why: string): void => {
    fallSick(why);
    reconciler.poke();
  };
  return {
    ...reconciler,
    fail,
    async decide() {
      const outcome = await round(stopping.signal);
      if (outcome.is !== 'passed' && !stopping.signal.aborted) fail(outcome.why);
    },
    stop() {
      stopping.abort();
      return reconciler.stop();
    },
    ability,
    driver,
    timesMs,
    round,
    sickness: () => sickness,
  };
};

export const openSelfCheck = (runtime: Runtime, members: { setUnfit(isUnfit: boolean): void }): SelfCheck => {
  const watches: Watch[] = [];
  const neededFor = (work: Rule['neededFor']): Watch[] =>
    watches.filter(({ ability }) => abilities[ability].neededFor === work);
  const firstOf = (some: Watch[]): Sickness | undefined => some.find((watch) => watch.sickness())?.sickness();
  const sickness = (): Sickness | undefined => firstOf(neededFor('all'));
  const forStarts = (driver = usualDriver): Watch[] =>
    neededFor('starts').filter((watch) => watch.driver === driver);
  const lacking = (driver?: string): Sickness | undefined => firstOf(forStarts(driver));
  const refusal = (driver?: string): Sickness | undefined => sickness() ?? lacking(driver);
  const tell = (): void => members.setUnfit(sickness() !== undefined);
  const repaired = Promise.withResolvers<void>();
  return {
    sickness,
    refusal,
    lacking,
    repaired: repaired.promise,
    lacks(ability, why, attempt, driver = usualDriver) {
      const changed = (): void => (watch.sickness() ? tell() : repaired.resolve());
      const watch = startWatch(runtime, ability, driver, attempt, changed);
      watches.push(watch);
      watch.fail(why);
    },
    watch: (ability, attempt, driver = usualDriver) =>
      void watches.push(startWatch(runtime, ability, driver, attempt, tell)),
    async passes() {
      const outcomes = await Promise.all(neededFor('all').map((watch) => watch.round()));
      return !sickness() && outcomes.every(({ is }) => is === 'passed');
    },
    async tryStart(driver) {
      if (!refusal(driver)) await Promise.all(forStarts(driver).map((watch) => watch.decide()));
      return refusal(driver);
    },
    writeMs() {
      const { timesMs = [] } = watches.find(({ ability }) => ability === 'store') ?? {};
      return timesMs.length === timedAttempts ? Math.min(...timesMs) : undefined;
    },
    findings() {
      const all = [...new Set(watches.flatMap(({ driver }) => refusal(driver) ?? []))];
      if (all.length === 0) return [];
      const kind = sickness()?.ability === 'store' ? 'METADATA_UNWRITABLE' : 'HOST_SICK';
      const text = all.map(({ action, why }) => `It cannot ${action}: ${why}`).join('. ');
      return [hostFinding(sickness() ? kind : 'STARTS_FAILING', text)];
    },
    async stop() {
      await Promise.all(watches.map((watch) => watch.stop()));
    },
  };
};
