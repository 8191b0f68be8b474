/** An Image service, and a folder in which real tools make its files from `disk.raw`. */
import { createHash } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import test from 'ava';
import { MiB } from '../../proto/units.ts';
import { lacking, skipIf } from '../skip.ts';
import { make } from './forms.ts';
import { serveImages, temporaryFolder } from './serve.ts';

export const withTools = skipIf(test, lacking('qemu-utils', 'libarchive-tools'));
const noise = (outputLength: number): Buffer => createHash('shake256', { outputLength }).digest();
export const disk = Buffer.concat([noise(100_000), Buffer.alloc(2 * MiB - 100_512), noise(512)]);

export const opening = async (t, parts = {}) => {
  const served = await serveImages(t, parts);
  const folder = await temporaryFolder(t);
  await writeFile(join(folder, 'disk.raw'), disk);
  const register = async (source, disk_format, container_format = 'bare') => {
    const { id } = await served.create({ disk_format, container_format });
    const answer = await served.upload(id, typeof source === 'string' ? await make(folder, source) : source);
    t.is(answer.status, 204, await answer.text());
    return id;
  };
  return {
    ...served,
    folder,
    register,
    open: async (...image) => served.images.openDisk(await register(...image)),
  };
};
