/** The key that `server create --ssh` installs and `server ssh` offers. Its private half never leaves this machine. */

import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import { makeFolderSync, movePath, syncPathsSync } from '../../agent/base/durable-path.ts';
import type { Report } from '../../proto/client/launch.ts';
import { hasCode, ShoalError } from '../../proto/error.ts';
import { cleanPublicKey } from '../../proto/public-key.ts';
import { decodeText } from '../../proto/text-file.ts';
import { baseCompute, type Client } from '../client.ts';

const keyName = 'id_ed25519';

export const configFolder = (): string =>
  join(process.env.XDG_CONFIG_HOME || join(homedir(), '.config'), 'shoal');
const privateKeyFile = (): string => join(configFolder(), 'key', keyName);

const pairNameOf = (publicKey: string): string =>
  `shoal-${createHash('sha256').update(publicKey.trim()).digest('hex').slice(0, 16)}`;

/** The private key file, if the key pair is shoal's own. Naming it otherwise would hide the user's default keys. */
export const ownKeyFor = (pairName: string | null): string | undefined => {
  const file = privateKeyFile();
  return existsSync(file) && pairNameOf(readFileSync(`${file}.pub`, 'utf8')) === pairName ? file : undefined;
};

/** Writes `file` and `file.pub`. Neither may exist. */
export const generateKey = (file: string, comment: string): void => {
  const { error, status, stderr } = spawnSync('ssh-keygen', [
    '-q',
    '-t',
    'ed25519',
    '-N',
    '',
    '-C',
    comment,
    '-f',
    file,
  ]);
  if (error)
    throw new ShoalError('NOT_FOUND', 'Cannot create an SSH key without ssh-keygen. Install openssh-client');
  if (status !== 0) throw new ShoalError('BAD_REQUEST', `Cannot create an SSH key: ${String(stderr).trim()}`);
  syncPathsSync(file, `${file}.pub`, dirname(file));
};

/** Both halves appear with one rename, so commands that run at the same time end up with the same key. */
const createKey = async (): Promise<void> => {
  makeFolderSync(configFolder());
  const draft = mkdtempSync(join(configFolder(), 'key-'));
  try {
    generateKey(join(draft, keyName), 'shoal');
    await movePath(draft, dirname(privateKeyFile()));
  } catch (thrown) {
    rmSync(draft, { recursive: true, force: true });
    if (!existsSync(privateKeyFile())) throw thrown;
  }
};

export const readPublicKey = (file: string): string => {
  const text = cleanPublicKey(decodeText(readFileSync(file), { isLenient: true }));
  if (!text.includes('PRIVATE KEY')) return text;
  throw new ShoalError('BAD_REQUEST', `Cannot upload ${file}: it is a private key. Give the .pub file`);
};

/** Imports the public key, by default shoal's own, unless the user has it already. Returns the key pair's name. */
export const ensureKeyPair = async (api: Client, report: Report, publicKeyFile?: string): Promise<string> => {
  if (publicKeyFile === undefined && !existsSync(privateKeyFile())) {
    await createKey();
    report({ kind: 'private key', name: privateKeyFile() });
  }
  const publicKey = readPublicKey(publicKeyFile ?? `${privateKeyFile()}.pub`).trim();
  const name = pairNameOf(publicKey);
  try {
    await baseCompute(api).call('POST /os-keypairs', { body: { keypair: { name, public_key: publicKey } } });
    report({ kind: 'key pair', name });
  } catch (thrown) {
    if (!hasCode(thrown, 'CONFLICT')) throw thrown;
  }
  return name;
};
