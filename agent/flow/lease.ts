/**
 * Work that is held in a register. The row names the attempt that holds it, in fields of the caller's choice, and the changes
 * of any other attempt have no effect. See "Work that survives a crash" in docs/ARCHITECTURE.md.
 */
type Next<Row> = (row: Row | undefined) => Row | undefined;

/** One attempt's view. `take` and `change` resolve with the row that stands, whoever holds it. */
export const openLease = <Row>(
  change: (next: Next<Row>) => Promise<Row | undefined>,
  holderOf: (row: Row | undefined) => string | undefined,
  holder: string,
) => {
  const holds = (row: Row | undefined): row is Row => holderOf(row) === holder;
  return {
    holds,
    /** Changes nothing unless the holder is still that of `seen`. */
    take: (seen: Row | undefined, next: Next<Row>) =>
      change((row) => (holderOf(row) === holderOf(seen) ? next(row) : row)),
    change: (next: (row: Row) => Row | undefined, ifLost: Next<Row> = (row) => row) =>
      change((row) => (holds(row) ? next(row) : ifLost(row))),
  };
};
