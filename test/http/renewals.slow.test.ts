/** Gives each trait to a certificate and to its issuer. From files and from ACME alike, a real client has the last word. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { duplexPair } from 'node:stream';
import { connect, createSecureContext, TLSSocket } from 'node:tls';
import test from 'ava';
import { type KeyPair, openRenewal } from '../../agent/cluster/acme/renewal.ts';
import { openCertificates } from '../../agent/http/tls/certificates.ts';
import { writeCertificate } from '../../agent/http/tls/cluster-certificate.ts';
import { dayMs } from '../../proto/units.ts';
import { fakeRuntime } from '../fake/http.ts';
import { fakeCluster } from '../fake/members.ts';
import { fakeTables } from '../fake/tables.ts';
import { loopbackCertificate, loopbackSubject } from './loopback-certificate.ts';

interface Trait {
  readonly key?: string;
  readonly digest?: string;
  /** From now. */
  readonly days?: readonly [first: number, last: number];
  readonly extension?: string;
}

const name = 'cloud.test';
const work = mkdtempSync(join(tmpdir(), 'shoal-renewals-'));
test.after.always(() => rmSync(work, { recursive: true }));
const write = (file: string, text: string): void => writeFileSync(join(work, file), text);
const read = (file: string): string => readFileSync(join(work, file), 'utf8');
const openssl = (words: string): unknown =>
  execFileSync('openssl', words.split(' '), { cwd: work, stdio: 'pipe' });

const curve = (name: string): string => `ec -pkeyopt ec_paramgen_curve:${name}`;
const stamp = (days: number): string =>
  new Date(Date.now() + days * dayMs).toISOString().replace(/\..*Z/, 'Z').replace(/[-T:]/g, '');

write(
  'ca.cnf',
  '[ca]\ndefault_ca=own\n[own]\ndatabase=index\nserial=serial\nnew_certs_dir=.\npolicy=any\n[any]\ncommonName=supplied\n',
);
openssl(`req -x509 -newkey ${curve('P-256')} -noenc -keyout root.key -subj /CN=root -days 900 -out root.pem`);

const issue = (file: string, by: string, usual: string, trait: Trait): KeyPair => {
  const { key = curve('P-256'), digest = 'sha256', days = [-1, 90], extension = '' } = trait;
  write('index', '');
  write('extensions', `${usual}\n${extension}\n`);
  openssl(`req -new -newkey ${key} -noenc -keyout ${file}.key -subj /CN=${file} -out request`);
  const terms = `-md ${digest} -startdate ${stamp(days[0])} -enddate ${stamp(days[1])} -extfile extensions`;
  openssl(
    `ca -config ca.cnf -batch -notext -rand_serial -cert ${by}.pem -keyfile ${by}.key ${terms} -in request -out ${file}.pem`,
  );
  return { cert: read(`${file}.pem`), key: read(`${file}.key`) };
};

const chainWith = (ofLeaf: Trait, ofIssuer: Trait = {}): KeyPair => {
  const issuer = issue('issuer', 'root', 'basicConstraints=critical,CA:TRUE', ofIssuer);
  const { cert, key } = issue('leaf', 'issuer', `subjectAltName=DNS:${name}`, ofLeaf);
  return { cert: cert + issuer.cert, key };
};

const curves = ['P-256', 'P-384', 'P-521', 'P-256 -pkeyopt ec_param_enc:explicit'].map(curve);
const traits: Trait[] = [
  ...['rsa:1024', 'rsa:2048', 'ed25519', ...curves].map((key) => ({ key })),
  ...['sha1', 'sha512'].map((digest) => ({ digest })),
  { days: [-90, -1] },
  { days: [1, 90] },
  ...[
    'basicConstraints=CA:FALSE',
    'basicConstraints=CA:TRUE,pathlen:0',
    ...['digitalSignature', 'keyCertSign', 'cRLSign'].map((usage) => `keyUsage=critical,${usage}`),
    ...['serverAuth', 'clientAuth', 'anyExtendedKeyUsage'].map((usage) => `extendedKeyUsage=${usage}`),
    ...['permitted', 'excluded'].flatMap((rule) =>
      [name, 'other.test'].map((each) => `nameConstraints=critical,${rule};DNS:${each}`),
    ),
    ...['', 'critical,'].map((mark) => `1.3.6.1.4.1.32473.1=${mark}ASN1:NULL`),
  ].map((extension) => ({ extension })),
];
/** TLS cannot use these, although a CA can. */
const leafKeys = ['ed448', ...['P-224', 'secp256k1', 'sect283k1'].map(curve)];

const good = chainWith({});
const sibling = issue('leaf', 'issuer', `subjectAltName=DNS:${name}`, {});
const typed = [good, ...['rsa:2048', 'ed25519'].map((key) => chainWith({ key }))];
const renewals: (readonly [string, KeyPair])[] = [
  ...[...traits, ...leafKeys.map((key) => ({ key }))].map(
    (trait) => [`a leaf with ${JSON.stringify(trait)}`, chainWith(trait)] as const,
  ),
  ...traits.map((trait) => [`an issuer with ${JSON.stringify(trait)}`, chainWith({}, trait)] as const),
  ...typed.flatMap(({ cert }, at) =>
    typed.map(({ key }, other) => [`certificate ${at} with key ${other}`, { cert, key }] as const),
  ),
  ['no issuer', sibling],
];

/** By a client that trusts only the root. */
const isAccepted = (pair: KeyPair): Promise<boolean> =>
  new Promise<boolean>((resolve) => {
    const [near, far] = duplexPair();
    const refuse = (): void => resolve(false);
    new TLSSocket(far, { isServer: true, secureContext: createSecureContext(pair) }).on('error', refuse);
    connect({ socket: near, servername: name, ca: read('root.pem') }, () => resolve(true)).on(
      'error',
      refuse,
    );
  }).catch(() => false);

/** Each opens a host without a certificate. Its function gives it one, and returns the one in use and health's words. */
const sources: Record<string, () => Promise<(pair: KeyPair) => Promise<[string | undefined, string]>>> = {
  async files() {
    const directory = mkdtempSync(join(work, 'host-'));
    await writeCertificate(directory, loopbackCertificate);
    const settings = () => ({ ...loopbackSubject, certificateFile: '../own.pem', keyFile: '../own.key' });
    const certificates = await openCertificates({ clock: { wallMs: Date.now }, settings }, directory);
    const seen = new Map<unknown, string>();
    return async ({ cert, key }) => {
      write('own.pem', cert);
      write('own.key', key);
      await certificates.refresh();
      const context = certificates.forName(name);
      if (!seen.has(context)) seen.set(context, cert);
      return [seen.get(context), certificates.findings()[0]?.text ?? ''];
    };
  },
  async ACME() {
    let [offered, generation] = [good, 0];
    let installed: string | undefined;
    const renewal = openRenewal({
      runtime: {
        ...fakeRuntime(),
        clock: { wallMs: Date.now, monotonicMs: () => generation * dayMs },
        timers: { after: () => () => {} },
      },
      members: fakeCluster(['a']).membersOf('a'),
      states: fakeTables().registers({ name: 'acme' }),
      getJson: async () => ({}),
      register: async () => {},
      order: async () => offered,
      async install({ cert }) {
        installed = cert;
      },
    });
    return async (pair) => {
      offered = pair;
      const wanted = { directory: 'https://acme.test/', names: [name], generation: ++generation };
      await renewal.reconcile(wanted, AbortSignal.any([]));
      return [installed, renewal.findings()[0]?.text ?? ''];
    };
  },
};

for (const [source, open] of Object.entries(sources))
  test.serial(
    `${source}: what a client refuses is a finding and replaces nothing, and all else is taken`,
    async (t) => {
      const wrong: string[] = [];
      const verdicts = new Set<boolean>();
      for (const [what, pair] of renewals) {
        const [put, isFit] = [await open(), await isAccepted(pair)];
        verdicts.add(isFit);
        await put(good);
        const [served, said] = await put(pair);
        if (served !== (isFit ? pair : good).cert || (said === '') !== isFit) wrong.push(`${what}: ${said}`);
        // Only an earlier chain shows that an issuer is no root.
        const [, saidOfFirst] = await (await open())(pair);
        if (what !== 'no issuer' && (saidOfFirst === '') !== isFit)
          wrong.push(`first, ${what}: ${saidOfFirst}`);
      }
      t.deepEqual(wrong, []);
      t.is(verdicts.size, 2);
    },
  );
