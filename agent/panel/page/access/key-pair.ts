/** SSH key pairs. They belong to the user, whatever the project. */

import { cleanPublicKey } from '../../../../proto/public-key.ts';
import type { KeyPair } from '../../../../proto/rest/compute/key-pair.ts';
import { compute } from '../api.ts';
import { session } from '../session.ts';
import { saveFile } from '../ui/copy.ts';

export type { KeyPair };

const downloadedKey = (name: string): string => `shoal.key-file.${session().user.id}.${name}`;

export const listKeyPairs = async (): Promise<KeyPair[]> =>
  (await compute.list('GET /os-keypairs')).map(({ keypair }) => keypair);

/** Without a public key, the cluster generates the pair and the browser saves the private key. */
export const createKeyPair = async (name: string, publicKey: string): Promise<void> => {
  const { keypair } = await compute.call('POST /os-keypairs', {
    body: {
      keypair: { name, public_key: cleanPublicKey(publicKey).trim() || undefined },
    },
  });
  if (keypair.private_key === undefined) return localStorage.removeItem(downloadedKey(name));
  saveFile(`${name}.pem`, keypair.private_key);
  localStorage.setItem(downloadedKey(name), `${name}.pem`);
};

/** The name of the private key's file, if this browser downloaded it. */
export const keyFileOf = (name: string | null): string | null =>
  name && localStorage.getItem(downloadedKey(name));

export const freeKeyName = (pairs: readonly KeyPair[]): string => {
  const base = `${session().user.name.replace(/\W+/g, '') || 'my'}-key`;
  let name = base;
  for (let number = 2; pairs.some((pair) => pair.name === name); number++) name = `${base}-${number}`;
  return name;
};

export const publicKeyField = {
  label: 'Public key',
  type: 'textarea',
  hint: 'The content of a file such as ~/.ssh/id_ed25519.pub.',
  errors: /public.key|fingerprint|data is invalid/i,
  check: (text: string) =>
    text.includes('PRIVATE KEY') && 'This is your private key. Paste the .pub file instead.',
} as const;
