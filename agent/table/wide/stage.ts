/**
 * Where the rows of wide tables are. Format 1 kept them in ordinary partitions; they move once, at format 2.
 *
 *   stage     reads           writes
 *   (none)    old place       old place
 *   frozen    old place       wait
 *   moved     new place       new place
 *   cleaned   the same, and the old rows are deleted
 *
 * An operation on the old place counts only if the stage, read afterwards, still allows it. So the move needs no
 * answer from the hosts that run such operations, and no clock.
 */
import { ShoalError } from '../../../proto/error.ts';
import { parseHostVersion } from '../../../proto/format.ts';
import type { Formats } from '../../membership/formats.ts';
import type { Member } from '../../membership/port.ts';
import type { Timers } from '../../runtime/ports.ts';
import type { RegisterSchema, Registers } from '../port.ts';
import { wideName } from '../storage/keys.ts';

export const wideFormat = 2;
/** A write waits for the move for 100 × 100 ms before it is refused. */
const writePollsMax = 100;
const writePollMs = 100;
const table = 'table-move';

export interface Places<Table> {
  readonly old: Table;
  readonly wide: Table;
}

type Progress = 'moved' | 'cleaned';

export interface Stage {
  read<Table, T>(places: Places<Table>, work: (table: Table) => Promise<T>): Promise<T>;
  /** Throws BUSY if the move takes too long, and QUORUM_MISSED if it began during the write. */
  write<Table, T>(places: Places<Table>, work: (table: Table) => Promise<T>): Promise<T>;
  freeze(): Promise<void>;
  progress(): Promise<Progress | undefined>;
  advance(to: Progress): Promise<void>;
}

/** True while some host does not know wide partitions and no host can have written to one. */
export const isBeforeWideFormat = (members: readonly Member[]): boolean => {
  const versions = members.map(({ card }) => card && parseHostVersion(card.version));
  return (
    versions.every((version) => version && version.writes < wideFormat) &&
    versions.some((version) => version && version.reads < wideFormat)
  );
};

export const openStage = ({
  formats,
  timers,
  registers,
}: {
  readonly formats: Pick<Formats, 'level'>;
  readonly timers: Pick<Timers, 'sleep'>;
  readonly registers: <Row>(schema: RegisterSchema) => Registers<Row>;
}): Stage => {
  // Hosts of format 1 can serve the first register. The second is as available as the rows that it points to.
  const frozen = registers<true>({ name: table });
  const moved = registers<Progress>({ name: wideName(table) });
  let isKnownMoved = false;

  const progress = async (): Promise<Progress | undefined> => {
    const found = await moved.get('', '');
    if (found) isKnownMoved = true;
    return found;
  };
  const isFrozen = async (): Promise<boolean> => (await frozen.get('', '')) === true;
  const hasBegun = async (): Promise<boolean> => formats.level() >= wideFormat || isFrozen();
  const isMoved = async (): Promise<boolean> =>
    isKnownMoved || ((await hasBegun()) && (await progress()) !== undefined);

  const read: Stage['read'] = async ({ old, wide }, work) => {
    if (formats.level() >= wideFormat && (await isMoved())) return work(wide);
    const result = await work(old);
    return (await isMoved()) ? work(wide) : result;
  };

  const mustNotBeFrozen = async (): Promise<void> => {
    if (await isFrozen())
      throw new ShoalError(
        'QUORUM_MISSED',
        'Cannot confirm the change: an upgrade began to move the record. Try again',
      );
  };
  const write: Stage['write'] = async ({ old, wide }, work) => {
    if (!(await hasBegun())) return work(old).finally(mustNotBeFrozen);
    for (let polls = 0; polls < writePollsMax; polls++) {
      if (await isMoved()) return work(wide);
      await timers.sleep(writePollMs);
    }
    throw new ShoalError('BUSY', 'Cannot change the record while an upgrade moves it. Try again later');
  };

  return {
    read: (places, work) => (isKnownMoved ? work(places.wide) : read(places, work)),
    write: (places, work) => (isKnownMoved ? work(places.wide) : write(places, work)),
    progress,
    async freeze() {
      await frozen.change('', '', () => true);
    },
    async advance(to) {
      await moved.change('', '', (current) => (current === 'cleaned' ? current : to));
      isKnownMoved = true;
    },
  };
};
