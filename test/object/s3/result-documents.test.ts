/** The whole XML of listings and other results, element by element, as SDKs parse it. */
import { createHash } from 'node:crypto';
import test from 'ava';
import { headersOf, helloMd5, noon, noonDate, noonMs, oneLine, outline, xmlOf } from '../outline.ts';
import { serveS3, text, texts } from './serve.ts';

const owner = 'Owner(ID=p1 DisplayName=p1)';
const hello = `LastModified=${noon} ETag="${helloMd5}"`;
const standard = 'StorageClass=STANDARD';
const starter = `Initiator(ID=u-p1 DisplayName=u-p1) ${owner} ${standard}`;
const crc = 'NhCmhg==';
const versioned = { body: xmlOf('VersioningConfiguration(Status=Enabled)') };

const open = async (t) => {
  const clock = { nowMs: noonMs - 500 };
  const s3 = await serveS3(t, { wallMs: () => clock.nowMs });
  const { call } = s3;
  await call('PUT', '/reef');
  const is = (answer, expected: string) => t.is(outline(answer.xml), oneLine(expected));
  return {
    ...s3,
    clock,
    is,
    /** Each paragraph is a path and, on the lines below, the outline of its answer. */
    async shows(table: string) {
      for (const [, path, expected] of table.matchAll(/^ *(\/\S*)\n *(.+(?:\n.+)*)/gm))
        is(await call('GET', path), expected);
    },
    put: async (key, headers?) =>
      (await call('PUT', `/reef/${key}`, { body: 'hello', headers })).headers.get('x-amz-version-id'),
    begin: async (key, headers?) =>
      text((await call('POST', `/reef/${key}?uploads`, { headers })).xml, 'UploadId'),
  };
};

test('buckets are listed by prefix and in pages, and each names its region', async (t) => {
  const { call, shows } = await open(t);
  for (const name of ['us-east-1', 'us-west-1'])
    await call('PUT', `/${name}`, { body: xmlOf(`CreateBucketConfiguration(LocationConstraint=${name})`) });
  const token = text((await call('GET', '/?max-buckets=2')).xml, 'ContinuationToken');
  await shows(`
    /?prefix=us&max-buckets=1
    ListAllMyBucketsResult(${owner} Buckets(Bucket(Name=us-east-1 CreationDate=${noon} BucketRegion=us-east-1)) ContinuationToken=${token} Prefix=us)

    /?max-buckets=1&continuation-token=${token}
    ListAllMyBucketsResult(${owner} Buckets(Bucket(Name=us-west-1 CreationDate=${noon} BucketRegion=us-west-1)))

    /us-east-1?location
    LocationConstraint`);
  for (const name of ['us-east-1', 'us-west-1'])
    t.is((await call('HEAD', `/${name}`)).headers.get('x-amz-bucket-region'), name);
});

test('an object listing repeats its parameters, encoded if that is asked for', async (t) => {
  const { call, shows, put } = await open(t);
  await put('a', { 'x-amz-checksum-crc32': crc });
  for (const key of ['b/+1', 'b/+2:x', 'b/+3']) await put(key);
  const query = 'prefix=b/%2B&delimiter=:&max-keys=1&encoding-type=url';
  const token = text(
    (await call('GET', `/reef?list-type=2&${query}&start-after=b/%2B1`)).xml,
    'NextContinuationToken',
  );
  const folder = 'MaxKeys=1 Delimiter=%3A EncodingType=url IsTruncated=true CommonPrefixes(Prefix=b/%2B2%3A)';
  await shows(`
    /reef?max-keys=1&encoding-type=
    ListBucketResult(Name=reef Prefix Marker MaxKeys=1 IsTruncated=true
    Contents(Key=a ${hello} ChecksumAlgorithm=CRC32 ChecksumType=FULL_OBJECT Size=5 ${owner} ${standard}))

    /reef?${query}&marker=b/%2B1
    ListBucketResult(Name=reef Prefix=b/%2B Marker=b/%2B1 NextMarker=b/%2B2%3A ${folder})

    /reef?marker=z&delimiter=/&max-keys=2147483647&encoding-type=url
    ListBucketResult(Name=reef Prefix Marker=z MaxKeys=1000 Delimiter=/ EncodingType=url IsTruncated=false)

    /reef?list-type=2&${query}&start-after=b/%2B1
    ListBucketResult(Name=reef Prefix=b/%2B StartAfter=b/%2B1 NextContinuationToken=${token} KeyCount=1 ${folder})

    /reef?list-type=2&continuation-token=${token}&prefix=b/%2B3
    ListBucketResult(Name=reef Prefix=b/+3 ContinuationToken=${token} KeyCount=1 MaxKeys=1000 IsTruncated=false
    Contents(Key=b/+3 ${hello} Size=5 ${standard}))`);
});

test('a version listing has versions, markers and folders, and goes on behind each', async (t) => {
  const { call, shows, put, is } = await open(t);
  await call('PUT', '/reef?versioning', versioned);
  const [a, , , c] = [await put('a'), await put('b/1'), await put('b/2'), await put('c')];
  const deleted = await call('POST', '/reef?delete', { body: xmlOf('Delete(Object(Key=a VersionId))') });
  const marker = text(deleted.xml, 'DeleteMarkerVersionId');
  is(deleted, `DeleteResult(Deleted(Key=a DeleteMarker=true DeleteMarkerVersionId=${marker}))`);
  await shows(`
    /reef?versions&max-keys=2
    ListVersionsResult(Name=reef Prefix KeyMarker VersionIdMarker NextKeyMarker=a NextVersionIdMarker=${a} MaxKeys=2
    IsTruncated=true DeleteMarker(Key=a VersionId=${marker} IsLatest=true LastModified=${noon} ${owner})
    Version(Key=a VersionId=${a} IsLatest=false ${hello} Size=5 ${owner} ${standard}))

    /reef?versions&max-keys=1&delimiter=/&key-marker=a&version-id-marker=${a}&encoding-type=url
    ListVersionsResult(Name=reef Prefix KeyMarker=a VersionIdMarker=${a} NextKeyMarker=b/ MaxKeys=1 Delimiter=/
    EncodingType=url IsTruncated=true CommonPrefixes(Prefix=b/))

    /reef?versions&delimiter=/&key-marker=b/
    ListVersionsResult(Name=reef Prefix KeyMarker=b/ VersionIdMarker MaxKeys=1000 Delimiter=/ IsTruncated=false
    Version(Key=c VersionId=${c} IsLatest=true ${hello} Size=5 ${owner} ${standard}))

    /reef?versions&max-keys=0&prefix=a
    ListVersionsResult(Name=reef Prefix=a KeyMarker VersionIdMarker MaxKeys=0 IsTruncated=false)`);
  is(
    await call('POST', '/reef?delete', {
      body: xmlOf(`Delete(Object(Key=a VersionId=${a}) Object(Key=c VersionId=x))`),
    }),
    `DeleteResult(Deleted(Key=a VersionId=${a})
    Error(Key=c VersionId=x Code=InvalidArgument Message=Invalid version id specified))`,
  );
});

test('an upload listing goes on behind an upload, a key or a folder', async (t) => {
  const { shows, begin } = await open(t);
  const [first, second] = [await begin('a'), await begin('a')].sort();
  await begin('b/1');
  const last = await begin('c', { 'x-amz-checksum-algorithm': 'sha1' });
  await shows(`
    /reef?uploads&max-uploads=1&key-marker=a&upload-id-marker=${first}
    ListMultipartUploadsResult(Bucket=reef KeyMarker=a UploadIdMarker=${first} NextKeyMarker=a NextUploadIdMarker=${second}
    Prefix MaxUploads=1 IsTruncated=true Upload(Key=a UploadId=${second} ${starter} Initiated=${noon}))

    /reef?uploads&max-uploads=1&key-marker=a&delimiter=/&encoding-type=url
    ListMultipartUploadsResult(Bucket=reef KeyMarker=a UploadIdMarker NextKeyMarker=b/ NextUploadIdMarker Prefix
    Delimiter=/ EncodingType=url MaxUploads=1 IsTruncated=true CommonPrefixes(Prefix=b/))

    /reef?uploads&key-marker=b/&delimiter=/
    ListMultipartUploadsResult(Bucket=reef KeyMarker=b/ UploadIdMarker Prefix Delimiter=/ MaxUploads=1000
    IsTruncated=false Upload(Key=c UploadId=${last} ${starter} Initiated=${noon} ChecksumAlgorithm=SHA1 ChecksumType=COMPOSITE))

    /reef?uploads&max-uploads=0&prefix=a
    ListMultipartUploadsResult(Bucket=reef KeyMarker UploadIdMarker Prefix=a MaxUploads=0 IsTruncated=false)`);
});

test('each step of a multipart upload reports its parts and checksums', async (t) => {
  const { call, shows, put, is, url, clock } = await open(t);
  await put('source');
  const sse = { 'x-amz-server-side-encryption': 'AES256' };
  const headers = { 'x-amz-checksum-algorithm': 'CRC32', 'x-amz-checksum-type': 'FULL_OBJECT', ...sse };
  const begun = await call('POST', '/reef/a?uploads', { headers });
  const id = text(begun.xml, 'UploadId');
  const path = `/reef/a?uploadId=${id}`;
  is(begun, `InitiateMultipartUploadResult(Bucket=reef Key=a UploadId=${id})`);
  t.deepEqual(headersOf(begun, /^x-amz/), headers);
  for (const body of ['1', '2', '3', '4', '5', 'hello']) {
    clock.nowMs++;
    t.like(headersOf(await call('PUT', `${path}&partNumber=2`, { body })), sse);
  }
  const copied = await call('PUT', `${path}&partNumber=10000`, {
    headers: { 'x-amz-copy-source': 'reef/source' },
  });
  is(copied, `CopyPartResult(${hello} ChecksumCRC32=${crc})`);
  t.deepEqual(headersOf(copied, /^x-amz/), sse);
  await shows(`
    ${path}&max-parts=1&encoding-type=url
    ListPartsResult(Bucket=reef Key=a UploadId=${id} ${starter} PartNumberMarker=0 NextPartNumberMarker=2 MaxParts=1
    EncodingType=url ChecksumAlgorithm=CRC32 ChecksumType=FULL_OBJECT IsTruncated=true Part(PartNumber=2 ${hello} Size=5 ChecksumCRC32=${crc}))

    ${path}&max-parts=0&part-number-marker=2
    ListPartsResult(Bucket=reef Key=a UploadId=${id} ${starter} PartNumberMarker=2 MaxParts=0
    ChecksumAlgorithm=CRC32 ChecksumType=FULL_OBJECT IsTruncated=false)`);
  const complete = (ofPart: string, ofWhole: string) =>
    call('POST', path, {
      body: xmlOf(
        `CompleteMultipartUpload(Part(PartNumber=2 ETag=${helloMd5}&#32; ChecksumCRC32=${ofPart}))`,
      ),
      headers: { 'x-amz-checksum-crc32': ofWhole, 'x-amz-checksum-type': 'full_object' },
    });
  t.is((await complete('AAAAAA==', crc)).code, 'InvalidPart');
  t.is((await complete(crc, 'AAAAAA==')).code, 'BadDigest');
  const etag = '62109206880d38a4010a98e11243924a-1';
  const sum = `ChecksumCRC32=${crc} ChecksumType=FULL_OBJECT`;
  is(
    await complete(crc, crc),
    `CompleteMultipartUploadResult(Location=${url}/reef/a Bucket=reef Key=a ETag="${etag}" ${sum})`,
  );

  const attributes = (names, more?) =>
    call('GET', '/reef/a?attributes', { headers: { 'x-amz-object-attributes': names, ...more } });
  const all = await attributes('ETag, Checksum, ObjectParts', { 'x-amz-max-parts': '1.5' });
  t.is(all.headers.get('last-modified'), noonDate);
  is(
    all,
    `GetObjectAttributesResponse(ETag=${etag} Checksum(${sum}) ObjectParts(PartsCount=1 PartNumberMarker=0
    NextPartNumberMarker=2 MaxParts=1000 IsTruncated=false Part(PartNumber=2 Size=5 ChecksumCRC32=${crc})))`,
  );
  for (const [more, page] of [
    [{ 'x-amz-max-parts': '0' }, '0 MaxParts=0 IsTruncated=true'],
    [{ 'x-amz-max-parts': '20', 'x-amz-part-number-marker': '2' }, '2 MaxParts=20 IsTruncated=false'],
  ])
    is(
      await attributes('ObjectParts', more),
      `GetObjectAttributesResponse(ObjectParts(PartsCount=1 PartNumberMarker=${page}))`,
    );
});

test('canned ACLs, grant headers and Swift’s lists are shown as grants', async (t) => {
  const { call, put, swift } = await open(t);
  await put('a');
  const grants = async (path: string) =>
    (await call('GET', `${path}?acl`)).xml.children[1].children
      .map(
        (grant) =>
          `${text(grant, 'ID') ?? text(grant, 'URI').split('/').at(-1)}:${text(grant, 'Permission')}`,
      )
      .join(' ');
  for (const [headers, shown] of [
    [
      { 'x-amz-grant-write': 'ID = "p2" , id=p3', 'x-amz-grant-read-acp': 'id=p4' },
      'p2:WRITE p3:WRITE p4:READ_ACP',
    ],
    [{ 'x-amz-acl': 'log-delivery-write' }, 'LogDelivery:WRITE LogDelivery:READ_ACP p1:FULL_CONTROL'],
    [{ 'x-amz-acl': 'bucket-owner-read' }, 'p1:FULL_CONTROL'],
    [{ 'x-amz-acl': 'bucket-owner-full-control' }, 'p1:FULL_CONTROL'],
    [{ 'x-amz-acl': 'public-read-write' }, 'AllUsers:READ AllUsers:WRITE p1:FULL_CONTROL'],
  ])
    for (const path of ['/reef', '/reef/a']) {
      await call('PUT', `${path}?acl`, { headers });
      t.is(await grants(path), shown);
    }
  t.regex(
    (await call('GET', '/reef?acl')).text,
    /XMLSchema-instance" xsi:type="Group".*xsi:type="CanonicalUser"/,
  );
  const post = (headers) =>
    fetch(`${swift}/reef`, { method: 'POST', headers: { 'x-auth-token': 'member:p1', ...headers } });
  await post({ 'x-container-write': '*:*,p2:user,a.b:*,p5:*x' });
  t.is(await grants('/reef'), 'AuthenticatedUsers:WRITE AllUsers:READ p1:FULL_CONTROL');
  await post({ 'x-container-read': '.r:*,p3:*' });
  t.is(await grants('/reef'), 'AuthenticatedUsers:WRITE p3:READ p1:FULL_CONTROL');
  await put('a');
  t.is(await grants('/reef/a'), 'AllUsers:READ p3:READ p1:FULL_CONTROL');
  for (const [list, left] of [
    ['read', 'p3:WRITE'],
    ['write', 'p2:READ'],
  ]) {
    const headers = {
      'x-amz-grant-read': 'id=p2',
      'x-amz-grant-write': 'id=p3',
      'x-amz-grant-full-control': 'id=p4',
    };
    await call('PUT', '/reef?acl', { headers });
    await post({ [`x-remove-container-${list}`]: 'x' });
    t.is(await grants('/reef'), left);
  }
});

test('Swift’s large objects and fixed links have the size of what they stand for, and their copies its bytes', async (t) => {
  const { call, put, swift, is } = await open(t);
  await put('a');
  const headers = { 'x-auth-token': 'member:p1' };
  await fetch(`${swift}/reef/large?multipart-manifest=put`, {
    method: 'PUT',
    headers,
    body: '[{"path":"reef/a"}]',
  });
  const link = { 'x-symlink-target': 'reef/a', 'x-symlink-target-etag': helloMd5 };
  await fetch(`${swift}/reef/link`, { method: 'PUT', headers: { ...headers, ...link } });
  t.deepEqual(texts((await call('GET', '/reef')).xml, 'Size'), ['5', '5', '5']);
  t.is(text((await call('GET', '/reef?versions&prefix=large')).xml, 'Size'), '5');
  t.is((await call('GET', '/reef/link')).text, 'hello');
  is(
    await call('PUT', '/reef/copy', { headers: { 'x-amz-copy-source': 'reef/large' } }),
    `CopyObjectResult(${hello})`,
  );
  t.is((await call('DELETE', '/reef/large', { headers: { 'x-amz-if-match-size': '5' } })).status, 204);
});

test('DeleteObjects deletes a key once, however often it is named', async (t) => {
  const { call, put } = await open(t);
  await call('PUT', '/reef?versioning', {
    body: '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>',
  });
  await put('a');
  const body = `<Delete>${'<Object><Key>a</Key></Object>'.repeat(3)}</Delete>`;
  const headers = { 'content-md5': createHash('md5').update(body).digest('base64') };
  t.deepEqual(texts((await call('POST', '/reef?delete', { body, headers })).xml, 'Key'), ['a']);
  t.is(texts((await call('GET', '/reef?versions')).xml, 'VersionId').length, 2);
});

test('a copy of a symlink outlives the target', async (t) => {
  const { call, put, swift } = await open(t);
  await put('a');
  const headers = { 'x-auth-token': 'member:p1', 'x-symlink-target': 'reef/a' };
  await fetch(`${swift}/reef/link`, { method: 'PUT', headers });
  await call('PUT', '/reef/copy', { headers: { 'x-amz-copy-source': 'reef/link' } });
  await call('DELETE', '/reef/a');
  t.is((await call('GET', '/reef/copy')).text, 'hello');
});
