/** For each call a plain request, and for each input that shoal takes what it must change. Lines are those of `trial.ts`. */
import { placeOf } from '../../../agent/object/context.ts';
import { putPart, uploadOf } from '../mortal.ts';
import { soon } from './trial.ts';

const helloMd5 = '5d41402abc4b2a76b9719d911017c592';
export const c = 'PUT /c X-Container-Meta-Temp-URL-Key=k';
const o = 'PUT /c/o X-Object-Meta-Old=1 Content-Type=text/old < hello';
const versioned = 'POST /c X-Versions-Enabled=true';
const manifest = '[{"path":"c/o"},{"path":"c/o","range":"0-1"}]';
export const large = `PUT /c/large ?multipart-manifest=put < ${manifest}`;
const link = 'PUT /c/link X-Symlink-Target=c/o';
export const other = ['PUT /v1/$B/c', 'PUT /v1/$B/c/o < foreign'];
const names = ['a', 'b-1', 'b-2'];
const made = ['GET /c/new'];
const tempUrl = `-X-Auth-Token ?temp_url_sig=$SIG ?temp_url_expires=${soon}`;
const unfinishedUpload = async (objects, project) => {
  const place = placeOf({ project, container: 'c', object: 'o' }, await objects.containers.get(project, 'c'));
  await putPart(objects, place, (await uploadOf(objects, place)).upload, 1, Buffer.from('hello'));
};

export const plainCalls = {
  listContainers: { given: names.map((name) => `PUT /${name}`), line: 'GET /' },
  headAccount: { line: 'HEAD /' },
  updateAccount: { given: [c], line: 'POST /', after: ['HEAD /'] },
  createAccount: { line: 'PUT /', after: ['GET /'] },
  deleteAccount: { given: [c], line: 'DELETE /', after: ['GET /'] },
  listObjects: { given: [c, ...names.map((name) => `PUT /c/${name}`)], line: 'GET /c', after: ['HEAD /c'] },
  listVersions: {
    given: [c, versioned, 'PUT /c/a', ...names.map((name) => `PUT /c/${name}`)],
    line: 'GET /c ?versions',
  },
  headContainer: { given: [c], line: 'HEAD /c' },
  createContainer: { line: 'PUT /c', after: ['HEAD /c'] },
  updateContainer: { given: ['PUT /c'], line: 'POST /c', after: ['HEAD /c'] },
  deleteContainer: { given: [c], line: 'DELETE /c', after: ['HEAD /c'] },
  getObject: { given: [c, o], line: 'GET /c/o' },
  headObject: { given: [c, o], line: 'HEAD /c/o' },
  putObject: { given: [c, o], line: 'PUT /c/new', body: 'fresh', after: made },
  updateObject: { given: [c, o], line: 'POST /c/o', after: ['GET /c/o'] },
  deleteObject: { given: [c, o], line: 'DELETE /c/o', after: ['GET /c/o'] },
  copyObject: { given: [c, o], line: 'COPY /c/o Destination=c/new', after: made },
  copyHere: { given: [c, o], line: 'PUT /c/new X-Copy-From=c/o', after: made },
  putManifest: { given: [c, o], line: 'PUT /c/new ?multipart-manifest=put', body: manifest, after: made },
  deleteManifest: {
    given: [c, o, large],
    line: 'DELETE /c/large ?multipart-manifest=delete',
    after: ['GET /c'],
  },
  restoreVersion: {
    given: [c, versioned, o, 'PUT /c/o'],
    line: 'PUT /c/o ?version-id=$V',
    after: ['GET /c/o'],
  },
  extractArchive: { given: [c], line: 'PUT /c ?extract-archive=tar', body: 'tar:new', after: made },
  bulkDelete: { given: [c, o], line: 'POST / ?bulk-delete', body: 'c/o', after: ['GET /c'] },
  postForm: {
    given: [c],
    line: `POST /c/ -X-Auth-Token Content-Type=multipart/form-data;boundary=b form:max_file_size=9 form:max_file_count=1
      form:expires=${soon} form:signature=$SIG`,
    body: 'posted',
    after: made,
  },
  signedWrite: { given: [c], line: `PUT /c/new ${tempUrl}`, after: made },
  preflight: {
    given: [
      'PUT /c X-Container-Meta-Access-Control-Allow-Origin=http://a X-Container-Meta-Access-Control-Max-Age=5',
    ],
    line: 'OPTIONS /c/o Origin=http://a Access-Control-Request-Method=GET',
  },
  showInfo: { line: 'GET /info' },
  signIn: { line: 'GET /auth/v1.0 -X-Auth-Token X-Auth-User=p1:u-p1 X-Auth-Key=secret' },
};

/**
 * `value`: the input's. `shows`: a part of the answers that is there with the input and only then; `hides`: the reverse.
 * `given` runs after the call's own, `and` is further inputs, and `source` is the object that is read in place of `o`.
 */
const is = (value, shows, more = {}) => ({ value, shows, ...more });
const kept = (name, value = 'x', more = {}) => ({
  [name]: is(value, `${name.replace('*', 'a').toLowerCase()}: ${value}`, more),
});
const removes = (name, set, shown = set) => ({ [name]: { value: 'x', given: [set], hides: shown } });
const anonymous = (path, inputs = '') => `GET ${path} -X-Auth-Token ${inputs}`;
const signedGet = anonymous('/c/o', tempUrl);
const cors = 'X-Container-Meta-Access-Control-Allow-Origin=http://a';
const site = (value, shows, and, given, path = '/c/') =>
  is(value, shows, {
    and: `X-Container-Read=.r:*,.rlistings ${and}`,
    given: ['PUT /c', ...given],
    after: [anonymous(path)],
  });
const listed = 'X-Container-Meta-Web-Listings=true';
const key = (given) => is('k', 'body hello', { given, after: [signedGet] });
const full = (value, given = []) => is(value, 'status 413', { given, after: ['PUT /c/new < four'] });
const archived = {
  given: ['PUT /old', 'PUT /c', o],
  after: ['PUT /c/o < second', 'DELETE /c/o', 'GET /c/o', 'GET /old'],
};
const ofVersions = { given: [versioned, 'PUT /c/o < first', 'PUT /c/o < second'] };
const signed = (more = '') => ({ and: `${tempUrl} ${more}` });
const [before, later] = ['Thu,+01+Jan+2015+00:00:00+GMT', 'Fri,+01+Jan+2100+00:00:00+GMT'];
const hides = (value, text, more = {}) => ({ value, hides: text, ...more });

/** By the input's name, or by `CALL NAME` where that call needs its own. */
export const proofs = {
  'X-Auth-Token': hides('admin', 'status 401'),
  'extractArchive X-Auth-Token': is('admin', 'body packed'),
  'bulkDelete X-Auth-Token': is('admin', 'Number Deleted: 1'),
  'X-Newest': is('true', 'x-shoal-part-bytes-used: 5', { given: [c, unfinishedUpload] }),
  'X-Auth-User': is('p1:u-p1', 'status 200'),
  'X-Auth-Key': is('secret', 'status 200'),
  'X-Storage-User': is('p1:u-p1', 'status 200', { and: '-X-Auth-User' }),
  'X-Storage-Pass': is('secret', 'status 200', { and: '-X-Auth-Key' }),
  Origin: is('http://a', '\naccess-control-allow-origin: http://a', {
    given: [`POST /c ${cors}`],
    after: [],
  }),
  'Access-Control-Request-Method': is('GET', 'access-control-allow-methods'),
  'Access-Control-Request-Headers': is('x-a', 'access-control-allow-headers: x-a'),

  '?limit': hides('1', 'b-1'),
  '?marker': hides('b-1', 'b-1'),
  '?end_marker': hides('b-2', 'b-2'),
  '?prefix': hides('b-1', 'b-2'),
  '?delimiter': hides('-', 'b-1'),
  '?reverse': is('true', 'b-2', { and: '?limit=1' }),
  '?format': is('xml', 'content-type: application/xml'),
  Accept: is('application/json', 'content-type: application/json'),
  'listVersions ?format': is('xml', 'status 406'),
  'listVersions Accept': is('text/xml', 'status 406'),
  'putManifest Accept': is('application/json', '"Errors":', { body: '[{"path":"c/none"}]' }),
  '?path': is('d', 'body d/e\n.', { given: ['PUT /c/d/e', 'PUT /c/d/f/g'] }),
  '?versions': is('', '"is_latest":true'),
  '?version_marker': is('$V', '"name":"a"', {
    given: ['PUT /c/a'],
    and: '?marker=a ?reverse=true ?end_marker=0',
  }),
  Referer: is('http://a/', 'status 200', {
    given: ['POST /c X-Container-Read=.r:a,.rlistings'],
    and: '-X-Auth-Token',
    after: [],
  }),
  'X-Web-Mode': is('true', 'status 301', { given: [`POST /c ${listed}`, 'PUT /c/d/e'], source: 'd' }),

  ...kept('X-Account-Meta-*'),
  ...removes('X-Remove-Account-Meta-*', 'POST / X-Account-Meta-A=1', 'x-account-meta-a'),
  'X-Account-Meta-Temp-URL-Key': key(['POST /c X-Remove-Container-Meta-Temp-URL-Key=x', o]),
  'X-Account-Meta-Temp-URL-Key-2': key(['POST /c X-Remove-Container-Meta-Temp-URL-Key=x', o]),
  'X-Account-Access-Control': is('{"read-only":["p2:*"]}', 'then status 200', {
    after: ['GET / X-Auth-Token=member:p2'],
  }),
  'X-Remove-Account-Access-Control': is('x', 'then status 403', {
    given: ['POST / X-Account-Access-Control={"read-only":["p2:*"]}'],
    after: ['GET / X-Auth-Token=member:p2'],
  }),
  'X-Account-Meta-Quota-Bytes': full('3'),
  'X-Account-Quota-Bytes': full('3'),
  'X-Account-Quota-Count': full('0'),
  'X-Account-Quota-Bytes-Policy-*': { ...full('3'), star: 'replica-3' },
  'X-Account-Quota-Count-Policy-*': { ...full('0'), star: 'replica-3' },
  'X-Remove-Account-Quota-*': hides('x', 'status 413', {
    star: 'Count',
    given: ['POST / X-Account-Quota-Count=0'],
    after: ['PUT /c/new'],
  }),

  ...kept('X-Container-Meta-*'),
  ...removes('X-Remove-Container-Meta-*', 'PUT /c X-Container-Meta-A=1', 'x-container-meta-a'),
  'X-Container-Read': is('.r:*', 'body hello', { after: [o, anonymous('/c/o')] }),
  'X-Container-Write': hides('p2:*', 'status 403', { after: ['PUT /c/new X-Auth-Token=member:p2'] }),
  ...removes('X-Remove-Container-Read', 'PUT /c X-Container-Read=.r:*', 'x-container-read'),
  ...removes('X-Remove-Container-Write', 'PUT /c X-Container-Write=p2:*', 'x-container-write'),
  'X-Container-Meta-Temp-URL-Key': key(['PUT /c', o]),
  'X-Container-Meta-Temp-URL-Key-2': key(['PUT /c', o]),
  'X-Container-Meta-Quota-Bytes': full('3'),
  'X-Container-Meta-Quota-Count': full('0'),
  'X-Versions-Enabled': is('true', '"is_latest":false', { after: [o, o, 'GET /c ?versions'] }),
  'X-Versions-Location': is('old', 'body hello', archived),
  'X-History-Location': is('old', 'body 001o/', archived),
  // Each removes both kinds.
  ...removes('X-Remove-Versions-Location', 'PUT /c X-History-Location=old', 'x-history-location'),
  ...removes('X-Remove-History-Location', 'PUT /c X-Versions-Location=old', 'x-versions-location'),
  'X-Container-Meta-Access-Control-Allow-Origin': is('http://a', 'then status 200', {
    after: ['OPTIONS /c Origin=http://a Access-Control-Request-Method=GET'],
  }),
  'X-Container-Meta-Access-Control-Max-Age': is('7', '\naccess-control-max-age: 7', {
    and: cors,
    after: ['OPTIONS /c Origin=http://a Access-Control-Request-Method=GET'],
  }),
  'X-Container-Meta-Access-Control-Expose-Headers': is('own', ', own\n', {
    and: cors,
    after: ['GET /c Origin=http://a'],
  }),
  'X-Container-Meta-Web-Index': site('o', 'body hello', '', [o]),
  'X-Container-Meta-Web-Error': site('e', 'body lost', '', ['PUT /c/404e < lost'], '/c/none'),
  'X-Container-Meta-Web-Listings': site('true', 'Listing of', '', [o]),
  'X-Container-Meta-Web-Listings-CSS': site('s.css', 'href="s.css"', listed, [o]),
  'X-Container-Meta-Web-Listings-Label': site('reef', 'Listing of reef', listed, [o]),
  'X-Container-Meta-Web-Directory-Type': site('text/old', 'status 301', listed, [o], '/c/o'),
  ...kept('X-Storage-Policy', 'replica-3-ssd'),

  'If-Match': is('other', 'status 412'),
  'If-None-Match': is(helloMd5, 'status 304'),
  'putObject If-None-Match': is('*', 'status 412', { given: ['PUT /c/new'] }),
  'putManifest If-None-Match': is('*', 'status 412', { given: ['PUT /c/new'] }),
  'If-Modified-Since': is(later, 'status 304'),
  'If-Unmodified-Since': is(before, 'status 412'),
  '?multipart-manifest=get': is('get', 'content-type: application/json', { given: [large], source: 'large' }),
  'copyObject ?multipart-manifest=get': is('get', 'x-static-large-object: True', {
    given: [large],
    source: 'large',
  }),
  'copyHere ?multipart-manifest=get': is('get', 'x-static-large-object: True', {
    given: [large],
    source: 'large',
  }),
  '?part-number': is('2', 'content-length: 2\n', { given: [large], source: 'large' }),
  '?symlink=get': is('get', 'x-symlink-target: c/o', {
    given: [link],
    source: 'link',
    after: ['HEAD /c/new ?symlink=get'],
  }),
  '?version-id': is('$V', 'content-length: 5\n', ofVersions),
  '?format=raw': hides('raw', 'application/json', {
    given: [large],
    source: 'large',
    and: '?multipart-manifest=get',
  }),
  '?filename': is('saved', 'filename="saved"', signed()),
  '?inline': is('', 'content-disposition: inline', signed()),
  Range: is('bytes=1-2', 'body el.'),
  'If-Range': is('other', 'body hello', { and: 'Range=bytes=1-2' }),

  ...kept('X-Object-Meta-*'),
  ...kept('X-Delete-At', String(soon)),
  'X-Delete-After': is('60', `x-delete-at: ${soon}`),
  ...kept('Content-Type', 'text/own'),
  ...kept('Content-Encoding'),
  ...kept('Content-Disposition'),
  ...kept('Content-Language'),
  ...kept('Cache-Control'),
  ...kept('Expires'),
  ...kept('X-Robots-Tag'),
  ETag: is('0'.repeat(32), 'status 422'),
  'X-Detect-Content-Type': hides('true', 'text/own', { and: 'Content-Type=text/own' }),
  'Content-Length': hides('', 'status 411'),
  'Transfer-Encoding': is('chunked', 'status 201', { and: '-Content-Length' }),
  'X-Object-Manifest': is('c/s', 'body segment', { given: ['PUT /c/s1 < segment'] }),
  'X-Copy-From': is('c/o', 'body hello', { body: '' }),
  'X-Symlink-Target': is('c/o', 'body hello', { body: '' }),
  'putObject X-Symlink-Target-Account': is('$B', 'body foreign', {
    given: other,
    and: 'X-Symlink-Target=c/o',
    body: '',
  }),
  'X-Symlink-Target-Account': is('$B', 'body foreign', {
    given: [...other, link],
    and: '?symlink=get',
    source: 'link',
  }),
  'X-Symlink-Target-Etag': is('other', 'status 409', { and: 'X-Symlink-Target=c/o', body: '' }),
  '?multipart-manifest=put': is('put', 'body hellohe', { body: manifest }),
  'putObject ?version-id': is('$V', 'body first', {
    given: [versioned, 'PUT /c/new < first', 'PUT /c/new'],
    body: '',
  }),
  '?heartbeat': is('on', 'Response Status: 201'),

  Destination: is('c/new', 'body hello'),
  'Destination-Account': is('$B', 'body hello', { given: other, after: ['GET /v1/$B/c/new'] }),
  'X-Copy-From-Account': is('$B', 'body foreign', { given: other }),
  'X-Fresh-Metadata': hides('true', 'x-object-meta-old'),

  'X-If-Delete-At': is('1', 'status 412'),
  '?multipart-manifest=delete': is('delete', 'then status 404', { given: [large], source: 'large' }),
  'deleteObject ?version-id': is('$V', 'body second', ofVersions),
  'deleteManifest ?version-id': is('$V', 'Number Deleted', { given: [versioned, large, 'PUT /c/large'] }),

  '?extract-archive': is('tar', 'Number Files Created: 1', { body: 'tar:c/new' }),
  '?bulk-delete': is('', 'Number Deleted: 1', { given: ['PUT /gone'], body: 'gone' }),
  'pax:user.mime_type': is('text/own', 'content-type: text/own'),
  'pax:user.meta.*': is('1', 'x-object-meta-a: 1'),

  '?temp_url_sig': hides('$SIG', 'status 401', signed()),
  '?temp_url_expires': hides(String(soon), 'status 401', signed()),
  '?temp_url_prefix': is('elsewhere', 'status 401', signed()),
  '?temp_url_ip_range': is('192.0.2.0/24', 'status 401', signed()),

  'form:redirect': is('http://a/', 'location: http://a/?status=201'),
  'form:max_file_size': is('5', 'status 413'),
  'form:max_file_count': is('0', 'max_file_count exceeded'),
  'form:expires': is('1', 'status 401'),
  'form:signature': is('$SIG', 'body posted'),
  'form:x_delete_at': is(String(soon), `x-delete-at: ${soon}`),
  'form:x_delete_after': is('60', `x-delete-at: ${soon}`),
  'form:content-type': is('text/own', 'content-type: text/own', { and: 'part:Content-Type=text/part' }),
  'form:content-encoding': is('gzip', 'content-encoding: gzip'),
  'part:Content-Type': is('text/own', 'content-type: text/own'),
};

/** `input`: a word of a line. */
export const trialOf = (call, input, { given = [], and = '', source = 'o', ...own } = {}) => {
  const plain = plainCalls[call];
  const { body, after } = { ...plain, ...own };
  const line = `${plain.line.replace(/c\/o\b/, `c/${source}`)} ${and} ${input}${body ? ` < ${body}` : ''}`;
  return { given: [...(plain.given ?? []), ...given], line, after };
};
