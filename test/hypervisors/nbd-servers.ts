/** Disks that qemu-nbd serves to real machines. */
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { chownSync, existsSync, linkSync, mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { until } from '../until.ts';

export const nbdDisk = (id, sizeBytes) => ({ id, source: { kind: 'nbd', sizeBytes } });

export const openServers = (t, id) => {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-nbd-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  /** Serves the disk's file at this size, to every driver named. */
  return async ({ id: diskId, source, content = '' }, ...drivers) => {
    const [file, socket] = [join(folder, diskId), join(folder, randomUUID())];
    writeFileSync(file, content, { flag: 'a' });
    truncateSync(file, source.sizeBytes);
    const options = `driver=raw,file.filename=${file},file.locking=off`;
    const server = spawn('qemu-nbd', ['--persistent', '--shared=8', '-k', socket, '--image-opts', options]);
    t.teardown(() => server.kill('SIGKILL'));
    await until('the NBD socket', () => existsSync(socket));
    for (const driver of drivers) {
      const { socketPath, owner } = await driver.diskSocket(id, diskId);
      rmSync(socketPath, { force: true });
      linkSync(socket, socketPath);
      if (owner) chownSync(socketPath, owner.uid, owner.gid);
    }
    return server;
  };
};
