/** The user's key pairs. */
import { compute } from '../api.ts';
import { type Action, destructive } from '../ui/action.ts';
import { copyable } from '../ui/copy.ts';
import { openNotice } from '../ui/dialog.ts';
import { openForm } from '../ui/form.ts';
import type { Children } from '../ui/html.ts';
import { list } from '../ui/list.ts';
import { useLive } from '../ui/live.ts';
import { page } from '../ui/page.ts';
import { mono } from '../ui/parts.ts';
import { createKeyPair, freeKeyName, type KeyPair, listKeyPairs, publicKeyField } from './key-pair.ts';
import { accessTabs } from './tabs.ts';

export const KeyPairsPage = (): Children => {
  const live = useLive(listKeyPairs);
  const nameField = { name: 'name', label: 'Name', value: freeKeyName(live.value ?? []) } as const;
  const importKey: Action = {
    label: 'Import public key',
    role: 'reader',
    run: () =>
      openForm('Import a public key', {
        fields: [nameField, { ...publicKeyField, name: 'public_key' }],
        submitLabel: 'Import',
        submit: ({ name, public_key }) => createKeyPair(name, public_key),
      }),
  };
  const generate: Action = {
    label: 'Generate key pair',
    role: 'reader',
    icon: 'plus',
    isPrimary: true,
    run: () =>
      openForm('Generate a key pair', {
        intro: 'Your browser downloads the private key. The cluster keeps no copy of it.',
        fields: [nameField],
        submitLabel: 'Generate',
        submit: ({ name }) => createKeyPair(name, ''),
      }),
  };
  return page(
    { title: 'Access', tabs: accessTabs, actions: [importKey, generate] },
    list<KeyPair>({
      live,
      noun: 'key pairs',
      keyOf: ({ name }) => name,
      columns: [
        { title: 'Name', value: ({ name }) => name },
        {
          title: 'Type',
          value: ({ type = 'ssh', public_key }) =>
            type === 'ssh' ? (public_key.split(' ')[0] ?? type) : type,
        },
        {
          title: 'Fingerprint',
          value: ({ fingerprint }) => fingerprint,
          cell: ({ fingerprint }) => mono(fingerprint),
        },
      ],
      actions: ({ name, public_key }) => [
        {
          label: 'Show public key',
          role: 'reader',
          run: () => openNotice(name, copyable('the public key', public_key)),
        },
        destructive(
          'Delete',
          name,
          'Servers that already have this key still accept it.',
          () => compute.call('DELETE /os-keypairs/:name', { name }),
          { role: 'reader' },
        ),
      ],
      empty: {
        icon: 'key',
        title: 'No key pairs yet',
        text: 'A key pair lets you log in to new servers with SSH.',
        action: importKey,
      },
    }),
  );
};
