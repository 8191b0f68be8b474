import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { connect as connectPlain } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { connect } from 'node:tls';
import test from 'ava';
import { WebSocket, WebSocketServer } from 'ws';
import { type CertificateSettings, openCertificates } from '../../agent/http/tls/certificates.ts';
import { issueCertificate, writeCertificate } from '../../agent/http/tls/cluster-certificate.ts';
import { dayMs } from '../../proto/units.ts';
import { startApi } from '../fake/http.ts';
import { loopbackCertificate, loopbackSubject } from './loopback-certificate.ts';

const open = async (t, { isFirstStart = false } = {}) => {
  t.timeout(300_000);
  const directory = await mkdtemp(join(tmpdir(), 'shoal-tls-'));
  // Issuing starts a process, so most tests begin with a certificate on disk.
  if (!isFirstStart) await writeCertificate(directory, loopbackCertificate);
  const state = {
    nowMs: Date.now(),
    allowHttp: true,
    settings: loopbackSubject as CertificateSettings,
  };
  const reopen = () =>
    openCertificates({ clock: { wallMs: () => state.nowMs }, settings: () => state.settings }, directory);
  const certificates = await reopen();
  await certificates.refresh();
  const sockets = new WebSocketServer({ noServer: true });
  const api = await startApi(
    (http) => {
      http.serveRaw('/', async ({ origin }) => ({ body: origin }));
      http.serveUpgrade('/ws', (...request) => sockets.handleUpgrade(...request, (ws) => ws.send('hello')));
    },
    { frontend: { settings: () => state, certificates } },
  );
  t.teardown(() => rm(directory, { recursive: true }));
  t.teardown(api.stop);
  const presented = async (servername = '') => {
    const socket = connect({ host: '127.0.0.1', port: api.port, servername, rejectUnauthorized: false });
    await once(socket, 'secureConnect');
    const certificate = socket.getPeerX509Certificate();
    socket.destroy();
    return String(certificate);
  };
  return { directory, state, certificates, reopen, api, presented };
};

test('TLS: one port serves HTTPS, HTTP and WebSockets, and survives what is neither', async (t) => {
  const { api, certificates, state } = await open(t);
  const [host, { port }, ca] = ['127.0.0.1', api, certificates.ca()];
  for (const bytes of ['', '\x16', '\x16\x03\x01\x00\x02no'])
    await once(
      connectPlain(port, host)
        .on('error', () => {})
        .end(bytes)
        .resume(),
      'close',
    );
  const request = 'GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n';
  for (const [socket, origin] of [
    [connect({ host, port, ca }), 'https://a'],
    [connectPlain(port, host), 'http://a'],
  ] as const) {
    socket.write(request);
    t.true((await text(socket)).endsWith(`"${origin}"`));
  }
  state.allowHttp = false;
  t.is(String(await once(new WebSocket(`wss://${host}:${port}/ws`, { ca }), 'message')), 'hello,false');
  t.regex(String(await once(new WebSocket(`ws://${host}:${port}/ws`), 'error')), /403/);
  // Stopping does not wait for a connection that never says anything.
  await once(
    connectPlain(port, host).on('error', () => {}),
    'connect',
  );
});

test('TLS: a cluster secret always gives the same CA, since clients have stored it', async (t) => {
  const { certificates, directory } = await open(t, { isFirstStart: true });
  t.is(await readFile(join(directory, 'ca.pem'), 'utf8'), String(certificates.ca()));
  t.is(
    new X509Certificate(String(certificates.ca())).fingerprint,
    'FA:3F:13:6A:71:65:FE:AB:1B:98:B5:8C:0B:39:33:A2:6A:48:70:5F',
  );
  t.is((await stat(join(directory, 'tls.json'))).mode & 0o777, 0o600);
});

test('TLS: the certificate is kept over a restart, and replaced when it is due or damaged', async (t) => {
  const { certificates, state, presented, reopen, directory } = await open(t);
  const first = await presented();
  state.nowMs += 59 * dayMs;
  await certificates.refresh();
  t.is((await reopen()).fallback()?.cert, first);
  state.nowMs += 2 * dayMs;
  await certificates.refresh();
  t.true(new X509Certificate(await presented()).validToDate.getTime() > state.nowMs + 89 * dayMs);
  await writeFile(join(directory, 'tls.json'), '{"cert": 1');
  const restarted = await reopen();
  await restarted.refresh();
  t.truthy(restarted.fallback());
});

test('TLS: the operator’s certificate serves its names, and a broken replacement changes nothing', async (t) => {
  const { certificates, state, presented, directory } = await open(t);
  const cluster = await presented();
  const [old, next] = await Promise.all([
    issueCertificate({ secret: 'BBBB', names: ['cloud.test'] }, Date.now()),
    issueCertificate({ secret: 'BBBB', names: ['cloud.test', '127.0.0.1'] }, Date.now() - 85 * dayMs),
  ]);
  const put = async (name, pem) => {
    await writeFile(join(directory, name), pem);
    await certificates.refresh();
  };
  state.settings = { ...state.settings, certificateFile: 'own.pem', keyFile: 'own.key' };
  await put('own.pem', old.cert);
  await put('own.key', old.key);
  t.deepEqual(
    [await presented('cloud.test'), await presented('host.test'), await presented()],
    [old.cert, cluster, cluster],
  );
  await put('own.pem', next.cert);
  t.is(await presented('cloud.test'), old.cert);
  t.regex(
    certificates
      .findings()
      .map(({ reason, text }) => `${reason} ${text}`)
      .join(),
    /^CERTIFICATE_NOT_LOADED cannot load tls.certificateFile.*mismatch/,
  );
  await put('own.key', next.key);
  t.deepEqual([await presented('cloud.test'), await presented()], [next.cert, next.cert]);
  t.regex(
    certificates
      .findings()
      .map(({ reason, text }) => `${reason} ${text}`)
      .join(),
    /^CERTIFICATE_EXPIRING the certificate in tls.certificateFile expires at/,
  );
});
