/** The cloud moves between two dev clusters through a bucket of a third, with kills in each step. No record is lost. */
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { createServer, request } from 'node:http';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { minuteMs } from '../../proto/units.ts';
import { qemuMissing } from '../e2e/cloud.ts';
import { guestImage } from '../guest/guest.ts';
import { skipIf } from '../skip.ts';
import { until } from '../until.ts';
import { refuse } from './archive/bucket.ts';
import { openClouds } from './dev-clouds.ts';

/** Each boot prints how many records it finds without a gap, and goes on from there. */
const writer = `#!/bin/sh
cat > /etc/writer <<'END'
#!/bin/sh
. /etc/record-tools
open_logs /log
count=$(count_of /log)
echo "records found $count." > /dev/console
while rest 0.3; do
  count=$((count + 1))
  echo $count >> /log || exit
  echo "records synced $count." > /dev/console
done
END
chmod +x /etc/writer; echo '::once:/etc/writer' >> /etc/inittab; sync
/etc/writer > /dev/null 2>&1 &
`;

/** A way to the bucket. `rule` may answer a request in its place. */
const openWay = async (cleanUp, s3Url, rule = (_) => undefined) => {
  const way = { rule, readBytes: 0, endpoint: '' };
  const server = createServer((asked, answer) => {
    const fault = way.rule(asked);
    if (fault) return fault(asked, answer);
    const { method, headers } = asked;
    const onward = request(s3Url + asked.url, { method, headers }, (got) => {
      got.on('data', ({ length }) => Object.assign(way, { readBytes: way.readBytes + length }));
      got.pipe(answer.writeHead(got.statusCode, got.headers));
    });
    answer.on('close', () => answer.writableFinished || onward.destroy());
    asked.pipe(onward.on('error', () => answer.destroy()));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  cleanUp.defer(() => server.close().closeAllConnections());
  return Object.assign(way, { endpoint: `http://127.0.0.1:${server.address().port}` });
};

const readOnly = ({ method }) => (method === 'GET' ? undefined : refuse(403, 'AccessDenied'));

/** Resolves when such a request has come. It gets no answer, and later ones do. */
const stall = (way, isMeant) => {
  const { promise, resolve } = Promise.withResolvers();
  const { rule } = way;
  way.rule = (asked) => {
    if (!isMeant(asked)) return rule(asked);
    way.rule = rule;
    return (_, answer) => resolve(() => answer.destroy());
  };
  return promise;
};

skipIf(test, qemuMissing())('standby: there and back again, and away after a disaster', async (t) => {
  t.timeout(15 * minuteMs);
  await using cleanUp = new AsyncDisposableStack();
  const { directory, cloud } = await openClouds(cleanUp);
  const [store, first, second] = [await cloud('store'), await cloud('first'), await cloud('second')];
  Object.assign(first, { hosts: ['shoal-1', 'shoal-2'] });
  Object.assign(second, { hosts: ['shoal-1'] });
  const file = (name) => join(directory, name);
  const beganMs = performance.now();
  const note = (text) => t.log(`${Math.round((performance.now() - beganMs) / 1_000)} s: ${text}`);
  const slowly = { withinMs: 2 * minuteMs, firstAfterMs: 300, everyMs: 300 };
  const restart = async (site, host, ...how) => {
    await site.ok('dev', 'kill', host, ...how);
    await site.ok('dev', 'start', host);
  };

  await Promise.all([store.up(1), first.up(2)]);
  await writeFile(file('writer'), writer);
  await store.ok('object', 'put', 'offsite', file('writer'));
  const [writing, reading] = [
    await openWay(cleanUp, store.s3Url),
    await openWay(cleanUp, store.s3Url, readOnly),
  ];
  const url = 's3://offsite/shoal';
  const access = ['--credentials-file', join(store.data, 's3.env'), '--key-file', file('recovery.key')];
  const follow = (site) =>
    site.up(site.hosts.length, '--follow', url, '--endpoint', reading.endpoint, ...access);
  const resume = (site) =>
    site.ok('backup', 'target', 'set', 'offsite', '--endpoint', writing.endpoint, '--resume');

  await first.ok('image', 'create', 'guest', '--file', await guestImage());
  const create = async (storage) => {
    const size = ['--vcpus', '1', '--ram', '128', '--disk', '1'];
    await first.ok('flavor', 'create', storage, ...size, '--spec', `shoal:root_disk=${storage}`);
    const options = ['--image', 'guest', '--flavor', storage, '--user-data', file('writer')];
    return first.json('server', 'create', storage, ...options, '--wait');
  };
  const servers = await Promise.all(['local', 'replicated'].map(create));
  const consoleOf = async (site, { id }) => {
    const read = (host) =>
      readFile(join(site.data, host, 'machines', id, 'console.log'), 'latin1').catch(() => '');
    return (await Promise.all(site.hosts.map(read))).join('');
  };
  /** The highest number that each guest has printed after the word. */
  const printed = (site, word) =>
    Promise.all(
      servers.map(async (server) => {
        const found = (await consoleOf(site, server)).matchAll(new RegExp(`records ${word} (\\d+)\\.`, 'g'));
        return Math.max(-1, ...found.map(([, count]) => Number(count)));
      }),
    );
  const writesOn = async (site) => {
    const before = await printed(site, 'synced');
    await until('the guests write', slowly, async () =>
      (await printed(site, 'synced')).every((count, at) => count > before[at] + 3),
    );
  };
  const guestsOf = async (site) => {
    const isRunning = async (host, { id }) => {
      const pid = await readFile(join(site.data, host, 'machines', id, 'pid'), 'utf8').catch(() => '0');
      return (await readFile(`/proc/${pid.trim()}/cmdline`, 'utf8').catch(() => '')).includes(id);
    };
    return (
      await Promise.all(site.hosts.flatMap((host) => servers.map((server) => isRunning(host, server))))
    ).filter(Boolean).length;
  };

  // A client stores numbered objects in a bucket that the target does not name.
  const password = await first.adminPassword();
  const acknowledged = [];
  const bucketAt = async (site) => {
    const { call, project } = await until('a login', slowly, () =>
      site.login('admin', password).catch(() => {}),
    );
    return (method, path, body?) => call(method, `/object-store/v1/AUTH_${project.id}/records${path}`, body);
  };
  let objectCount = 0;
  const storeUntil = async (site, ended) => {
    const bucket = await bucketAt(site);
    for (
      let isOver = false;
      !isOver;
      isOver = await Promise.race([ended.then(() => true), sleep(200, false)])
    ) {
      const name = `${++objectCount}`;
      await bucket('PUT', `/${name}`, Buffer.from(name)).then(
        () => acknowledged.push(name),
        () => {},
      );
    }
    await t.throwsAsync(bucket('PUT', '/late', Buffer.from('late')), { message: /503.*handed over/s });
  };
  const requireAllAt = async (site, synced) => {
    await until('the guests boot', slowly, async () =>
      (await printed(site, 'found')).every((count) => count > 0),
    );
    const found = await printed(site, 'found');
    note(`synced ${synced}, found ${found}, ${acknowledged.length} objects`);
    t.true(found.every((count, at) => count >= synced[at]));
    const bucket = await bucketAt(site);
    for (const name of acknowledged) t.is(`${await bucket('GET', `/${name}`)}`, name);
    await writesOn(site);
  };
  await (await bucketAt(first))('PUT', '');
  await writesOn(first);
  t.is(await guestsOf(first), 2);
  note('the guests write');

  await first.ok(
    'backup',
    'target',
    'add',
    'offsite',
    '--url',
    url,
    '--endpoint',
    writing.endpoint,
    '--every',
    '5m',
    ...access,
  );
  await first.ok('backup', 'run', '--wait');
  await follow(second);
  await second.ok('standby', 'status', '--wait', '90');
  const allBytes = reading.readBytes;
  t.regex((await second.attempt('standby', 'promote')).err, /has not handed over/);
  writing.rule = readOnly;
  const refused = await first.attempt('standby', 'hand-over');
  t.regex(refused.err, /did not succeed.*Nothing was stopped/s);
  t.not(refused.status, 0);
  writing.rule = () => undefined;
  note('the standby follows');

  const firstCommit = stall(writing, ({ method, url }) => method === 'PUT' && url.includes('/backups/'));
  const handingOver = first.attempt('standby', 'hand-over', '--wait', '240');
  const storing = storeUntil(first, handingOver);
  const cutFirst = await firstCommit;
  await restart(first, 'shoal-1');
  cutFirst();
  await first.finding('(stopping)');
  const lastCommit = stall(writing, ({ method, url }) => method === 'PUT' && url.includes('/backups/'));
  await restart(first, 'shoal-2');
  const cutLast = await lastCommit;
  t.is(await guestsOf(first), 0);
  await Promise.all(first.hosts.map((host) => restart(first, host, '--power')));
  const lastFetch = stall(reading, ({ url }) => url.includes('/data/'));
  cutLast();
  t.like(await handingOver, { status: 0 });
  await storing;
  note('handed over');

  await second.attempt('standby', 'status');
  await lastFetch;
  await restart(second, 'shoal-1');
  await second.ok('standby', 'status', '--wait', '90');
  await second.ok('standby', 'promote');
  await restart(second, 'shoal-1', '--power');
  await second.ok('standby', 'promote', '--wait', '90');
  await requireAllAt(second, await printed(first, 'synced'));
  t.is(await guestsOf(first), 0);

  t.regex(
    (await first.attempt('init', '--follow', url, '--endpoint', reading.endpoint, ...access)).err,
    /does not say that the other site was promoted/,
  );
  await resume(second);
  await second.ok('backup', 'run', '--wait');
  t.regex((await first.attempt('standby', 'hand-over', '--cancel')).err, /was promoted/);
  reading.readBytes = 0;
  // The first site's old way to the bucket has gone.
  writing.rule = () => refuse(403, 'InvalidAccessKeyId');
  await first.ok('init', '--follow', url, '--endpoint', reading.endpoint, ...access);
  await first.ok('standby', 'status', '--wait', '90');
  note(`the first site follows with ${reading.readBytes} bytes, where a new standby has read ${allBytes}`);
  t.true(reading.readBytes < allBytes / 2);
  writing.rule = () => undefined;

  const handingBack = second.ok('standby', 'hand-over', '--wait', '120');
  await storeUntil(second, handingBack);
  await first.ok('standby', 'status', '--wait', '90');
  await first.ok('standby', 'promote');
  await restart(first, 'shoal-1');
  await first.ok('standby', 'promote', '--wait', '120');
  await requireAllAt(first, await printed(second, 'synced'));

  await resume(first);
  const backedUp = await printed(first, 'synced');
  await first.ok('backup', 'run', '--wait');
  await follow(second);
  await second.ok('standby', 'status', '--wait', '90');
  t.is(await guestsOf(second), 0);
  for (const host of first.hosts) await first.ok('dev', 'kill', host, '--power');
  t.regex(
    await second.ok('standby', 'promote', '--force', '--wait', '120'),
    /Lost: all that the first site has written since/,
  );
  await resume(second);
  await first.up(2);
  await first.finding('SITE_REPLACED');
  t.regex((await first.attempt('backup', 'run')).err, /was replaced/);
  await until('the guests boot', slowly, async () =>
    (await printed(second, 'found')).every((count, at) => count >= backedUp[at]),
  );
  t.is(await guestsOf(first), 0);
  note('the first site has returned from a disaster, and stays off');
});
