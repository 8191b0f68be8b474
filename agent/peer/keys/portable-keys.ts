/** The cluster's keys as a backup carries them. They are not wrapped: the backup's own encryption protects them. */
import type { ClusterFacts } from '../../../proto/message/peer.ts';
import { fromBase64Url } from '../../base/bytes.ts';

/** Plain data: all that a restored cluster needs to have the same CA, and to read encrypted packs and objects. */
export interface PortableKeys {
  /** The cluster secret, in base64url. */
  readonly secret: string;
  /** In base64url, oldest first. */
  readonly dataKeys: readonly string[];
}

/** A rotation changes the result, so take it after the last chunk of a backup was listed. */
export const portableKeys = (cluster: ClusterFacts): PortableKeys => ({
  secret: cluster.secret,
  dataKeys: [cluster.secret],
});

/** What `openCipher` and `openSeals` take. */
export const dataKeyOf = ({ dataKeys }: PortableKeys): Uint8Array =>
  Buffer.concat(dataKeys.map(fromBase64Url));

/** Can a cluster with the keys `own` read, as it is stored, what was encrypted under `other`? */
export const hasDataKeys = (own: PortableKeys, other: PortableKeys): boolean =>
  other.dataKeys.every((key, index) => key === own.dataKeys[index]);
