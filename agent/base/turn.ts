/**
 * What a turn of the event loop does once its sockets are read, stage by stage:
 *
 *   requests that came ── questions that they have for other hosts ── frames and packets of those
 *
 * Work that a stage asks of a later one, at once or some awaits later, is done in the same turn. With a `setImmediate` of its own it would
 * wait for the next, and so for all requests that came meanwhile, while the other host has nothing to do. One for the process, as the loop is.
 * docs/design/batching.md.
 */

interface Stage {
  readonly queue: (() => void)[];
  /** Its immediates that are set and have not run. */
  due: number;
}

const stages: Stage[] = [];

const run = (stage: Stage): void => {
  stage.due--;
  for (const work of stage.queue.splice(0)) work();
};

/** An immediate for each, as node lets promises settle between two. All at once: one that is set later belongs to the next turn. */
const schedule = (): void => {
  for (const stage of stages) {
    stage.due++;
    setImmediate(run, stage);
  }
};

const nextStage = (): ((work: () => void) => void) => {
  const stage: Stage = { queue: [], due: 0 };
  stages.push(stage);
  return (work) => {
    stage.queue.push(work);
    if (stage.due === 0) schedule();
  };
};

/** Work for a stage that has begun or is over waits for the next turn, so none keeps the sockets from being read. */
export const turn = { requests: nextStage(), questions: nextStage(), frames: nextStage() };
