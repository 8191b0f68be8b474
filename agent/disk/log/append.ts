/** Appending to another host's copy. */
import { ShoalError } from '../../../proto/error.ts';
import type { Calls } from '../calls.ts';
import type { Copy } from '../record.ts';
import type { LogCopies } from './copies.ts';

/** Throws GONE if the copy is sealed or missing, DISK_FULL, and what a request throws. */
export type Append = (copy: Copy, at: number, bytes: Uint8Array, sync: boolean) => Promise<void>;

/** In a disk process: serves appends to its copies, and returns the way to send them. */
export const serveAppends = (calls: Calls, copies: LogCopies): Append => {
  calls.answer('append', async ({ name, at, bytes, sync }) => {
    if (bytes.length > 0 && !copies.hasRoom())
      throw new ShoalError('DISK_FULL', `Cannot write log ${name}: the disk is full`);
    copies.append(name, at, [bytes]);
    if (sync) await copies.sync(name);
    return null;
  });
  return async ({ hostId, name }, at, bytes, sync) =>
    void (await calls.ask(hostId, 'append', { name, at, bytes, sync }));
};
