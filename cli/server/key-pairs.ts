/** Key pairs, for the commands that name one. */
import type { KeyPair } from '../../proto/rest/compute/key-pair.ts';
import type { Client } from '../client.ts';
import { type Kind, nameColumn } from '../resource/kind.ts';
import { readPublicKey } from './ssh-key.ts';

/** The API addresses a key pair by its name. */
type Row = KeyPair & { readonly id: string };
const rowOf = ({ keypair }: { keypair: KeyPair }): Row => ({ ...keypair, id: keypair.name });

export const keyPairs: Kind<Row> = {
  noun: 'key pair',
  columns: [
    nameColumn,
    { title: 'TYPE', value: (row) => row.type },
    { title: 'FINGERPRINT', value: (row) => row.fingerprint },
  ],
  list: async (api) => (await api.compute.list('GET /os-keypairs')).map(rowOf),
  show: async (api, name) => rowOf(await api.compute.call('GET /os-keypairs/:name', { name })),
  remove: (api, { name }) => api.compute.call('DELETE /os-keypairs/:name', { name }),
};

export const uploadKey = async (api: Client, name: string, file: string): Promise<Row> =>
  rowOf(
    await api.compute.call('POST /os-keypairs', {
      body: { keypair: { name, public_key: readPublicKey(file) } },
    }),
  );
