/** shoal keypair list|import|delete. */
import { readFileSync } from 'node:fs';
import type { Command } from 'commander';
import { ShoalError } from '../../proto/error.ts';
import { printList, printOne } from '../output.ts';
import { callCompute } from '../server/compute-api.ts';
import { online, settingsOf } from './options.ts';

interface Answer {
  readonly keypair: Readonly<Record<'name' | 'type' | 'fingerprint', string>>;
}

export const keypairCommands = (program: Command): void => {
  const keypair = program.command('keypair').description('manage your public keys for servers');

  online(keypair.command('list').description('list your key pairs')).action(async (_, command: Command) => {
    const { client, format } = settingsOf(command);
    const { keypairs } = await callCompute<{ keypairs: Answer[] }>(await client(), 'GET', '/os-keypairs');
    printList(
      format,
      keypairs.map((one) => one.keypair),
      [
        { title: 'NAME', value: (row) => row.name },
        { title: 'TYPE', value: (row) => row.type },
        { title: 'FINGERPRINT', value: (row) => row.fingerprint },
      ],
    );
  });

  online(keypair.command('import <name> <file>').description('upload an SSH public key')).action(
    async (name: string, file: string, _, command: Command) => {
      const { client, format } = settingsOf(command);
      const public_key = readFileSync(file, 'utf8');
      if (public_key.includes('PRIVATE KEY'))
        throw new ShoalError('BAD_REQUEST', `Cannot upload ${file}: it is a private key. Give the .pub file`);
      printOne(
        format,
        (await callCompute<Answer>(await client(), 'POST', '/os-keypairs', { keypair: { name, public_key } }))
          .keypair,
      );
    },
  );

  online(keypair.command('delete <name>').description('delete a key pair; its servers keep the key')).action(
    async (name: string, _, command: Command) => {
      await callCompute(
        await settingsOf(command).client(),
        'DELETE',
        `/os-keypairs/${encodeURIComponent(name)}`,
      );
    },
  );
};
