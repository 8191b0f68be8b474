/** JSON values that outlive a run. */
import { hash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';

export const cacheFolder = resolve('.cache/mutate');
mkdirSync(cacheFolder, { recursive: true });

const pathOf = (key: unknown): string => join(cacheFolder, hash('sha256', JSON.stringify(key)));

export const recall = <T>(key: unknown): T | undefined =>
  existsSync(pathOf(key)) ? JSON.parse(readFileSync(pathOf(key), 'utf8')) : undefined;

export const remember = <T>(key: unknown, value: T): T => {
  writeFileSync(`${pathOf(key)}.new`, JSON.stringify(value));
  renameSync(`${pathOf(key)}.new`, pathOf(key));
  return value;
};

export const cached = async <T>(key: unknown, make: () => Promise<T>): Promise<T> =>
  recall<T>(key) ?? remember(key, await make());
