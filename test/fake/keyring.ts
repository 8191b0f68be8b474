import { openKeyring } from '../../agent/peer/keys/keyring.ts';

/** The keyring of a cluster that has never rotated its keys. */
export const fixedKeyring = (secret: Uint8Array) =>
  openKeyring({ clock: { wallMs: () => 0 }, save: async () => {} }, {
    secret: Buffer.from(secret).toString('base64url'),
  } as never);
