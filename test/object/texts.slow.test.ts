/** Text that no header can carry as it is, in each input of an S3 upload or a Swift call, and each member of a setting. */
import test from 'ava';
import { operations } from '../../agent/object/s3/operations.ts';
import { inputs } from '../../agent/object/swift/inputs.ts';
import { exchange } from '../fake/exchange.ts';
import { settings } from './s3/model/bucket-examples.ts';
import { openProbe } from './s3/model/probe.ts';
import { openRig } from './s3/permissions/rig.ts';
import { proofs, trialOf } from './swift/proofs.ts';
import { openTrials } from './swift/trial.ts';

/** The slash makes them places to redirect to. The UTF-8 of `à` ends in Latin-1's no-break space. */
const [foreign, broken] = ['/a Łódź voilà', '/a\r\nb'];

const asHeader = (text: string): string => Buffer.from(text).toString('latin1');
const fromHeader = (value: string | null): string | undefined =>
  value === null
    ? undefined
    : Buffer.from(value, 'latin1')
        .toString()
        .replace(/^=\?UTF-8\?B\?(.*)\?=$/, (_, words) => Buffer.from(words, 'base64').toString());

test('a header, a signed URL and a form store the same text, and none makes an object unreadable', async (t) => {
  const { call, signed, post, swift } = await openRig(t);
  let count = 0;
  const ways = {
    header: (key: string, name: string, text: string) =>
      signed({ method: 'PUT', path: `/open/${key}`, headers: { [name]: asHeader(text) }, body: 'hello' }),
    url: (key: string, name: string, text: string) =>
      signed(
        {
          method: 'PUT',
          path: `/open/${key}?${encodeURIComponent(name)}=${encodeURIComponent(text)}`,
          headers: {},
          body: 'hello',
        },
        { isUrl: true },
      ),
    form: (key: string, name: string, text: string) => post('open', { key, [name]: text }),
    // The rig's file is named a.
    'form with a variable': (key: string, name: string, text: string) =>
      post('open', { key, [name]: text.replace('a', `$\{filename}`) }),
  };
  /** What S3 and Swift show of it. Undefined if it was refused. */
  const shown = async (way: string, name: string, text: string) => {
    const [key, label] = [`k${++count}`, `${way} ${name} ${JSON.stringify(text)}`];
    const { status } = await ways[way](key, name, text);
    t.not(status, 500, label);
    if (status >= 400) return undefined;
    const [s3, other] = [await call('GET', `/open/${key}`), await swift('GET', `/open/${key}`)];
    t.deepEqual([s3.text, other.text], ['hello', 'hello'], label);
    if (/\s/.test(name)) return [];
    return [s3.headers.get(name), other.headers.get(name.replace('x-amz-meta', 'x-object-meta'))].map(
      fromHeader,
    );
  };
  const names = [...operations.PostObject.inputs].filter((name) => !name.startsWith('['));
  const kept: string[] = [];
  for (const name of names.map((one) => one.replace('*', 'a'))) {
    const others = Object.keys(ways).filter(
      (way) => way !== 'header' && (way !== 'url' || name.startsWith('x-amz-')),
    );
    for (const way of others) await shown(way, name, broken);
    const expected = await shown('header', name, foreign);
    if (expected?.[0] === undefined) continue;
    kept.push(name);
    t.deepEqual(expected, [foreign, foreign], name);
    for (const way of others) t.deepEqual(await shown(way, name, foreign), expected, `${way} ${name}`);
  }
  t.true(kept.includes('x-amz-meta-a') && kept.includes('content-type'), String(kept));
  for (const way of ['url', 'form']) t.truthy(await shown(way, 'x-amz-meta-a b', foreign), way);
});

/** The value with each of its texts replaced in turn. */
const variantsOf = (value: unknown, text: string): unknown[] => {
  if (typeof value === 'string') return [text];
  if (!Array.isArray(value) && value.constructor !== Object) return [];
  return Object.entries(value).flatMap(([name, inner]) =>
    variantsOf(inner, text).map((variant) => Object.assign(structuredClone(value), { [name]: variant })),
  );
};

test('no text in a setting keeps a bucket or its site from answering', async (t) => {
  const { send, shows, bucket, call, url } = await openProbe(t, { webhooks: [] });
  await shows('CreateBucket', { Bucket: 'logs', ACL: 'log-delivery-write' });
  const failed: string[] = [];
  for (const { name, member, documents } of settings)
    for (const document of documents)
      for (const variant of [foreign, broken].flatMap((text) => variantsOf(document, text))) {
        const base = await bucket({ ACL: 'public-read' });
        const { error } = await send(`Put${name}`, { ...base, [member]: variant });
        t.not(error, 'InternalError', JSON.stringify(variant));
        if (error !== 'none') continue;
        await shows(`Get${name}`, base);
        const headers = { origin: 'http://a', 'access-control-request-method': 'GET' };
        const host = `${base.Bucket}.s3-website.s3.example.org`;
        for (const request of [
          ...['PUT a', 'GET a', 'OPTIONS a', 'POST a?uploads'].map((line) => () => {
            const [method, key] = line.split(' ');
            return call(method, `/${base.Bucket}/${key}`, { headers });
          }),
          ...['', 'a', 'none'].map((key) => () => exchange(`${url}/${key}`, 'GET', { ...headers, host })),
        ]) {
          const { status } = await request().catch(() => ({ status: 500 }));
          if (status >= 500) failed.push(JSON.stringify(variant));
        }
      }
  t.deepEqual([...new Set(failed)], []);
});

test('Swift answers whatever text a parameter, a form or an archive brings', async (t) => {
  const run = await openTrials(t);
  const failed: string[] = [];
  for (const { calls, names } of inputs)
    for (const name of names.filter((one) => /^(\?|[a-z]+:)[^=]+$/.test(one)))
      for (const call of calls)
        for (const text of ['/Łódź', '/a\x01b']) {
          const trial = trialOf(
            call,
            `${name.replace('*', 'a')}=${text}`,
            proofs[`${call} ${name}`] ?? proofs[name],
          );
          const { told, state } = await run(trial).catch(() => ({ told: 'status 500', state: '' }));
          if ((told + state).includes('status 500')) failed.push(`${call} ${name} ${JSON.stringify(text)}`);
        }
  t.deepEqual(failed, []);
});
