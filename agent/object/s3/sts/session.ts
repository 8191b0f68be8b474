/**
 * Temporary keys (AWS's Security Token Service). No host keeps any: all that there is to know of one stands in its session token,
 * sealed with a key that each host derives from the cluster's secret.
 *
 *     token = nonce, AES-256-GCM({ the key it was made with, its own id and secret, when it ends, what it is limited to })
 *
 * Whoever asks with it is who holds the key that it was made with, as that is now: a user who loses a role, or a key that is
 * deleted, takes all of its temporary keys along at once.
 */
import { createCipheriv, createDecipheriv, hash, hkdfSync } from 'node:crypto';
import type { Principal } from '../../../http/port.ts';
import type { Keyring, Secret } from '../../../peer/keys/keyring.ts';
import type { Chance, Clock } from '../../../runtime/ports.ts';
import { statementsOf } from '../../bucket-policy/decide.ts';
import type { Statement } from '../../bucket-policy/document.ts';
import { s3Error } from '../s3-error.ts';

/** Who holds a key, and what it opens. */
export interface KeyHolder {
  readonly secret: string;
  readonly principal: Principal;
  /** Of a temporary key: it opens nothing that these do not allow too. */
  readonly limits?: readonly Statement[] | undefined;
  readonly isTemporary?: true;
}

export interface SessionKey {
  readonly access: string;
  readonly secret: string;
  readonly token: string;
  readonly endsAtMs: number;
}

interface Session extends Omit<SessionKey, 'token'> {
  /** The key that it was made with. */
  readonly madeWith: string;
  /** Users may choose access keys, so that name can be another key's later. Absent before format 5. */
  readonly fingerprint?: string;
  readonly policy?: string;
}

const nonceBytes = 12;
const tagBytes = 16;
const algorithm = 'aes-256-gcm';

const fingerprintOf = ({ secret, principal: { user, scope } }: KeyHolder): string =>
  hash('sha256', JSON.stringify([secret, user.id, 'id' in scope && scope.id]), 'base64url');

const isSession = (value: unknown): value is Session =>
  typeof value === 'object' && value !== null && 'madeWith' in value && 'endsAtMs' in value;

export interface Sessions {
  /** @param policy checked before */
  make(madeWith: string, holder: KeyHolder, seconds: number, policy: string | undefined): SessionKey;
  /** Undefined: no such key, or nobody may use it now. Throws InvalidToken, ExpiredToken. */
  holderOf(access: string, token: string | undefined): Promise<KeyHolder | undefined>;
}

export const openSessions = (
  {
    clock,
    chance,
    secretOf,
  }: {
    readonly clock: Pick<Clock, 'wallMs'>;
    readonly chance: Pick<Chance, 'bytes'>;
    /** Identity's `ec2Secret`. */
    secretOf(access: string): Promise<{ readonly secret: string; readonly principal: Principal } | undefined>;
  },
  keyring: Pick<Keyring, 'held' | 'accepted'>,
  /** Resolves when the keyring can be trusted. */
  checked: () => Promise<void> = async () => {},
): Sessions => {
  const keys = new WeakMap<Secret, Uint8Array>();
  const keyOf = (from: Secret): Uint8Array => {
    const key =
      keys.get(from) ??
      new Uint8Array(
        hkdfSync('sha256', Buffer.from(from.secret, 'base64url'), '', 'shoal temporary keys', 32),
      );
    keys.set(from, key);
    return key;
  };

  const seal = (session: Session): string => {
    const nonce = chance.bytes(nonceBytes);
    const cipher = createCipheriv(algorithm, keyOf(keyring.held().current), nonce, {
      authTagLength: tagBytes,
    });
    const sealed = [cipher.update(JSON.stringify(session)), cipher.final()];
    return Buffer.concat([nonce, cipher.getAuthTag(), ...sealed]).toString('base64url');
  };
  const unsealWith = (key: Uint8Array, token: string): Session | undefined => {
    const bytes = Buffer.from(token, 'base64url');
    const [nonce, tag] = [bytes.subarray(0, nonceBytes), bytes.subarray(nonceBytes, nonceBytes + tagBytes)];
    if (tag.length < tagBytes) return undefined;
    const decipher = createDecipheriv(algorithm, key, nonce, { authTagLength: tagBytes });
    decipher.setAuthTag(tag);
    try {
      const text = Buffer.concat([decipher.update(bytes.subarray(nonceBytes + tagBytes)), decipher.final()]);
      const value: unknown = JSON.parse(text.toString());
      return isSession(value) ? value : undefined;
    } catch {
      return undefined;
    }
  };
  const unseal = (token: string): Session | undefined => {
    for (const secret of keyring.accepted().toReversed()) {
      const session = unsealWith(keyOf(secret), token);
      if (!session) continue;
      // Without a fingerprint, a replaced secret would be enough to make up a session for any access key.
      const isReplaced = secret.generation < keyring.held().current.generation;
      return isReplaced && !session.fingerprint ? undefined : session;
    }
    return undefined;
  };

  return {
    make(madeWith, holder, seconds, policy) {
      const session = {
        ...{ madeWith, fingerprint: fingerprintOf(holder), endsAtMs: clock.wallMs() + seconds * 1000 },
        // As AWS's: some clients look at the first letters.
        access: `ASIA${Buffer.from(chance.bytes(8)).toString('hex').toUpperCase()}`,
        secret: Buffer.from(chance.bytes(30)).toString('base64url'),
        ...(policy !== undefined && { policy }),
      };
      const { access, secret, endsAtMs } = session;
      return { access, secret, endsAtMs, token: seal(session) };
    },
    async holderOf(access, token) {
      if (token === undefined) return secretOf(access);
      await checked();
      const session = unseal(token);
      if (session?.access !== access) throw s3Error('InvalidToken');
      if (clock.wallMs() >= session.endsAtMs) throw s3Error('ExpiredToken');
      const holder = await secretOf(session.madeWith);
      if (holder && session.fingerprint && session.fingerprint !== fingerprintOf(holder)) return undefined;
      return (
        holder && {
          ...{ principal: holder.principal, secret: session.secret, isTemporary: true },
          ...(session.policy !== undefined && { limits: statementsOf(session.policy) }),
        }
      );
    },
  };
};
