/** Built images are cached under a hash of the files that describe them. */
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readdir, readFile, rm, stat } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { ensureTools } from './packages.ts';

export const cache = join(process.env.XDG_CACHE_HOME ?? join(homedir(), '.cache'), 'shoal', 'guest');

const hashOf = async (recipe: readonly string[]): Promise<string> => {
  const hash = createHash('sha256');
  for (const folder of [import.meta.dirname, ...recipe])
    for (const name of (await readdir(folder, { recursive: true })).sort()) {
      const path = join(folder, name);
      if ((await stat(path)).isFile()) hash.update(`${name}\0`).update(await readFile(path));
    }
  return hash.digest('hex').slice(0, 16);
};

/** The image depends on this folder and those of `recipe`. `build` gets a scratch folder. */
export const cachedImage = async (
  recipe: readonly string[],
  tell: (line: string) => void,
  build: (work: string, image: string) => Promise<void>,
): Promise<string> => {
  const image = join(cache, `${await hashOf(recipe)}.qcow2`);
  if (existsSync(image)) return image;
  await ensureTools(tell);
  await mkdir(cache, { recursive: true });
  const work = await mkdtemp(join(cache, 'work-'));
  try {
    await build(work, image);
  } finally {
    await rm(work, { recursive: true, force: true });
  }
  return image;
};
