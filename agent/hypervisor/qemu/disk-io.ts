/** How this host serves a machine's disks. The guest sees none of it, so it may differ after a migration. */
import { constants, open } from 'node:fs/promises';
import type { Qmp } from './qmp.ts';

/** One thread does the I/O of a machine's virtio disks, which then does not wait for QEMU's main loop. */
export const ioThreadId = 'disk-io';

export interface DiskIo {
  readonly hasIoThread: boolean;
  /** It bypasses the host's page cache, which would hold a second copy of what the guest caches. */
  readonly isDirect: boolean;
}

/** A process that an earlier release started has none. */
export const hasIoThread = async (qemu: Pick<Qmp, 'execute'>): Promise<boolean> =>
  ((await qemu.execute('query-iothreads')) as { readonly id: string }[]).some(({ id }) => id === ioThreadId);

/**
 * For replacing a block node, at which QEMU 7.2 aborts if the node is in an iothread. While a guest is paused, its
 * virtio-blk disks are back in the main loop. SCSI disks are not, so those on NBD get no iothread.
 */
export const offIoThread = async (
  qemu: Pick<Qmp, 'execute'>,
  work: () => Promise<unknown>,
): Promise<void> => {
  const { running } = (await qemu.execute('query-status')) as { readonly running: boolean };
  const pauses = running && (await hasIoThread(qemu));
  try {
    if (pauses) await qemu.execute('stop');
    await work();
  } finally {
    if (pauses) await qemu.execute('cont');
  }
};

/** Some file systems refuse O_DIRECT, such as ramfs. Any other failure is left for QEMU to report. */
export const takesDirectIo = (path: string): Promise<boolean> =>
  open(path, constants.O_RDONLY | constants.O_DIRECT).then(
    (file) => file.close().then(() => true),
    () => false,
  );
