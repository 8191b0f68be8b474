/**
 * A disk has one history, and it holds every flushed write. Each boot of a guest must find the disk as the boot with the
 * next lower epoch had it at some moment, no earlier than that boot's last successful flush. That includes a flush
 * that succeeded after the disk was taken from it.
 */

export interface Boot {
  readonly epoch: number;
  /** What it found, then the content after each write that it sent. */
  readonly states: string[];
  /** The index of the newest state that a flush has confirmed. */
  flushed: number;
}

export interface Frozen {
  readonly name: string;
  /** The boot that asked for it, and what that had flushed then. */
  readonly epoch: number;
  readonly flushed: number;
}

export const historyFaults = (boots: readonly Boot[]): string[] => {
  const ordered = boots.toSorted((a, b) => a.epoch - b.epoch);
  return ordered.slice(1).flatMap(({ epoch, states: [found = ''] }, index) => {
    const before = ordered[index] as Boot;
    if (before.states.includes(found, before.flushed)) return [];
    const what = before.states.includes(found) ? 'a flushed write is lost' : 'the disk has two histories';
    return `${what}: epoch ${epoch} found ${found}, epoch ${before.epoch} flushed ${before.states[before.flushed]}`;
  });
};

export const snapshotFaults = (boots: readonly Boot[], frozen: Frozen, found: string): string[] =>
  boots.some(
    ({ epoch, states }) =>
      epoch >= frozen.epoch && states.includes(found, epoch === frozen.epoch ? frozen.flushed : 0),
  )
    ? []
    : [`${frozen.name} holds ${found}, which the disk did not hold when it was taken`];
