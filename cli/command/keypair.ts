/** shoal keypair: create, import, list, show, delete. */
import { existsSync, rmSync } from 'node:fs';
import type { Command } from 'commander';
import { ShoalError } from '../../proto/error.ts';
import type { Client } from '../client.ts';
import { type Kind, nameColumn } from '../resource/kind.ts';
import { callCompute } from '../resource/service.ts';
import { addCommonVerbs, changing, verb } from '../resource/verbs.ts';
import { generateKey, readPublicKey } from '../server/ssh-key.ts';

type KeyPair = Readonly<Record<'id' | 'name' | 'type' | 'fingerprint', string>>;

const path = '/os-keypairs';
const pathOf = (name: string): string => `${path}/${encodeURIComponent(name)}`;
/** The API addresses a key pair by its name. */
const rowOf = ({ keypair }: { keypair: KeyPair }): KeyPair => ({ ...keypair, id: keypair.name });

const keyPairs: Kind<KeyPair> = {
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

const upload = async (api: Client, name: string, file: string): Promise<KeyPair> =>
  rowOf(await callCompute(api, 'POST', path, { keypair: { name, public_key: readPublicKey(file) } }));

export const keypairCommands = (program: Command): void => {
  const keypair = program.command('keypair').description('manage your public keys for servers');

  changing(
    verb(
      keypair,
      'create <name> <file>',
      'generate an SSH key in FILE and FILE.pub, and upload its public half',
    ),
    keyPairs,
    async (api, [name = '', file = '']) => {
      const files = [file, `${file}.pub`];
      const taken = files.find((each) => existsSync(each));
      if (taken) throw new ShoalError('CONFLICT', `Cannot write a new key to ${taken}: the file exists`);
      generateKey(file, 'shoal');
      return upload(api, name, `${file}.pub`).catch((thrown: unknown) => {
        // After a lost answer, the cloud may have the public half.
        if (thrown instanceof ShoalError && !thrown.retryable) for (const each of files) rmSync(each);
        throw thrown;
      });
    },
  );

  changing(
    verb(keypair, 'import <name> <file>', 'upload an SSH public key'),
    keyPairs,
    (api, [name = '', file = '']) => upload(api, name, file),
  );

  addCommonVerbs(keypair, keyPairs, 'delete key pairs; their servers keep the keys');
};
