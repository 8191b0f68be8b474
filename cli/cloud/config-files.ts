/** Finds and reads `clouds.yaml`, `secure.yaml` and `clouds-public.yaml` where openstacksdk does. */

import { existsSync, readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { parse } from 'yaml';
import { ShoalError } from '../../proto/error.ts';
import { decodeText } from '../../proto/text-file.ts';

export type Fields = Readonly<Record<string, unknown>>;

const isFields = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

export const fieldsOf = (value: unknown): Fields => (isFields(value) ? value : {});

/** `over` wins, key by key. */
export const merge = (under: Fields, over: Fields): Fields =>
  Object.fromEntries(
    Object.entries({ ...under, ...over }).map(([key, value]) => {
      const below = under[key];
      return [key, isFields(below) && isFields(over[key]) ? merge(below, fieldsOf(value)) : value];
    }),
  );

/** The first that exists of `named` and of `NAME.yaml`, `.yml` and `.json` along the search path. */
export const findFile = (
  name: string,
  named: string | undefined,
  env: NodeJS.ProcessEnv,
): string | undefined => {
  const configHomes = [
    env.XDG_CONFIG_HOME,
    join(env.HOME ?? homedir(), '.config'),
    (env.XDG_CONFIG_DIRS ?? '/etc/xdg').split(':')[0],
    '/etc',
  ];
  const folders = ['.', ...configHomes.flatMap((home) => (home ? join(home, 'openstack') : []))];
  const files = folders.flatMap((folder) =>
    ['yaml', 'yml', 'json'].map((end) => join(folder, `${name}.${end}`)),
  );
  return [named, ...files].find((file) => file && existsSync(file));
};

/** Throws FORBIDDEN, NOT_FOUND or BAD_REQUEST, saying what to do. */
export const readUserFile = (file: string): Buffer => {
  try {
    return readFileSync(file);
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException;
    if (code === 'EACCES')
      throw new ShoalError(
        'FORBIDDEN',
        `Cannot read ${file}: permission denied. Run the command with sudo, or get your own credentials with "sudo shoal admin clouds-yaml"`,
        { cause },
      );
    if (code === 'ENOENT') throw new ShoalError('NOT_FOUND', `Cannot read ${file}: no such file`, { cause });
    throw new ShoalError('BAD_REQUEST', `Cannot read ${file}: ${message}`, { cause });
  }
};

/** The entries below the top-level key `section`. Values stay as they were typed: `0123` is a password, not 83. */
export const readSection = (file: string | undefined, section: string): Fields => {
  if (file === undefined) return {};
  const bytes = readUserFile(file);
  try {
    const document: unknown = parse(decodeText(bytes), {
      schema: 'failsafe',
      customTags: ['null'],
      merge: true,
      uniqueKeys: false,
      // Its warnings quote the line, which may hold a password.
      logLevel: 'error',
    });
    return fieldsOf(fieldsOf(document)[section]);
  } catch (cause) {
    const why = (cause as Error).message.split('\n')[0]?.replace(/:$/, '');
    throw new ShoalError('BAD_REQUEST', `Cannot read ${file}: ${why}`, { cause });
  }
};
