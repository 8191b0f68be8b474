import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { openCertificates } from '../../agent/http/tls/certificates.ts';
import { issueCertificate, writeCertificate } from '../../agent/http/tls/cluster-certificate.ts';
import { dayMs } from '../../proto/units.ts';
import { loopbackCertificate, loopbackSubject } from './loopback-certificate.ts';

interface Pair {
  readonly cert: string;
  readonly key: string;
}

const work = mkdtempSync(join(tmpdir(), 'shoal-own-'));
test.after.always(() => rmSync(work, { recursive: true }));

const openssl = (words: string): string =>
  execFileSync('openssl', words.split(' '), { cwd: work, encoding: 'utf8', stdio: 'pipe' });

const p256 = 'ec -pkeyopt ec_paramgen_curve:P-256';

const make = (name: string, days: number, more = '', type = p256): Pair => {
  const key = `-newkey ${type} -noenc -keyout ${name}.key`;
  openssl(`req -x509 ${key} -subj /CN=${name} -days ${days} -out ${name}.pem${more}`);
  const read = (type: string): string => readFileSync(join(work, `${name}.${type}`), 'utf8');
  return { cert: read('pem'), key: read('key') };
};

const signed = (ca: string): string => ` -CA ${ca}.pem -CAkey ${ca}.key -addext subjectAltName=IP:127.0.0.1`;
const issuer = make('issuer', 90);
const brief = make('brief', 10);
const good = make('good', 60, signed('issuer'));
const orphan = make('orphan', 60, signed('brief'));
const client = make('client', 60, `${signed('issuer')} -addext extendedKeyUsage=clientAuth`);

const open = async (t: ExecutionContext) => {
  t.timeout(300_000);
  const directory = mkdtempSync(join(work, 'host-'));
  await writeCertificate(directory, loopbackCertificate);
  // Ahead of the certificates that a test makes later.
  const startMs = Date.now() + 600_000;
  let nowMs = startMs;
  const settings = () => ({ ...loopbackSubject, certificateFile: 'own.pem', keyFile: 'own.key' });
  const certificates = await openCertificates({ clock: { wallMs: () => nowMs }, settings }, directory);
  const put = async ({ cert, key }: Pair, day = 0) => {
    nowMs = startMs + day * dayMs;
    writeFileSync(join(directory, 'own.pem'), cert);
    writeFileSync(join(directory, 'own.key'), key);
    await certificates.refresh();
    const said = certificates.findings().map(({ reason, text }) => `${reason} ${text}`);
    return { served: certificates.fallback()?.cert, said: said.join() };
  };
  return Object.assign(put, { forName: certificates.forName });
};

test('own certificate: files that clients would refuse never replace a good one, and are explained', async (t) => {
  const put = await open(t);
  const early = await issueCertificate({ secret: 'BBBB', names: ['127.0.0.1'] }, Date.now() + 30 * dayMs);
  t.deepEqual(await put(good), { served: good.cert, said: '' });
  for (const [pair, words] of [
    [early, /is not valid before/],
    [brief, /the certificate .* expired at/],
    [{ ...orphan, cert: orphan.cert + brief.cert }, /the intermediate certificate .* expired at/],
    [client, /is not for servers/],
    [{ ...good, cert: issuer.cert + good.cert }, /wrong order/],
    [{ ...good, key: orphan.key }, /belongs to another certificate/],
    [{ ...good, key: openssl('pkey -in good.key -aes128 -passout pass:secret') }, /has a passphrase/],
    [{ ...good, key: good.cert }, /no private key/],
    [{ ...good, cert: good.cert + issuer.cert.slice(0, 200) }, /incomplete/],
  ] as const) {
    const { served, said } = await put(pair, 20);
    t.is(served, good.cert, String(words));
    t.regex(said, words);
  }
  t.deepEqual(await put(early, 31), { served: early.cert, said: '' });
});

test('own certificate: health names a fault of the one in use, and warns before its issuer expires', async (t) => {
  const put = await open(t);
  t.regex((await put(client)).said, /^CERTIFICATE_NOT_LOADED .* is not for servers/);
  const chained = { ...orphan, cert: orphan.cert + brief.cert };
  t.deepEqual(await put(chained), { served: chained.cert, said: '' });
  t.regex((await put(chained, 5)).said, /^CERTIFICATE_EXPIRING the intermediate certificate/);
  t.regex((await put(chained, 11)).said, /^CERTIFICATE_EXPIRED the intermediate certificate/);
  const padded = { ...good, cert: good.cert + issuer.cert + brief.cert };
  t.deepEqual(await put(padded, 11), { served: padded.cert, said: '' });
});

test('own certificate: a renewal that clients cannot verify does not replace a good one', async (t) => {
  const put = await open(t);
  const chained = ({ cert, key }: Pair, chain: Pair): Pair => ({ cert: cert + chain.cert, key });
  const former = make('middle', 80, ' -CA issuer.pem -CAkey issuer.key');
  const middle = make('middle', 80, ' -CA issuer.pem -CAkey issuer.key');
  const first = chained(make('first', 60, signed('middle')), middle);
  const next = make('next', 60, signed('middle'));
  const spelled = make('spelled', 60, signed('middle'), `${p256} -pkeyopt ec_param_enc:explicit`);
  await put(first);
  for (const [pair, words] of [
    [next, /lacks the intermediate certificate/],
    [chained(next, former), /was not signed by/],
    [chained(spelled, middle), /explicit curve parameters/],
  ] as const) {
    const { served, said } = await put(pair);
    t.is(served, first.cert, String(words));
    t.regex(said, words);
  }
  // A chain may hold both keys of an issuer, and a root may be left out.
  for (const pair of [chained(chained(next, former), middle), chained(good, issuer), good])
    t.deepEqual(await put(pair), { served: pair.cert, said: '' });
});

test('own certificate: the signature of one that clients trust directly does not count', async (t) => {
  const put = await open(t);
  const pinned = make('pinned', 60, ' -sha1 -addext subjectAltName=IP:127.0.0.1');
  t.deepEqual(await put(pinned), { served: pinned.cert, said: '' });
});

test('own certificate: a wildcard covers one label, also with an underscore', async (t) => {
  const put = await open(t);
  await put(make('wild', 60, ' -addext subjectAltName=DNS:*.example.org,DNS:a-b.example.net'));
  const names = ['a_b.example.org', 'A.example.org', 'a_b.c.example.org', 'a_b.example.net', 'example.org'];
  t.deepEqual(
    names.filter((name) => put.forName(name) === put.forName('a.example.org')),
    names.slice(0, 2),
  );
});

test('own certificate: one that lives for a day is no finding until its renewal is overdue', async (t) => {
  const put = await open(t);
  const daily = make('daily', 1, signed('issuer'));
  t.is((await put(daily, 0.7)).said, '');
  t.regex((await put(daily, 0.8)).said, /^CERTIFICATE_EXPIRING/);
});

test("the cluster's certificate has an IPv6 address in whichever way it is written", async (t) => {
  // Each run of zero groups is left out in turn, with each form of the last four bytes and of the digits.
  const names: string[] = [];
  for (let from = 0; from <= 8; from++)
    for (let to = from; to <= 8; to++)
      for (const isDotted of to <= 6 ? [false, true] : [false]) {
        const tag = (0xa0 + names.length).toString(16);
        const group = names.length % 3 === 0 ? tag.toUpperCase().padStart(4, '0') : tag;
        const groups = [...Array(6).fill(group), ...(isDotted ? ['192.0.2.3'] : [group, group])];
        names.push(
          from === to
            ? groups.join(':')
            : `${groups.slice(0, from).join(':')}::${groups.slice(to).join(':')}`,
        );
      }
  names.push('::ffff:192.0.2.4');
  const leaf = new X509Certificate((await issueCertificate({ secret: 'BBBB', names }, Date.now())).cert);
  t.deepEqual(
    names.filter((name) => !leaf.checkIP(name)),
    [],
  );
});
