/**
 * This host's certificate from the cluster's CA. In the data directory:
 *
 *   ca.pem      the CA certificate, for clients; during a key rotation and its overlap, several
 *   tls.json    the host's certificate and key, and what they were issued for (mode 0600)
 *
 * Both are made again when they are missing or damaged.
 */

import { createHash } from 'node:crypto';
import { join, resolve } from 'node:path';
import { createSecureContext } from 'node:tls';
import { decodeCheckedJson, encodeCheckedJson } from '../../base/checked-json.ts';
import { type Files, systemFiles } from '../../base/files.ts';
import { certificateBackdateMs, certificateLifeMs, certificateRenewMs } from '../limits.ts';
import { type Issued, type IssueRequest, type Issuer, systemIssuer } from './issuer.ts';

export type Subject = Pick<IssueRequest, 'secret' | 'newer' | 'names'>;

/** The oldest CA that still counts issues the certificate, because every client trusts that one. */
export const subjectOf = (
  accepted: readonly { readonly secret: string }[],
  names: readonly string[],
): Subject => {
  const [secret = '', ...newer] = accepted.map((each) => each.secret);
  return { secret, newer, names };
};

export interface ClusterCertificate extends Issued {
  readonly version: 1;
  readonly subjectHash: string;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}

export const caFileOf = (directory: string): string => resolve(directory, 'ca.pem');
const fileOf = (directory: string): string => join(directory, 'tls.json');

const hashOf = ({ secret, newer = [], names }: Subject): string =>
  createHash('sha256')
    .update(JSON.stringify([secret, names, ...newer]))
    .digest('hex');

/** False also for one that is not valid yet, because the clock was set back. */
export const isCurrent = (held: ClusterCertificate, subject: Subject, nowMs: number): boolean =>
  held.subjectHash === hashOf(subject) &&
  nowMs >= held.notBeforeMs &&
  nowMs < held.notAfterMs - certificateRenewMs;

export const issueCertificate = async (
  subject: Subject,
  nowMs: number,
  issue: Issuer = systemIssuer,
): Promise<ClusterCertificate> => {
  const validity = { notBeforeMs: nowMs - certificateBackdateMs, notAfterMs: nowMs + certificateLifeMs };
  const issued = await issue({ ...subject, ...validity });
  return { version: 1, subjectHash: hashOf(subject), ...validity, ...issued };
};

/** Undefined if it is missing or damaged, or if `ca.pem` is. */
export const readCertificate = async (
  directory: string,
  files: Files = systemFiles,
): Promise<ClusterCertificate | undefined> => {
  const [bytes, ca] = [await files.read(fileOf(directory)), await files.read(caFileOf(directory))];
  try {
    const stored = decodeCheckedJson(bytes ?? new Uint8Array()) as ClusterCertificate;
    createSecureContext({ cert: String(stored.cert), key: String(stored.key) });
    return stored.ca === Buffer.from(ca ?? []).toString() ? stored : undefined;
  } catch {
    return undefined;
  }
};

/** Throws DISK_FULL or INTERNAL. */
export const writeCertificate = async (
  directory: string,
  issued: ClusterCertificate,
  files: Files = systemFiles,
): Promise<void> => {
  await files.write(caFileOf(directory), issued.ca);
  await files.write(fileOf(directory), encodeCheckedJson(issued), { mode: 0o600 });
};
