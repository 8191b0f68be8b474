/**
 * A scenario puts nodes, clients, faults and checkers into a world and runs it. It draws its own shape (how many
 * hosts, what weather, which faults) from the world's chance, so that seeds differ in kind and not only in detail.
 */
import { onAssertionFailure } from '../../agent/base/assert.ts';
import { suspendOffloading } from '../../agent/base/thread/pool.ts';
import { type World, type WorldOptions, world } from './world.ts';

export interface Reach {
  readonly possible: readonly string[];
  readonly reached: readonly string[];
}

export interface Outcome {
  /** Operations of clients, or changes that the protocol had to bring about. */
  readonly operations: number;
  /** What was promised and did not hold. */
  readonly violation?: string;
  /** By what is counted, such as `actions`. */
  readonly reach?: Readonly<Record<string, Reach>>;
}

export interface Scenario {
  readonly name: string;
  /** A run that needs more events fails. State it where `eventsMaxDefault` does not fit. */
  readonly eventsMax?: number;
  run(world: World): Promise<Outcome>;
}

/** About ten times what the largest seeds of the storage scenarios need. */
const eventsMaxDefault = 1_000_000;

export interface Report extends Outcome {
  readonly scenario: string;
  readonly seed: number;
  readonly virtualMs: number;
  readonly events: number;
  readonly faults: ReadonlyMap<string, number>;
  /** Equal for equal seeds. */
  readonly hash: string;
  /** How many there were, those left out included. */
  readonly deeds: World['deeds'];
}

export const runSeed = async (
  scenario: Scenario,
  seed: number,
  options: WorldOptions = {},
): Promise<Report> => {
  const virtual = world(seed, { eventsMax: scenario.eventsMax ?? eventsMaxDefault, ...options });
  using _suspended = suspendOffloading();
  // The real agent ends of it.
  process.on('unhandledRejection', virtual.fail);
  const stopListening = onAssertionFailure(virtual.fail);
  const outcome = await scenario.run(virtual).catch(
    (thrown: unknown): Outcome => ({
      operations: virtual.deeds.operation,
      violation: thrown instanceof Error ? (thrown.stack ?? thrown.message) : String(thrown),
    }),
  );
  stopListening();
  process.off('unhandledRejection', virtual.fail);
  return {
    ...outcome,
    scenario: scenario.name,
    seed,
    virtualMs: virtual.nowMs(),
    events: virtual.events(),
    faults: virtual.faults,
    hash: virtual.traceHash(),
    deeds: virtual.deeds,
  };
};
