/** Reads of an object with a range, a condition or a TempURL, and what each must give. */
import { createHmac } from 'node:crypto';
import { secondMs } from '../../../../proto/units.ts';
import { differs } from '../compare.ts';
import { callS3, clockOf } from '../routes.ts';
import { currentOf, ownerOf, swiftPath } from './buckets.ts';
import { anonymous } from './logins.ts';
import { digest } from './object-model.ts';

/** Each has the request's headers, and the answer's status and text. */
const readsOf = ({ data, isMultipart }) => [
  [{ range: 'bytes=-3' }, 206, data.slice(-3)],
  [{ range: 'bytes=4-' }, 206, data.slice(4)],
  [{ range: `bytes=1-${data.length + 5}` }, 206, data.slice(1)],
  [{ range: `bytes=${data.length}-` }, 416],
  [{ 'if-match': '"other"' }, 412],
  [{ 'if-none-match': '"other"' }, 200, data],
  [{ 'if-unmodified-since': 'Mon, 01 Jan 2001 00:00:00 GMT' }, 412],
  ...(isMultipart
    ? []
    : [
        [{ 'if-match': `"${digest(data)}"` }, 200, data],
        [{ 'if-none-match': `"${digest(data)}"` }, 304],
      ]),
];

const checkTempUrl = async ({ cloud, model, random, judge }, doc, data: string): Promise<void> => {
  const key = model.get('account', doc.$project).metadata['temp-url-key'];
  const flaw = random.pick(['none', 'none', 'expired', 'method', 'key', 'path']);
  const path = swiftPath(doc.$project, doc.id);
  const expires = Math.floor(clockOf(cloud) / secondMs) + (flaw === 'expired' ? -60 : 60);
  const signature = createHmac('sha256', (flaw !== 'key' && key) || 'other')
    .update([flaw === 'method' ? 'PUT' : 'GET', expires, flaw === 'path' ? `${path}x` : path].join('\n'))
    .digest('hex');
  const { status, text } = await cloud.site.call(
    anonymous,
    'GET',
    `${path}?temp_url_sig=${signature}&temp_url_expires=${expires}`,
  );
  const wanted = key && flaw === 'none' ? { text: data } : { status: 401 };
  judge(differs(`a TempURL for ${doc.id} with the flaw "${flaw}"`, wanted, { status, text }));
};

export const checkObjectReads = async (turn): Promise<void> => {
  const [doc] = turn.touched;
  const current = turn.model.all('object').includes(doc) && currentOf(doc);
  if (!current) return;
  const [headers, status, text] = turn.random.pick(readsOf(current));
  const [owner, isS3] = [ownerOf(turn, doc), turn.flag()];
  const answer = await (isS3
    ? callS3(turn, owner, 'GET', `/${doc.id}`, undefined, headers)
    : turn.cloud.site.call(owner, 'GET', swiftPath(doc.$project, doc.id), undefined, { headers }));
  const what = `${doc.id} through ${isS3 ? 'S3' : 'Swift'} with ${JSON.stringify(headers)}`;
  turn.judge(differs(what, { status, ...(text && { text }) }, answer));
  await checkTempUrl(turn, doc, current.data);
};
