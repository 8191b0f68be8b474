/** Each call that changes a part of an object is stopped at each of its steps, against each step of a rival on another host. */
import test from 'ava';
import { fakeContent } from '../fake/content.ts';
import { exchange } from '../fake/exchange.ts';
import { useVirtualTime } from '../fake/steady-time.ts';
import { fakeTables } from '../fake/tables.ts';
import { serveS3, texts } from './s3/serve.ts';
import { steppedTables } from './stepped-tables.ts';

useVirtualTime(test);

const s3 =
  (method, query, { headers = () => ({}), body = '' } = {}) =>
  ({ call }, path, token) =>
    call(method, `${path}${query}`, { token, headers: headers(path), body });
const swift =
  (method, headers) =>
  ({ swift }, path, token) =>
    exchange(`${swift}${path}`, method, { 'x-auth-token': token, ...headers(path) });
const shows = (part, mark) => async (call, path, version) =>
  (await call('GET', `${path}?${part}&${version}`)).text.includes(mark);
const hasMeta = async (call, path, version) =>
  (await call('HEAD', `${path}?${version}`)).headers.has('x-amz-meta-mark');
const onItself = (more) => (path) => ({
  'x-amz-copy-source': path,
  'x-amz-metadata-directive': 'REPLACE',
  'x-amz-meta-mark': '1',
  ...more,
});
const meta = { 'x-object-meta-mark': '1' };

const changes = {
  PutObjectTagging: {
    send: s3('PUT', '?tagging', {
      body: '<Tagging><TagSet><Tag><Key>mark</Key><Value>1</Value></Tag></TagSet></Tagging>',
    }),
    isMarked: shows('tagging', 'mark'),
  },
  DeleteObjectTagging: {
    send: s3('DELETE', '?tagging'),
    isMarked: async (...of) => !(await shows('tagging', 'age')(...of)),
  },
  PutObjectAcl: {
    send: s3('PUT', '?acl', { headers: () => ({ 'x-amz-acl': 'public-read' }) }),
    isMarked: shows('acl', 'AllUsers'),
  },
  PutObjectRetention: {
    needsLocks: true,
    send: s3('PUT', '?retention', {
      body: '<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>2100-01-01T00:00:00Z</RetainUntilDate></Retention>',
    }),
    isMarked: shows('retention', 'GOVERNANCE'),
  },
  PutObjectLegalHold: {
    needsLocks: true,
    send: s3('PUT', '?legal-hold', { body: '<LegalHold><Status>ON</Status></LegalHold>' }),
    isMarked: shows('legal-hold', '>ON<'),
  },
  'CopyObject onto itself': { isCopy: true, send: s3('PUT', '', { headers: onItself() }), isMarked: hasMeta },
  'CopyObject onto itself that encrypts': {
    isCopy: true,
    send: s3('PUT', '', { headers: onItself({ 'x-amz-server-side-encryption': 'AES256' }) }),
    isMarked: hasMeta,
  },
  "Swift's POST": { send: swift('POST', () => meta), isMarked: hasMeta },
  "Swift's COPY onto itself": {
    isCopy: true,
    send: swift('COPY', (destination) => ({ ...meta, destination })),
    isMarked: hasMeta,
  },
  "Swift's copy of a range onto itself": {
    isCopy: true,
    send: swift('PUT', (path) => ({ ...meta, 'x-copy-from': path, range: 'bytes=0-' })),
    isMarked: hasMeta,
  },
};

const put = (call, path, age, headers = {}) =>
  call('PUT', path, { body: age, headers: { 'x-amz-tagging': `age=${age}`, ...headers } });

/** `leaves`: the body that the key has afterwards. */
const rivals = {
  'an overwrite': { send: (call, path) => put(call, path, 'new'), leaves: 'new' },
  'a deletion': { send: (call, path) => call('DELETE', path) },
  'a deletion of the current version': {
    send: (call, path, versionId) => call('DELETE', `${path}?versionId=${versionId}`),
    leaves: 'first',
    needsVersions: true,
  },
};

/** The versioning under which the key's `first` and `old` uploads come, and under which the race runs. */
const buckets = {
  unversioned: {},
  versioned: { first: 'Enabled', old: 'Enabled', race: 'Enabled' },
  'newly versioned': { race: 'Enabled' },
  suspended: { first: 'Enabled', old: 'Suspended', race: 'Suspended' },
  'newly suspended': { first: 'Enabled', old: 'Enabled', race: 'Suspended' },
};

const lockOn =
  '<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>';

/** The outsider may do anything to the `old` upload, and nothing to any other. */
const policyOf = (bucket) =>
  JSON.stringify({
    Statement: {
      Effect: 'Allow',
      Principal: { AWS: 'p2' },
      Action: 's3:*',
      Resource: `arn:aws:s3:::${bucket}/*`,
      Condition: { StringEquals: { 's3:ExistingObjectTag/age': 'old' } },
    },
  });
const outsider = 'member:p2';

const openHosts = async (t) => {
  const tables = fakeTables();
  const opened = new Map();
  const once = (open) => (schema) =>
    opened.get(schema.name) ?? opened.set(schema.name, open(schema)).get(schema.name);
  const shared = { ...tables, rows: once(tables.rows), registers: once(tables.registers) };
  const content = fakeContent();
  const open = async () => {
    const steps = steppedTables(shared);
    return { ...(await serveS3(t, { tables: steps.tables, content })), begin: steps.begin };
  };
  return [await open(), await open()];
};

let made = 0;

/** A new bucket each time, because its first change of a part takes other steps than later ones. */
const prepare = async ({ call, objects }, { change, versioning, token }) => {
  const bucket = `reef-${++made}`;
  const path = `/${bucket}/a`;
  let now: string | undefined;
  const turn = async (status) => {
    const body = `<VersioningConfiguration><Status>${status}</Status></VersioningConfiguration>`;
    if (status !== now) await call('PUT', `/${bucket}?versioning`, { body });
    now = status;
  };
  await call('PUT', `/${bucket}`);
  await turn(versioning.first);
  if (versioning.first) await put(call, path, 'first');
  await turn(versioning.old);
  const { headers } = await put(call, path, 'old');
  await turn(versioning.race);
  if (change.needsLocks) await call('PUT', `/${bucket}?object-lock`, { body: lockOn });
  if (token === outsider) await call('PUT', `/${bucket}?policy`, { body: policyOf(bucket) });
  const guard = async () =>
    objects.containers.guard('p1', bucket, (await objects.containers.find('p1', bucket)).id);
  return { bucket, path, guard, versionId: headers.get('x-amz-version-id') ?? 'null' };
};

/** The change makes `mine` calls, the rival makes `theirs`, the change ends, and the rival ends. */
const race = async (t, [here, there], setting, mine, theirs) => {
  const { change, rival, versioning, token } = setting;
  const { bucket, path, versionId, guard } = await prepare(there, setting);
  // A deletion that began before a bucket's first conditional write is not ordered against it.
  if (change.isCopy && theirs !== Infinity && rival.leaves !== 'new') await guard();
  const changing = await here.begin(mine, () => change.send(here, path, token));
  const rivalling = await there.begin(theirs, () => rival.send(there.call, path, versionId));
  const { status } = await changing.finish();
  const rivalled = await rivalling.finish();

  const where = `${setting.name}, stopped after ${mine} and ${theirs} calls`;
  const allowed = [200, 201, 202, 204];
  if (change.needsLocks && rival.needsVersions) allowed.push(503);
  if (token === outsider) allowed.push(403);
  if (!rival.leaves) allowed.push(404);
  t.true(allowed.includes(status), `${where}: ${status}`);

  const { call } = there;
  const now = await call('GET', path);
  const body = now.status === 404 ? undefined : now.text;
  // A copy makes a version of its own, which outlives the one that it came from.
  const isCopyLeft = change.isCopy && rival.needsVersions && status < 300 && body === 'old';
  if (rivalled.status >= 300) t.is(rivalled.status, change.needsLocks ? 403 : 503, where);
  else if (!isCopyLeft) t.is(body, rival.leaves, where);
  if (token === outsider && body !== undefined && body !== 'old')
    t.false(await change.isMarked(call, path, ''), `${where}: it changed what it may not`);
  if (status < 300 && versioning.race === 'Enabled' && !rival.needsVersions) {
    const listed = (await call('GET', `/${bucket}?versions`)).xml.children.filter(
      ({ name }) => name === 'Version',
    );
    const marks = listed.map((version) =>
      change.isMarked(call, path, `versionId=${texts(version, 'VersionId')}`),
    );
    t.true((await Promise.all(marks)).includes(true), `${where}: the change is lost`);
  }
  return { status, isChangeStopped: changing.isStopped, isRivalStopped: rivalling.isStopped };
};

/** One side stops at each step while the other runs whole. */
const walk = async (t, hosts, setting) => {
  for (let mine = 0; ; mine++) {
    const { status, isChangeStopped } = await race(t, hosts, setting, mine, Infinity);
    if (isChangeStopped) continue;
    t.true(status < 300, `${setting.name}: ${status} without a race`);
    break;
  }
  for (let theirs = 1; (await race(t, hosts, setting, 0, theirs)).isRivalStopped; theirs++);
};

for (const [title, change] of Object.entries(changes))
  test.serial(`${title} finds its key, revives nothing and keeps to what it may change`, async (t) => {
    const hosts = await openHosts(t);
    for (const [kind, versioning] of Object.entries(buckets))
      for (const [against, rival] of Object.entries(rivals)) {
        if (change.needsLocks && versioning.race !== 'Enabled') continue;
        if (rival.needsVersions && !versioning.first) continue;
        for (const token of ['member:p1', outsider])
          await walk(t, hosts, {
            name: `${token} against ${against}, ${kind}`,
            change,
            rival,
            versioning,
            token,
          });
      }
  });

test.serial("PutObjectAcl by an object's own grant never reaches the object that replaces it", async (t) => {
  const [here, there] = await openHosts(t);
  const { send, isMarked } = changes.PutObjectAcl;
  await there.call('PUT', '/reef');
  for (let calls = 0, isStopped = true; isStopped; calls++) {
    await put(there.call, '/reef/a', 'old', { 'x-amz-grant-write-acp': 'id=p2' });
    const changing = await here.begin(calls, () => send(here, '/reef/a', outsider));
    await put(there.call, '/reef/a', 'new');
    ({ isStopped } = changing);
    t.true((isStopped ? [200, 403] : [200]).includes((await changing.finish()).status));
    t.false(await isMarked(there.call, '/reef/a', ''), `after ${calls} calls`);
  }
});

test.serial('a copy onto itself of metadata alone leaves no conditional writes behind', async (t) => {
  const [host] = await openHosts(t);
  await host.call('PUT', '/reef');
  await put(host.call, '/reef/a', 'old', { 'x-amz-acl': 'public-read' });
  await changes['CopyObject onto itself'].send(host, '/reef/a');
  t.true(await hasMeta(host.call, '/reef/a', ''));
  t.false(await changes.PutObjectAcl.isMarked(host.call, '/reef/a', ''), 'a copy has its own ACL');
  t.falsy((await host.objects.containers.find('p1', 'reef')).isGuarded);
});

test.serial('changes of different parts through one host keep each other', async (t) => {
  const [host] = await openHosts(t);
  const parts = [changes.PutObjectTagging, changes.PutObjectAcl, changes["Swift's POST"]];
  await host.call('PUT', '/reef');
  await put(host.call, '/reef/a', 'old');
  const sending = await host.begin(2, () =>
    Promise.all(parts.map(({ send }) => send(host, '/reef/a', 'member:p1'))),
  );
  await sending.finish();
  for (const { isMarked } of parts) t.true(await isMarked(host.call, '/reef/a', ''));
});

test.serial('a read or a copy never gets the object that replaced the one it was allowed', async (t) => {
  const [here, there] = await openHosts(t);
  const reads = [
    s3('GET', ''),
    swift('GET', () => ({})),
    ({ call }, path, token) => call('PUT', '/own/copy', { token, headers: { 'x-amz-copy-source': path } }),
  ];
  await there.call('PUT', '/reef');
  await there.call('PUT', '/reef?policy', { body: policyOf('reef') });
  await there.call('PUT', '/own', { token: outsider });
  // Too large for a row, so that a copy shares chunks.
  const store = (age) =>
    there.call('PUT', '/reef/a', { body: age.repeat(30_000), headers: { 'x-amz-tagging': `age=${age}` } });
  for (const read of reads)
    for (let calls = 0, isStopped = true; isStopped; calls++) {
      await store('old');
      // The fake frees chunks at once, which breaks a download.
      const reading = await here.begin(calls, () =>
        read(here, '/reef/a', outsider).catch(() => ({ text: '' })),
      );
      await store('new');
      ({ isStopped } = reading);
      const { status, text } = await reading.finish();
      const copy = await there.call('GET', '/own/copy', { token: outsider });
      t.false(`${text}${copy.text}`.includes('newnew'), `after ${calls} calls`);
      if (!isStopped) t.is(status, 200);
    }
});

test.serial("Swift's restore never brings back a version that is deleted meanwhile", async (t) => {
  const [here, there] = await openHosts(t);
  for (let calls = 0, isStopped = true; isStopped; calls++) {
    const { path, versionId } = await prepare(there, { change: {}, versioning: buckets.versioned });
    await put(there.call, path, 'new');
    const restore = () => swift('PUT', () => ({}))(here, `${path}?version-id=${versionId}`, 'member:p1');
    const restoring = await here.begin(calls, restore);
    await there.call('DELETE', `${path}?versionId=${versionId}`);
    ({ isStopped } = restoring);
    t.true([201, 404].includes((await restoring.finish()).status));
    t.is((await there.call('GET', path)).text, 'new', `after ${calls} calls`);
  }
});
