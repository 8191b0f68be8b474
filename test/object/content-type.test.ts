import test from 'ava';
import { typeOfName } from '../../agent/object/swift/content-type.ts';

test('content type: the last extension decides, in any case', (t) => {
  t.is(typeOfName('site/INDEX.HTML'), 'text/html');
  t.is(typeOfName('backup.tar.gz'), 'application/gzip');
  t.is(typeOfName('app.js'), 'text/javascript');
  t.is(typeOfName('film.mp4'), 'video/mp4');
  t.is(typeOfName('sound.wav'), 'audio/x-wav');
});

test('content type: a name without a known extension is a stream of bytes', (t) => {
  for (const name of ['html', 'a.html/b', 'a.', 'a.constructor', 'a.__proto__'])
    t.is(typeOfName(name), 'application/octet-stream', name);
});
