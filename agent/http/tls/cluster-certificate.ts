/**
 * This host's certificate from the cluster's CA. In the data directory:
 *
 *   ca.pem      the CA certificate, for clients; during a key rotation and its overlap, several
 *   tls.json    the host's certificate and key, and what they were issued for (mode 0600)
 *
 * Both are made again when they are missing or damaged.
 */
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { createSecureContext } from 'node:tls';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { writeFileAtomic } from '../../base/atomic-file.ts';
import { certificateBackdateMs, certificateLifeMs, certificateRenewMs, issueTimeoutMs } from '../limits.ts';

export interface IssueRequest {
  /** The cluster secret, in base64url. */
  readonly secret: string;
  /** Newer secrets, oldest first, whose CAs clients should trust too. */
  readonly newer?: readonly string[];
  /** IP addresses and DNS names. */
  readonly names: readonly string[];
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}

/** All in PEM. */
export interface Issued {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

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

export const issueCertificate = async (subject: Subject, nowMs: number): Promise<ClusterCertificate> => {
  const validity = { notBeforeMs: nowMs - certificateBackdateMs, notAfterMs: nowMs + certificateLifeMs };
  const script = fileURLToPath(new URL('./issue-process.ts', import.meta.url));
  const running = promisify(execFile)(process.execPath, ['--no-warnings', script], {
    timeout: issueTimeoutMs,
  });
  // If the process ends early, its exit status tells why.
  running.child.stdin?.on('error', () => {}).end(JSON.stringify({ ...subject, ...validity }));
  const issued = JSON.parse((await running).stdout) as Issued;
  return { version: 1, subjectHash: hashOf(subject), ...validity, ...issued };
};

/** Undefined if it is missing or damaged, or if `ca.pem` is. */
export const readCertificate = async (directory: string): Promise<ClusterCertificate | undefined> => {
  try {
    const stored = JSON.parse(await readFile(fileOf(directory), 'utf8')) as ClusterCertificate;
    createSecureContext({ cert: String(stored.cert), key: String(stored.key) });
    return stored.ca === (await readFile(caFileOf(directory), 'utf8')) ? stored : undefined;
  } catch {
    return undefined;
  }
};

/** Throws DISK_FULL or INTERNAL. */
export const writeCertificate = async (directory: string, issued: ClusterCertificate): Promise<void> => {
  await writeFileAtomic(caFileOf(directory), issued.ca);
  await writeFileAtomic(fileOf(directory), JSON.stringify(issued), { mode: 0o600 });
};
