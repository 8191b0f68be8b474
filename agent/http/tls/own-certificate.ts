/** Judges a certificate from the operator or an ACME server as a client would, and says in plain words what is wrong. */

import { createPrivateKey, X509Certificate } from 'node:crypto';
import { duplexPair } from 'node:stream';
import { connect, createSecureContext, TLSSocket } from 'node:tls';

const serverPurposes = ['1.3.6.1.5.5.7.3.1', '2.5.29.37.0'];
/** The DER of prime-field (1.2.840.10045.1.1), which only a curve that is spelled out has. */
const primeField = Buffer.from('06072a8648ce3d0101', 'hex');
const keyTypes = ['rsa', 'rsa-pss', 'ed25519', 'prime256v1', 'secp384r1', 'secp521r1'];

/** The certificates of a PEM text, in their order. */
export const chainOf = (pem: string): X509Certificate[] =>
  (pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? []).map(
    (each) => new X509Certificate(each),
  );

/**
 * When clients stop accepting the chain, and which part of it ends then. Only the leaf's own issuer counts: a link
 * further up may be a cross-signature that clients do without.
 */
export const endOf = (
  leaf: X509Certificate,
  chain: readonly X509Certificate[],
): { readonly part: string; readonly end: Date } => {
  const ends = chain.filter((each) => leaf.checkIssued(each)).map((each) => each.validToDate.getTime());
  return ends.length > 0 && Math.max(...ends) < leaf.validToDate.getTime()
    ? { part: 'intermediate certificate', end: new Date(Math.max(...ends)) }
    : { part: 'certificate', end: leaf.validToDate };
};

const hasSigned = (issuer: X509Certificate, signed: X509Certificate): boolean =>
  issuer.subject === signed.issuer && signed.verify(issuer.publicKey);

/** Clients trust a self-signed certificate directly or not at all, whatever its signature and constraints. */
const isRoot = (each: X509Certificate): boolean => each.subject === each.issuer;

/** A root may be left out, so only an earlier chain shows that the leaf's issuer is none. */
export const lacksIssuer = (
  leaf: X509Certificate,
  chain: readonly X509Certificate[],
  earlier: readonly X509Certificate[],
): boolean =>
  !chain.some((each) => hasSigned(each, leaf)) &&
  earlier.some((each) => hasSigned(each, leaf) && !isRoot(each));

const isWeaklySigned = (each: X509Certificate): boolean =>
  !isRoot(each) && /md[245]|sha1/i.test(each.signatureAlgorithm ?? '');

/** Why clients refuse a certificate that has not expired. */
export const unfitness = (
  leaf: X509Certificate,
  chain: readonly X509Certificate[],
  nowMs: number,
): string | undefined => {
  const { validFromDate, keyUsage } = leaf;
  if (validFromDate.getTime() > nowMs) return `is not valid before ${validFromDate.toISOString()}`;
  if (keyUsage && !keyUsage.some((purpose) => serverPurposes.includes(purpose)))
    return 'is not for servers: its extended key usage lacks serverAuth';
  if (leaf.raw.includes(primeField)) return 'has explicit curve parameters: use a key with a named curve';
  const { asymmetricKeyType, asymmetricKeyDetails } = leaf.publicKey;
  const type = asymmetricKeyDetails?.namedCurve ?? asymmetricKeyType ?? 'unknown';
  if (!keyTypes.includes(type))
    return `has a key of type ${type}, which clients do not accept: use RSA, P-256 or P-384`;
  if (isWeaklySigned(leaf)) return `is signed with ${leaf.signatureAlgorithm}: have it signed with SHA-256`;
  const signers = chain.filter((each) => hasSigned(each, leaf));
  if (signers.length > 0 && signers.every((each) => isWeaklySigned(each) || !(each.ca || isRoot(each))))
    return 'has an intermediate certificate that is no CA, or is signed with SHA-1 or MD5';
  if (signers.length > 0 && signers.every((each) => each.validFromDate.getTime() > nowMs))
    return 'has an intermediate certificate that is not valid yet';
  const namesakes = chain.filter((each) => each.subject === leaf.issuer && each.subject !== leaf.subject);
  if (namesakes.length > 0 && signers.length === 0)
    return 'was not signed by the certificate of its issuer in that file: use the chain that came with it';
  return undefined;
};

/** The callers judge these by their own clock. */
const timeFaults = ['CERT_HAS_EXPIRED', 'CERT_NOT_YET_VALID'];

/**
 * What `unfitness` has no words for, such as a name constraint. A client in memory, which trusts the leaf's issuer or
 * else the leaf, tries a handshake.
 */
export const handshakeFault = async (cert: string, key: string): Promise<string | undefined> => {
  const [leaf, secureContext] = [new X509Certificate(cert), createSecureContext({ cert, key })];
  const signers = chainOf(cert).filter((each) => hasSigned(each, leaf));
  const ca = (signers.length > 0 ? signers : [leaf]).map(String);
  const [socket, far] = duplexPair();
  const server = new TLSSocket(far, { isServer: true, secureContext });
  const trust = createSecureContext({ ca, allowPartialTrustChain: true });
  const client = connect({ socket, secureContext: trust, checkServerIdentity: () => undefined });
  const error = await new Promise<NodeJS.ErrnoException | undefined>((resolve) => {
    for (const end of [client, server]) end.on('error', resolve);
    client.once('secureConnect', () => resolve(undefined));
  });
  for (const end of [client, server]) end.destroy();
  if (!error || timeFaults.includes(error.code ?? '')) return undefined;
  return `is refused by clients, for itself or its issuer: ${error.message.split('\n')[0]}`;
};

const mismatch = 'ERR_OSSL_X509_KEY_VALUES_MISMATCH';

/** OpenSSL compares a key only with a certificate of its type, and so takes an EC key with an RSA certificate. */
export const requireKeyOf = (leaf: X509Certificate, key: string): void => {
  if (!leaf.checkPrivateKey(createPrivateKey(key)))
    throw Object.assign(new Error('the key belongs to another certificate'), { code: mismatch });
};

/** OpenSSL's own text is only a code. */
export const explainFiles = (cert: string, key: string, error: NodeJS.ErrnoException): string => {
  if (/^(-----BEGIN ENCRYPTED |Proc-Type: 4,ENCRYPTED)/m.test(key))
    return 'the key has a passphrase. Remove it with "openssl pkey"';
  if (!key.includes('PRIVATE KEY-----'))
    return 'there is no private key in tls.keyFile or tls.certificateFile';
  if (error.code !== mismatch) return `a file is incomplete or unusable (${error.message})`;
  const privateKey = createPrivateKey(key);
  return chainOf(cert).some((each) => each.checkPrivateKey(privateKey))
    ? "the chain is in the wrong order. Put the host's certificate first"
    : 'there is a mismatch: the key belongs to another certificate';
};
