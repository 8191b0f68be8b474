/**
 * What becomes of a store that is damaged, or older than what its host did: it is set aside, and the host comes back as one
 * that lost its disk, which copies its share from the others before it answers for it. Nothing is deleted: an operator may
 * want it (docs/operate/recovery.md).
 */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { hasCode, ShoalError } from '../../proto/error.ts';
import type { ClusterId } from '../../proto/ids.ts';
import { MiB } from '../../proto/units.ts';
import { movePath } from '../base/durable-path.ts';
import { readRoster } from '../peer/roster/roster-file.ts';
import type { Runtime } from '../runtime/ports.ts';
import { type LocalStore, openKeyValue } from '../store/lmdb-key-value.ts';
import { storeFault } from '../store/store-fault.ts';
import { openFirstLife } from './first-life.ts';

interface Place {
  readonly directory: string;
  readonly clusterId: ClusterId;
}

/** While nobody has it open. Throws DAMAGED where no other host has a copy. */
export const setRowsAside = async (
  { runtime: { clock, log } }: { readonly runtime: Pick<Runtime, 'clock' | 'log'> },
  { directory, clusterId }: Place,
  why: string,
): Promise<void> => {
  const rows = join(directory, 'rows');
  const { members } = (await readRoster(directory, clusterId)).state;
  if (members.size === 1)
    throw new ShoalError(
      'DAMAGED',
      `Cannot use ${rows}: ${why}, and there is no other host to copy them from: restore a backup`,
    );
  const aside = `${rows}.${Math.floor(clock.wallMs())}.old`;
  await openFirstLife(directory).ended();
  await movePath(rows, aside);
  log.error(
    `the rows of this host are set aside and copied again from the other hosts: ${why}. Delete the old ones when ` +
      '"shoal health" is green',
    { aside },
  );
};

/** Up to this size a look at all of it is a matter of a second. */
const smallBytes = 256 * MiB;

/**
 * Before the store is opened. A life that ended without a word may have ended by a damaged page: small stores are read after
 * each such end, others after every second one in a row, for a power cut must not cost minutes.
 */
export const checkRows = async (
  world: { readonly runtime: Pick<Runtime, 'clock' | 'log'> },
  place: Place,
  uncleanEnds: number,
): Promise<void> => {
  const rows = join(place.directory, 'rows');
  const file = statSync(join(rows, 'data.mdb'), { throwIfNoEntry: false });
  if (!file || uncleanEnds === 0 || (file.size > smallBytes && uncleanEnds % 2 === 1)) return;
  const fault = await storeFault(rows);
  if (fault) await setRowsAside(world, place, `they are damaged (${fault})`);
};

/** After `checkRows`, which does not look at all of them: whose log is damaged, or of another time than its pages, is set aside as well. */
export const openRows = async (
  world: { readonly runtime: Pick<Runtime, 'clock' | 'log'> },
  place: Place,
): Promise<LocalStore> => {
  const directory = join(place.directory, 'rows');
  try {
    return openKeyValue({ directory });
  } catch (thrown) {
    if (!hasCode(thrown, 'DAMAGED')) throw thrown;
    await setRowsAside(world, place, `their log is damaged (${thrown.message})`);
    return openKeyValue({ directory });
  }
};
