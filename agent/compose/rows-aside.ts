/**
 * What becomes of a store that is damaged, or older than what its host did: it is set aside, and the host comes back as one
 * that lost its disk, which copies its share from the others before it answers for it. Nothing is deleted: an operator may
 * want it (docs/operate/recovery.md).
 */
import { readFileSync, rmSync, statSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { hasCode } from '../../proto/error.ts';
import { KiB } from '../../proto/units.ts';
import { isPresent } from '../base/absent.ts';
import { writeFileAtomic } from '../base/atomic-file.ts';
import { movePath } from '../base/durable-path.ts';
import type { Runtime } from '../runtime/ports.ts';
import { smallStoreBytesMax } from '../store/limits.ts';
import { dropSum, type LocalStore, openKeyValue } from '../store/lmdb-key-value.ts';
import { shrinkStore } from '../store/shrink.ts';
import { storeFault, sumFault } from '../store/store-fault.ts';
import { openFirstLife } from './first-life.ts';

interface World {
  readonly runtime: Pick<Runtime, 'clock' | 'log'>;
}

/** While nobody has it open, and only after `awaitOtherCopy`. */
export const setRowsAside = async (
  { runtime: { clock, log } }: World,
  directory: string,
  why: string,
): Promise<void> => {
  const rows = join(directory, 'rows');
  const aside = `${rows}.${Math.floor(clock.wallMs())}.old`;
  await openFirstLife(directory).ended();
  await movePath(rows, aside);
  log.error(
    `the rows of this host are set aside and copied again from the other hosts: ${why}. Delete the old ones when ` +
      '"shoal health" is green',
    { aside },
  );
};

const markOf = (rows: string): string => join(rows, 'damaged');

/** A new LMDB file has two pages. */
const newBytesMax = 2 * 64 * KiB;

/**
 * Before the store is opened. A small one is read at each start. Others are read after every second unclean end in a row, which a
 * damaged page may have caused, for a power cut must not cost minutes. `store-check.ts` reads them later.
 */
const checkRows = async (
  { runtime }: World,
  rows: string,
  uncleanEnds: number,
): Promise<string | undefined> => {
  const [path, mark, accepted] = [join(rows, 'data.mdb'), markOf(rows), join(rows, 'accept')];
  const file = statSync(path, { throwIfNoEntry: false });
  if (!file) return undefined;
  if (file.size <= newBytesMax && readFileSync(path).every((byte) => byte === 0)) {
    // LMDB starts an empty file anew. The log is then refused unless it goes back to the store's first write.
    runtime.log.warn('data.mdb is empty: rebuilding it from the write-ahead log', { path });
    truncateSync(path);
    return undefined;
  }
  const isDue = file.size <= smallStoreBytesMax || (uncleanEnds > 0 && uncleanEnds % 2 === 0);
  if (!isDue && !isPresent(mark)) return undefined;
  let fault = await storeFault(rows);
  if (fault === sumFault && isPresent(accepted)) {
    runtime.log.warn('using the metadata store although it fails its checksum, as the operator has asked');
    await dropSum(rows);
    fault = undefined;
  }
  rmSync(accepted, { force: true });
  // A start that is refused ends cleanly, so without the mark the next one would use the store unchecked.
  if (fault) await writeFileAtomic(mark, '');
  else rmSync(mark, { force: true });
  return fault;
};

/** Resolves with the store, or with why it cannot be used. A damaged store stays where it is. */
export const openRows = async (
  world: World,
  directory: string,
  uncleanEnds: number,
): Promise<LocalStore | { readonly fault: string }> => {
  const rows = join(directory, 'rows');
  const fault = await checkRows(world, rows, uncleanEnds);
  if (fault) return { fault: `they are damaged (${fault})` };
  try {
    const freedBytes = await shrinkStore(rows);
    if (freedBytes > 0) world.runtime.log.info('the metadata store was compacted', { freedBytes });
  } catch (error) {
    world.runtime.log.warn('cannot compact the metadata store', { error });
  }
  try {
    const store = openKeyValue({ directory: rows });
    const { findDamage } = store;
    store.findDamage = async (signal) => {
      const found = await findDamage?.(signal);
      if (found) await writeFileAtomic(markOf(rows), '');
      return found;
    };
    return store;
  } catch (thrown) {
    if (!hasCode(thrown, 'DAMAGED')) throw thrown;
    return { fault: `their log is damaged (${thrown.message})` };
  }
};

/** Inode and birth: a copy has others, a file that was renamed has its own. */
export const rowsFileOf = (directory: string): string => {
  const { ino, birthtimeNs } = statSync(join(directory, 'rows', 'data.mdb'), { bigint: true });
  return `${ino} ${birthtimeNs}`;
};
