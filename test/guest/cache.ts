/** Built images are cached under a hash of the files that describe them. */
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readdir, readFile, rm, stat } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { ensureTools } from './packages.ts';

export const cache = join(process.env.XDG_CACHE_HOME ?? join(homedir(), '.cache'), 'shoal', 'guest');

const hashOf = async (recipe: RegExp): Promise<string> => {
  const hash = createHash('sha256');
  for (const name of (await readdir(import.meta.dirname, { recursive: true })).sort()) {
    const path = join(import.meta.dirname, name);
    if (recipe.test(name) && (await stat(path)).isFile())
      hash.update(`${name}\0`).update(await readFile(path));
  }
  return hash.digest('hex').slice(0, 16);
};

/** `recipe` matches the files in this folder that the image depends on. `build` gets a scratch folder. */
export const cachedImage = async (
  recipe: RegExp,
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
