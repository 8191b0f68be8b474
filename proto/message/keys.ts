/** The cluster's keys, as `cluster.json` stores them and as hosts hand them to each other (docs/design/keys.md). */
import { type Static, Type } from 'typebox';

/** Each rotation adds a data key that is kept for ever. */
export const generationMax = 1_000;
/** Secrets whose overlaps may run at once. A token may have to be checked against each. */
export const formerSecretsMax = 8;

const Secret = Type.String({ pattern: '^[A-Za-z0-9_-]{43}$' });
const Generation = Type.Integer({ minimum: 0, maximum: generationMax });

/** What one rotation draws. Generation 0 is what the cluster was founded with. */
export const KeySet = Type.Object({
  generation: Generation,
  secret: Secret,
  /** The data keys of generations 0 to `generation`, wrapped with the secret, in base64url. */
  dataKeys: Type.String({ pattern: '^[A-Za-z0-9_-]+$', maxLength: 44 * (generationMax + 1) }),
});
export type KeySet = Static<typeof KeySet>;

/** A replaced secret, which clients may rely on until `endsAtMs`. */
export const FormerSecret = Type.Object({
  generation: Generation,
  secret: Secret,
  endsAtMs: Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER }),
});
export type FormerSecret = Static<typeof FormerSecret>;

export const HeldKeys = Type.Object({
  current: KeySet,
  /** Accepted already, but not used until the other hosts have it too. */
  next: Type.Optional(KeySet),
  /** Oldest first. */
  former: Type.Array(FormerSecret, { maxItems: formerSecretsMax }),
});
export type HeldKeys = Static<typeof HeldKeys>;

/** The answer to rpc `keys.sync`. It holds no secret. */
export const KeysReport = Type.Object({
  /** The newest generation that the host has on disk. */
  stored: Generation,
  /** It follows the rotation record as it has just read it, also with its certificate. */
  isCurrent: Type.Boolean(),
  rosterVersion: Type.Integer({ minimum: 0 }),
});
export type KeysReport = Static<typeof KeysReport>;
