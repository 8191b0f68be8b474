/** Work on more rows than a table gives in one page. */
import test from 'ava';
import { noonMs } from './outline.ts';
import { serveS3, text } from './s3/serve.ts';

const open = async (t) => {
  const clock = { nowMs: noonMs };
  const s3 = await serveS3(t, { wallMs: () => clock.nowMs });
  await s3.call('PUT', '/reef');
  return {
    ...s3,
    clock,
    swift: async (method, path, headers?, body?) =>
      (
        await fetch(`${s3.swift}/reef${path}`, {
          method,
          body,
          headers: { 'x-auth-token': 'member:p1', ...headers },
        })
      ).text(),
    /** From now on a page has two rows. Gives the names of the tables that are read. */
    shorten() {
      const reads = [];
      for (const [name, table] of Object.entries(s3.objects.records)) {
        const { range } = table;
        table.range = (key, wanted) =>
          reads.push(name) && range(key, { ...wanted, limit: Math.min(2, wanted.limit) });
      }
      return reads;
    },
  };
};

test('listings are the same in short pages, and skip the rest of a folder', async (t) => {
  const { swift, shorten } = await open(t);
  await swift('POST', '', { 'x-versions-enabled': 'true' });
  for (const name of 'a a a b/1 b/2 b/3 b/4 b/5 b/\u{10ffff}x c d'.split(' ')) {
    await swift('PUT', `/${name}`);
    await swift('POST', `/${name}`, { 'content-type': 'text/posted' });
  }
  const queries = ['', 'delimiter=/', 'versions', 'versions&marker=b/3'].flatMap((one) => [
    one,
    `${one}&reverse=on`,
  ]);
  const list = () => Promise.all(queries.map((query) => swift('GET', `?format=json&${query}`)));
  const whole = await list();
  t.notRegex(whole.join(), /octet-stream/);
  const reads = shorten();
  t.deepEqual(await list(), whole);
  reads.length = 0;
  t.is(await swift('GET', '?delimiter=/'), 'a\nb/\nc\nd\n');
  t.is(reads.filter((name) => name === 'objects').length, 2);
});

test('a deleted bucket frees all its expired objects and unfinished uploads', async (t) => {
  const { swift, call, shorten, clock, content } = await open(t);
  for (const name of 'abc') {
    await swift('PUT', `/${name}`, { 'x-delete-after': '1' }, name.repeat(70_000));
    const upload = text((await call('POST', `/reef/${name}?uploads`)).xml, 'UploadId');
    await call('PUT', `/reef/${name}?uploadId=${upload}&partNumber=1`, { body: name });
  }
  await call('PUT', '/reef/z');
  shorten();
  clock.nowMs += 1000;
  t.deepEqual([(await call('DELETE', '/reef')).status, content.chunks.size], [409, 6]);
  await call('DELETE', '/reef/z');
  t.deepEqual([(await call('DELETE', '/reef')).status, content.chunks.size], [204, 0]);
});
