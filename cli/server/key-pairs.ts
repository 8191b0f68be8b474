/** Key pairs, for the commands that name one. */
import type { Client } from '../client.ts';
import { type Kind, nameColumn } from '../resource/kind.ts';
import { callCompute } from '../resource/service.ts';
import { readPublicKey } from './ssh-key.ts';

type KeyPair = Readonly<Record<'id' | 'name' | 'type' | 'fingerprint', string>>;

const path = '/os-keypairs';
const pathOf = (name: string): string => `${path}/${encodeURIComponent(name)}`;
/** The API addresses a key pair by its name. */
const rowOf = ({ keypair }: { keypair: KeyPair }): KeyPair => ({ ...keypair, id: keypair.name });

export const keyPairs: Kind<KeyPair> = {
  noun: 'key pair',
  columns: [
    nameColumn,
    { title: 'TYPE', value: (row) => row.type },
    { title: 'FINGERPRINT', value: (row) => row.fingerprint },
  ],
  list: async (api) =>
    (await callCompute<{ keypairs: { keypair: KeyPair }[] }>(api, 'GET', path)).keypairs.map(rowOf),
  show: async (api, name) => rowOf(await callCompute(api, 'GET', pathOf(name))),
  remove: (api, { name }) => callCompute(api, 'DELETE', pathOf(name)),
};

export const uploadKey = async (api: Client, name: string, file: string): Promise<KeyPair> =>
  rowOf(await callCompute(api, 'POST', path, { keypair: { name, public_key: readPublicKey(file) } }));
