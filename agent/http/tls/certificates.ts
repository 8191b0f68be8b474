/**
 * The certificates that this host presents: one from the cluster's CA, and the operator's own or that of an ACME server for
 * the names that they cover. Clients that trust only the cluster's CA thus keep working beside those that use a public name.
 */

import { X509Certificate } from 'node:crypto';
import { readFile, stat } from 'node:fs/promises';
import { resolve } from 'node:path';
import { createSecureContext, type SecureContext } from 'node:tls';
import type { FindingReason } from '../../../proto/finding/reasons.ts';
import { type CheckResult, hostFinding } from '../../../proto/finding.ts';
import type { HostCertificate } from '../../../proto/rest/cluster/host-details.ts';
import { decodeText } from '../../../proto/text-file.ts';
import { checkedText } from '../../base/checked-json.ts';
import { type Files, systemFiles } from '../../base/files.ts';
import { serial } from '../../base/serial.ts';
import type { Clock } from '../../runtime/ports.ts';
import type { Certificates } from '../frontend.ts';
import { certificateFileBytesMax, certificateWarnMs } from '../limits.ts';
import { openCaCopies } from './ca-copies.ts';
import {
  type ClusterCertificate,
  isCurrent,
  issueCertificate,
  readCertificate,
  type Subject,
  writeCertificate,
} from './cluster-certificate.ts';
import type { Issuer } from './issuer.ts';
import {
  chainOf,
  endOf,
  explainFiles,
  handshakeFault,
  lacksIssuer,
  requireKeyOf,
  unfitness,
} from './own-certificate.ts';

export interface CertificateSettings extends Subject {
  readonly certificateFile?: string | undefined;
  /** Default `certificateFile`. */
  readonly keyFile?: string | undefined;
}

export interface HostCertificates extends Certificates {
  /** The CA certificate in PEM. */
  ca(): string | undefined;
  /** Renews and reloads what is due. What fails stays as it was, and shows in `findings`. */
  refresh(): Promise<void>;
  /** The certificate in use is the one that the settings ask for. */
  isUpToDate(): boolean;
  /** Keeps a copy of `ca.pem`, which now holds `text`, up to date. */
  addCopy(path: string, text: string): Promise<void>;
  /** Those in use, without their keys. */
  describe(): HostCertificate[];
  findings(): CheckResult[];
}

const refreshesWaitingMax = 64;

/** This host's copy of the certificate from an ACME server, with its key. */
export const acmeFileOf = (directory: string): string => resolve(directory, 'acme.pem');

interface Loaded {
  readonly pem: { readonly cert: string; readonly key: string };
  readonly context: SecureContext;
  readonly leaf: X509Certificate;
}

/** Throws if the key is not the certificate's. */
const load = (cert: string, key: string): Loaded => {
  const leaf = new X509Certificate(cert);
  const context = createSecureContext({ cert, key });
  requireKeyOf(leaf, key);
  return { pem: { cert, key }, leaf, context };
};

const readPem = async (file: string): Promise<string> => {
  const found = await stat(file);
  if (!found.isFile() || found.size > certificateFileBytesMax) throw new Error(`${file} is not a PEM file`);
  const text = decodeText(await readFile(file), { isLenient: true });
  if (!text.includes('-----BEGIN ')) throw new Error(`${file} is not a PEM file`);
  return text;
};

type Own = Loaded &
  ReturnType<typeof endOf> & {
    readonly chain: readonly X509Certificate[];
    readonly refusal: string | undefined;
  };

const loadOwn = async (cert: string, key: string): Promise<Own> => {
  try {
    const loaded = load(cert, key);
    const chain = chainOf(cert);
    return { ...loaded, chain, ...endOf(loaded.leaf, chain), refusal: await handshakeFault(cert, key) };
  } catch (cause) {
    throw new Error(explainFiles(cert, key, cause as Error), { cause });
  }
};

/** Why clients refuse it now. */
const faultOf = ({ leaf, chain, part, end, refusal }: Own, nowMs: number): string | undefined => {
  if (end.getTime() < nowMs) return `the ${part} in tls.certificateFile expired at ${end.toISOString()}`;
  const why = unfitness(leaf, chain, nowMs) ?? refusal;
  return why && `the certificate in tls.certificateFile ${why}`;
};

const ownFinding = (own: Own, nowMs: number): CheckResult | undefined => {
  const { leaf, part, end } = own;
  const fault = faultOf(own, nowMs);
  if (fault)
    return hostFinding(end.getTime() < nowMs ? 'CERTIFICATE_EXPIRED' : 'CERTIFICATE_NOT_LOADED', fault);
  // A short-lived certificate is renewed when a third of its life is left.
  const lifeMs = leaf.validToDate.getTime() - leaf.validFromDate.getTime();
  if (end.getTime() - nowMs > Math.min(certificateWarnMs, lifeMs / 4)) return undefined;
  return hostFinding(
    'CERTIFICATE_EXPIRING',
    `the ${part} in tls.certificateFile expires at ${end.toISOString()}`,
  );
};

/** OpenSSL's wildcard matches no label with an underscore, but that of browsers and curl does. */
const covers = ({ leaf }: Loaded, name: string): boolean =>
  !name.includes('\0') && Boolean(leaf.checkHost(name) ?? leaf.checkHost(name.replace(/^[^._]*_[^.]*/, '*')));

const describe = (source: HostCertificate['source'], { leaf }: Loaded): HostCertificate => ({
  source,
  names: leaf.subjectAltName?.split(', ').map((name) => name.replace(/^(DNS|IP Address):/, '')) ?? [],
  issuer: /^CN=(.*)/m.exec(leaf.issuer)?.[1] ?? leaf.issuer ?? '',
  expiresAtMs: leaf.validToDate.getTime(),
});

/** Presents nothing until the first `refresh`. */
export const openCertificates = async (
  {
    clock,
    settings,
    files = systemFiles,
    issue,
  }: {
    readonly clock: Pick<Clock, 'wallMs'>;
    settings(): CertificateSettings;
    readonly files?: Files;
    readonly issue?: Issuer;
  },
  directory: string,
): Promise<HostCertificates> => {
  let issued: ClusterCertificate | undefined = await readCertificate(directory, files);
  let saved = issued;
  let cluster = issued && load(issued.cert, issued.key);
  let copied: ClusterCertificate | undefined;
  const copies = openCaCopies(directory, files);
  const turns = serial('certificates', refreshesWaitingMax);
  let own: Own | undefined;
  let acme: Loaded | undefined;
  let failures: CheckResult[] = [];

  const renew = async ({ secret, newer = [], names }: Subject): Promise<void> => {
    const subject = { secret, newer, names };
    if (!issued || !isCurrent(issued, subject, clock.wallMs())) {
      issued = await issueCertificate(subject, clock.wallMs(), issue);
      cluster = load(issued.cert, issued.key);
    }
    // It is in use already, so a full disk does not stop HTTPS.
    if (saved !== issued) await writeCertificate(directory, issued, files);
    saved = issued;
    if (copied !== issued) await copies.update(issued.ca);
    copied = issued;
  };

  const reload = async ({ certificateFile, keyFile }: CertificateSettings): Promise<void> => {
    if (certificateFile === undefined) {
      own = undefined;
      return;
    }
    const cert = await readPem(resolve(directory, certificateFile));
    const key = await readPem(resolve(directory, keyFile ?? certificateFile));
    if (cert === own?.pem.cert && key === own.pem.key) return;
    const next = await loadOwn(cert, key);
    const fault =
      faultOf(next, clock.wallMs()) ??
      (lacksIssuer(next.leaf, next.chain, own?.chain ?? []) &&
        'the new file lacks the intermediate certificate');
    if (fault && own && !faultOf(own, clock.wallMs()))
      throw new Error(`${fault}, so the old one stays in use`);
    own = next;
  };

  const reloadAcme = async (): Promise<void> => {
    const stored = await files.read(acmeFileOf(directory));
    const pem = stored && checkedText(stored);
    if (pem !== acme?.pem.cert) acme = pem === undefined ? undefined : load(pem, pem);
  };

  const failureOf = (reason: FindingReason, action: string, attempt: Promise<void>): Promise<CheckResult[]> =>
    attempt.then(
      () => [],
      (error: Error) => [hostFinding(reason, `cannot ${action}: ${error.message.split('\n')[0]}`)],
    );

  return {
    ca: () => issued?.ca,
    // Clients send no server name when they connect to an IP address.
    fallback: () => (own?.leaf.subjectAltName?.includes('IP Address:') ? own : cluster)?.pem,
    forName: (name) => ([own, acme].find((each) => each && covers(each, name)) ?? cluster)?.context,
    refresh: () =>
      turns.run(async () => {
        failures = [
          ...(await failureOf('CERTIFICATE_NOT_RENEWED', 'renew the TLS certificate', renew(settings()))),
          ...(await failureOf(
            'CERTIFICATE_NOT_LOADED',
            'load tls.certificateFile and tls.keyFile',
            reload(settings()),
          )),
          ...(await failureOf('CERTIFICATE_NOT_RENEWED', 'load acme.pem', reloadAcme())),
        ];
      }),
    isUpToDate: () => issued !== undefined && isCurrent(issued, settings(), clock.wallMs()),
    addCopy: (path, text) =>
      turns.run(async () => {
        await copies.add(path, text);
        copied = undefined;
      }),
    describe: () =>
      [
        cluster && describe('cluster', cluster),
        own && describe('own', own),
        acme && describe('acme', acme),
      ].flatMap((each) => each ?? []),
    findings: () => [...failures, (own && ownFinding(own, clock.wallMs())) ?? []].flat(),
  };
};
