/** The file in a machine's folder that holds its definition. */
import { basename, join } from 'node:path';
import { asShoalError, ShoalError } from '../../proto/error.ts';
import { readFileIfExists, writeFileAtomic } from '../base/atomic-file.ts';
import { decodeCheckedJson, encodeCheckedJson } from '../base/checked-json.ts';
import { machineFiles } from './machine-folder.ts';
import { findMachineProcess } from './machine-process.ts';

/**
 * Undefined if there is no machine. Throws DAMAGED for a wrong file, which could give the guest another's disk, and
 * for a missing one while the guest runs, which would then be started a second time.
 */
export const loadDefinitionFile = async (folder: string): Promise<unknown> => {
  const path = join(folder, machineFiles.definition);
  const bytes = await readFileIfExists(path);
  const running = bytes ? undefined : await findMachineProcess(folder, basename(folder));
  if (running)
    throw new ShoalError(
      'DAMAGED',
      `Cannot read ${path}: it is gone, and the guest still runs as process ${running.pid}. Put the file back, or end that process`,
    );
  try {
    return bytes && decodeCheckedJson(bytes);
  } catch (cause) {
    throw new ShoalError('DAMAGED', `Cannot read ${path}: ${asShoalError(cause).message}`, { cause });
  }
};

export const saveDefinitionFile = (folder: string, definition: object): Promise<void> =>
  writeFileAtomic(join(folder, machineFiles.definition), encodeCheckedJson(definition), { mode: 0o600 });
