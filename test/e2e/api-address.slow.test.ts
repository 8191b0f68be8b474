/** Three real agents on one LAN with the cluster's one address, real clients, and pebble as the ACME server. */
import { execFileSync, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'node:tls';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import test from 'ava';
import { parse } from 'yaml';
import { GiB, minuteMs } from '../../proto/units.ts';
import { current, makeHost } from '../agents/host.ts';
import { openUser } from '../chaos/client.ts';
import { namespacesMissing, openNamespaces, withParent } from '../chaos/network.ts';
import { lacking, skipIf } from '../skip.ts';
import { until } from '../until.ts';
import { must, openstackProgram, run, shoalBin } from './cloud.ts';

const missing = lacking('iputils-arping', 'nftables', 'pebble', 'openssl', 'python3-openstackclient');
const step = skipIf(test.serial, missing || (await namespacesMissing()));
const directory = mkdtempSync(join(tmpdir(), 'shoal-address-'));
const cleanUp = new AsyncDisposableStack();
cleanUp.defer(() => rmSync(directory, { recursive: true }));
test.after.always(() => cleanUp.disposeAsync());

const hosts = [];
const [pebbleCert, pebbleKey] = ['pebble.pem', 'pebble.key'].map((name) => join(directory, name));
let network: Awaited<ReturnType<typeof openNamespaces>>;
let user: ReturnType<typeof openUser>;
let credentials: { accessKeyId: string; secretAccessKey: string };
let address: string;

const ip = (words) => String(execFileSync('ip', words.split(' ')));
const cable = ({ index }, state) => ip(`link set sc${process.pid}h${index} ${state}`);
const inKernel = ({ index }, wanted = address) =>
  ip(`-n sc${process.pid}-${index} -o address show to ${wanted}`) !== '';
const slowly = { withinMs: minuteMs, everyMs: 200 };
const cloudsFile = () => join(hosts[0].dataDir, 'clouds.yaml');
const clientEnv = () => ({ OS_CLIENT_CONFIG_FILE: cloudsFile(), OS_CLOUD: 'shoal', no_proxy: '*' });
const openstack = async (words) => must(words, await run(openstackProgram, words.split(' '), clientEnv()));

const addHost = async (index) => {
  const place = await network.addHost(index);
  const prefix = [...place.prefix, 'env', 'no_proxy=*', `NODE_EXTRA_CA_CERTS=${pebbleCert}`];
  const settings = { index, place: { ...place, prefix }, directory, capacityBytes: 4 * GiB, profile: 'lan' };
  return cleanUp.adopt(await makeHost(settings), (host) => host.close());
};

const ask = async (method, path, json, host = hosts.find(({ isUp, isPaused }) => isUp && !isPaused)) => {
  const headers = { 'content-type': 'application/json' };
  const { status, body } = await user.call(host, method, path, { headers, body: JSON.stringify(json) });
  return { status, text: String(body) };
};
const call = async (...words) => {
  const answer = await ask(...words);
  if (answer.status < 200 || answer.status >= 300) throw new Error(`${words[1]}: ${JSON.stringify(answer)}`);
  return JSON.parse(answer.text || '{}');
};
const set = (name, value) => ask('PUT', `/cluster/v1/settings/${name}`, { value });
const health = async () => (await call('GET', '/cluster/v1/health')).health;
/** A host that has just come back may fail a request. */
const green = async () => {
  let last: unknown;
  const look = async () => {
    const { status, hosts: counts, details } = await health();
    last = details;
    return (
      status === 'green' && counts.alive === 3 && (await call('GET', '/cluster/v1/layout')).layout.settled
    );
  };
  const failed = ({ message }) => {
    last = message;
  };
  await until('green', slowly, () => look().catch(failed)).catch(({ message }) => {
    throw new Error(`${message}: ${JSON.stringify(last)}`);
  });
};

/** On a new connection. */
const answers = (host = address) =>
  new Promise((resolve) =>
    request({ host, port: 9700, path: '/cluster/v1/ready', agent: false, signal: AbortSignal.timeout(200) })
      .on('response', (answer) => resolve(answer.resume().statusCode === 200))
      .on('error', () => resolve(false))
      .end(),
  );
const holder = async (except?) => {
  const only = () => hosts.filter((host) => host !== except && inKernel(host));
  await until('one host answers', slowly, async () => only().length === 1 && answers());
  return only()[0];
};

const openS3 = (maxAttempts) =>
  new S3Client({
    endpoint: `http://${address}:9701`,
    region: 'us-east-1',
    forcePathStyle: true,
    credentials,
    maxAttempts,
    requestHandler: { connectionTimeout: 5_000, socketTimeout: 5_000 },
  });

/** Uploads without a pause during `work`, and then reads back what was acknowledged last by each of two clients. */
const whileUploading = async (t, maxAttempts, work) => {
  const s3 = openS3(maxAttempts);
  const [failures, stored] = [[], new Map()];
  let [isDone, count, longestMs] = [false, 0, 0];
  const upload = async () => {
    const [Key, Body, startMs] = [
      String(randomBytes(8).toString('hex')),
      randomBytes(70_000),
      performance.now(),
    ];
    await s3.send(new PutObjectCommand({ Bucket: 'loop', Key, Body })).then(
      () => stored.set(Key, Body),
      (error) => failures.push(String(error)),
    );
    longestMs = Math.max(longestMs, performance.now() - startMs);
    count++;
  };
  const loops = [0, 50].map(async (pauseMs) => {
    while (!isDone) await upload().then(() => sleep(pauseMs));
  });
  const goesOn = (from = count) => until('uploads go on', slowly, () => count > from + 10);
  await goesOn()
    .then(work)
    .then(() => goesOn())
    .finally(() => {
      isDone = true;
    });
  await Promise.all(loops);
  t.log(`${count} uploads, the longest took ${Math.round(longestMs)} ms`);
  t.deepEqual(failures, []);
  for (const [Key, body] of stored) {
    const { Body } = await s3.send(new GetObjectCommand({ Bucket: 'loop', Key }));
    if (!body.equals(await Body.transformToByteArray())) t.fail(`${Key} differs`);
  }
  s3.destroy();
};

/** Logs how long the address was away. */
const failOver = async (t, from, cause) => {
  const startMs = performance.now();
  await cause();
  await until(
    'another host answers',
    async () => {
      await sleep(50);
      return hosts.some((host) => host !== from && inKernel(host)) && answers();
    },
    minuteMs,
  );
  t.log(`another host answered after ${Math.round(performance.now() - startMs)} ms`);
};

step('init takes a free address, and hosts join through it', async (t) => {
  t.timeout(5 * minuteMs);
  network = cleanUp.adopt(await openNamespaces(), (opened) => opened.close());
  address = `${network.subnet}.100`;
  const subject = ['-subj', '/CN=pebble', '-addext', `subjectAltName=IP:${network.subnet}.254`];
  const newKey = 'req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256'.split(' ');
  must('openssl', await run('openssl', [...newKey, ...subject, '-out', pebbleCert, '-keyout', pebbleKey]));
  for (const index of [1, 2, 3]) hosts.push(await addHost(index));
  const [first, second, third] = hosts;
  await t.throwsAsync(first.enter(current, 'init', '--api-address', `${network.subnet}.254`), {
    message: /the machine with MAC address 02:00:00:00:00:fe has it/,
  });
  await first.enter(current, 'init', '--api-address', address);
  await first.start();
  user = openUser(cloudsFile());
  t.is(await holder(), first);

  const { token } = (await call('POST', '/cluster/v1/invites', { uses: 2 })).invite;
  await second.enter(current, 'join', token);
  ip(`-n sc${process.pid}-3 route add prohibit ${network.subnet}.1`);
  await third.enter(current, 'join', token, '--mdns', 'off');
  ip(`-n sc${process.pid}-3 route del prohibit ${network.subnet}.1`);
  await Promise.all([second.start(), third.start()]);
  await green();

  t.is(
    parse(readFileSync(cloudsFile(), 'utf8')).clouds.shoal.auth.auth_url,
    `https://${address}:9700/identity/v3`,
  );
  const created = JSON.parse(await openstack('ec2 credentials create -f json'));
  credentials = { accessKeyId: created.access, secretAccessKey: created.secret };
  await openS3(1).send(new CreateBucketCommand({ Bucket: 'loop' }));
  const { catalog } = await call('GET', '/identity/v3/auth/catalog', undefined, second);
  const named = catalog.flatMap(({ endpoints }) => endpoints.map(({ url }) => new URL(url).host));
  t.deepEqual([...new Set(named)], [`${address}:9700`]);
  await until('the list names the holder', slowly, async () => {
    const { out } = await run(process.execPath, [shoalBin, 'host', 'list'], clientEnv());
    return new RegExp(`${(await holder()).name} .*holds ${address}`).test(out);
  });

  // Only the consoles' handler answers 401 here.
  const headers = { connection: 'upgrade', upgrade: 'websocket' };
  const [refused] = await once(
    request(`http://${address}:9700/console/socket?token=expired`, { headers }).end(),
    'response',
  );
  t.is(refused.resume().statusCode, 401);
});

step('a clean stop and a maintenance hand the address over, and no request fails', async (t) => {
  const from = await holder();
  const { catalog } = await call('GET', '/identity/v3/auth/catalog', undefined, from);
  const [{ url }] = catalog.find(({ type }) => type === 'object-store').endpoints;
  const slow = request(`${url}/loop/slow`, {
    method: 'PUT',
    headers: { 'x-auth-token': await user.token(from), 'content-length': 2_000_000 },
  });
  const answered = once(slow, 'response');
  slow.write(randomBytes(1_000_000));
  const maintain = (host, maintenance) =>
    until('the maintenance is changed', slowly, async () => {
      const { status } = await ask('PATCH', `/cluster/v1/hosts/${host.name}`, { maintenance }, host);
      return status >= 200 && status < 300;
    });
  let next = from;
  await whileUploading(t, 1, async () => {
    // Not `stop`, which kills an agent before its time for open requests is over.
    from.signal('SIGTERM');
    next = await holder(from);
    await maintain(next, true);
    await until('the third host answers', slowly, () => !inKernel(next) && answers());
    t.true(from.isUp, 'it waits for the slow upload');
    slow.end(randomBytes(1_000_000));
    t.is((await answered)[0].resume().statusCode, 201);
    await until('the agent has stopped', slowly, () => !from.isUp);
  });
  t.false(inKernel(from));
  await from.start();
  await maintain(next, false);
  await green();
});

step('after a power cut another host answers, and clients go on', async (t) => {
  const from = await holder();
  await whileUploading(t, 10, () => failOver(t, from, () => [cable(from, 'down'), from.signal('SIGSTOP')]));
  await from.cutPower();
  t.regex(await openstack('container list'), /loop/);
  cable(from, 'up');
  await from.start();
  await green();
});

step('a host that is cut off from the others, but not from clients, gives the address up', async (t) => {
  const from = await holder();
  const others = hosts.filter((host) => host !== from);
  const each = (act) =>
    Promise.all(others.flatMap(({ index }) => [act(from.index, index), act(index, from.index)]));
  await whileUploading(t, 10, () => failOver(t, from, () => each(network.cut)));
  // A host that notices the cut in time keeps the address, silently, for its open connections.
  await until('it has given the address up', slowly, () => !inKernel(from));
  t.regex(await openstack('container list'), /loop/);
  await each(network.mend);
  await green();
});

step('the kernel drops the address of an agent that hangs, which does not take it back', async (t) => {
  const from = await holder();
  await failOver(t, from, from.pause);
  t.false(inKernel(from));
  const next = await holder();
  from.resume();
  await green();
  t.is(await holder(), next);
});

step('ACME: a failure is a finding, and all hosts present and renew one certificate', async (t) => {
  const [own, name] = [`${network.subnet}.254`, 'cloud.shoal.test'];
  const serve = (...words) => {
    const env = { ...process.env, PEBBLE_VA_NOSLEEP: '1', PEBBLE_AUTHZREUSE: '0' };
    const child = spawn('env', [...withParent, ...words], { env, stdio: 'ignore' });
    cleanUp.defer(() => void child.kill());
  };
  const pebble = {
    listenAddress: `${own}:14000`,
    managementListenAddress: `${own}:15000`,
    certificate: pebbleCert,
    privateKey: pebbleKey,
    httpPort: 80,
    certificateValidityPeriod: 21,
  };
  writeFileSync(join(directory, 'pebble.json'), JSON.stringify({ pebble }));
  const unused = ['-http01=', '-https01=', '-tlsalpn01=', '-defaultIPv6='];
  serve(
    'pebble-challtestsrv',
    ...unused,
    `-dns01=${own}:8053`,
    `-management=${own}:8055`,
    `-defaultIPv4=${address}`,
  );
  serve('pebble', '-config', join(directory, 'pebble.json'), '-dnsserver', `${own}:8053`);
  const curl = ['-sf', '--noproxy', '*', '--cacert', pebbleCert, `https://${own}:15000/roots/0`];
  const ca = await until('pebble listens', slowly, async () => (await run('curl', curl)).out);

  await set('acme', { directory: `https://${own}:14000/nothing`, names: [name] });
  const finding = await until('a finding', slowly, async () =>
    (await health()).details.find(({ reason }) => reason === 'CERTIFICATE_NOT_ISSUED'),
  );
  t.regex(JSON.stringify(finding), /error 404/);

  await set('acme.directory', `https://${own}:14000/dir`);
  const serialAt = (host, port) =>
    new Promise((resolve) => {
      const socket = connect({ host, port, servername: name, ca }, () => {
        resolve(socket.getPeerCertificate().serialNumber);
        socket.end();
      }).on('error', () => resolve(undefined));
    });
  const shared = async (before?) => {
    const places = [
      [address, 9700],
      [address, 9701],
      ...hosts.map(({ index }) => [`${network.subnet}.${index}`, 9700]),
    ];
    const [serial, ...others] = new Set(await Promise.all(places.map((place) => serialAt(...place))));
    return others.length === 0 && serial !== before && serial;
  };
  const serial = await until('a certificate on all hosts', slowly, shared);
  await until('a renewed one', slowly, () => shared(serial));
  await green();
  t.notRegex(
    JSON.stringify([await call('GET', '/cluster/v1/certificates'), hosts.map((host) => host.log())]),
    /PRIVATE KEY/,
  );
  const [unknown] = await once(
    request(`http://${address}/.well-known/acme-challenge/none`).end(),
    'response',
  );
  t.regex(await text(unknown), /no such ACME challenge/);

  const copies = () => hosts.filter(({ dataDir }) => existsSync(join(dataDir, 'acme.pem'))).length;
  t.is(copies(), 3);
  await call('DELETE', '/cluster/v1/settings/acme');
  await until(
    'it is gone',
    slowly,
    async () => copies() === 0 && (await serialAt(address, 9700)) === undefined,
  );
});

step('no port on the LAN gets the address', async (t) => {
  const cidr = `${network.subnet}.0/24`;
  const create = async (kind, fields) =>
    (await call('POST', `/network/v2.0/${kind}s`, { [kind]: fields }))[kind];
  const lan = await create('network', { 'provider:network_type': 'flat', 'provider:physical_network': cidr });
  await create('subnet', { network_id: lan.id, cidr, ip_version: 4, enable_dhcp: false, gateway_ip: null });
  await t.throwsAsync(create('port', { network_id: lan.id, fixed_ips: [{ ip_address: address }] }), {
    message: /belongs to a host/,
  });
});

step('the address can be changed and unset, but not to one that is taken or far away', async (t) => {
  for (const [value, status, reason] of [
    [`${network.subnet}.254`, 409, /MAC address 02:00:00:00:00:fe has it/],
    [`${network.subnet}.2`, 409, /host-2 has it|the host \S+ has it|MAC address/],
    [`${network.subnet}.255`, 400, /no host can hold it/],
    ['192.0.2.10', 400, /host-1: it is on no LAN with that address/],
    ['2001:db8::10', 400, /IPv4/],
  ]) {
    const answer = await set('apiAddress', value);
    t.is(answer.status, status, value);
    t.regex(answer.text, reason);
  }
  const old = address;
  address = `${network.subnet}.101`;
  t.is((await set('apiAddress', address)).status, 200);
  await holder();
  await until('the old one is gone', slowly, () => !hosts.some((host) => inKernel(host, old)));
  await call('DELETE', '/cluster/v1/settings/apiAddress');
  await until('the new one is gone', slowly, () => !hosts.some((host) => inKernel(host)));
  await green();
});

step('a restored cluster takes the address once the old one is gone', async (t) => {
  const [target, key] = [join(directory, 'target'), ['--key-file', join(directory, 'recovery.key')]];
  address = `${network.subnet}.100`;
  await call('PUT', '/cluster/v1/settings/apiAddress', { value: address });
  await holder();
  mkdirSync(target);
  for (const words of [
    ['target', 'add', 'offsite', '--url', target, ...key, '--bucket', '*'],
    ['run', '--wait'],
  ])
    must('backup', await run(process.execPath, [shoalBin, 'backup', ...words], clientEnv()));

  const fresh = await addHost(4);
  const init = () =>
    run('ip', [
      ...['netns', 'exec', `sc${process.pid}-4`, process.execPath, shoalBin, 'init', '--data', fresh.dataDir],
      ...['--capacity', '4G', '--api-address', address, '--from', target, ...key],
    ]);
  t.regex((await init()).err, /the machine with MAC address \S+ has it/);
  await Promise.all(hosts.map((host) => host.cutPower()));
  await until('the address is free', slowly, () => !hosts.some((host) => inKernel(host)));
  t.regex(must('init', await init()), /--api-address\s+takes\s+its\s+place/);
  hosts.splice(0, hosts.length, fresh);
  await fresh.start();
  await holder();
  t.regex(readFileSync(cloudsFile(), 'utf8'), new RegExp(`auth_url: https://${address}:9700`));
  t.regex(await openstack('container list'), /loop/);
});
