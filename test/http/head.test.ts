import test from 'ava';
import { Head } from '../../agent/http/head.ts';

test('head: a name is one whatever its case, and leaves as it was written last', (t) => {
  const head = new Head().setAll({ etag: 'a', Vary: ['b', 'c'] }).setAll({ ETag: 'd' });
  t.deepEqual(head.fields(), ['ETag', 'd', 'Vary', ['b', 'c']]);
});

test('head: a default gives way to what was said', (t) => {
  const head = new Head().setAll({ 'content-type': 'text/plain' });
  head.setDefault('Content-Type', 'application/json');
  head.setDefault('Content-Length', '0');
  t.deepEqual(head.fields(), ['content-type', 'text/plain', 'Content-Length', '0']);
});

test('head: a disposition stands before the length', (t) => {
  const head = new Head().setAll({ 'Content-Length': '1', 'Content-Disposition': 'inline' });
  t.deepEqual(head.fields(), ['Content-Disposition', 'inline', 'Content-Length', '1']);
});
