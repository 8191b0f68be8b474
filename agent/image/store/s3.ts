/** An outside S3, addressed by path. An image is one object, uploaded in parts. */
import { hash } from 'node:crypto';
import { quoteUri } from '../../base/quote-uri.ts';
import { hmacSha256Hex } from '../../object/s3/sign/hmac.ts';
import { scopeOf, signingKey, stringToSign } from '../../object/s3/sign/signature-v4.ts';
import { childrenOf, parseXml, textOf, type XmlNode } from '../../object/s3/xml-reader.ts';
import type { Clock } from '../../runtime/ports.ts';
import { s3PartBytes } from '../limits.ts';
import type { StoreSettings } from '../settings.ts';
import { blocks } from './blocks.ts';
import type { ImageStore } from './port.ts';
import { type Answer, bodyOf, lengthOf, type Request, rangeHeader, send, serverFailure } from './send.ts';

interface Call extends Request {
  readonly query?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
}

const defaultRegion = 'us-east-1';

const signedSender =
  (
    clock: Clock,
    { url: endpoint, container = 'images', user, secret = '', region = defaultRegion }: StoreSettings,
  ) =>
  (key: string, call: Call): Promise<Answer> => {
    const query = Object.entries(call.query ?? {})
      .map(([name, value]) => `${name}=${quoteUri(value)}`)
      .sort()
      .join('&');
    const url = new URL(`${endpoint.replace(/\/$/, '')}/${quoteUri(container)}${key && `/${key}`}`);
    url.search = query;
    const time = new Date(clock.wallMs()).toISOString().replace(/[-:]|\.\d+/g, '');
    const scope = { time, day: time.slice(0, 8), region };
    const payload = hash('sha256', call.body ?? '');
    const signed = { host: url.host, 'x-amz-content-sha256': payload, 'x-amz-date': time };
    const names = Object.keys(signed).join(';');
    const lines = Object.entries(signed).map(([name, value]) => `${name}:${value}`);
    const canonical = [call.method, url.pathname, query, ...lines, '', names, payload].join('\n');
    const signature = hmacSha256Hex(signingKey(secret, scope), stringToSign(scope, canonical));
    const authorization = `AWS4-HMAC-SHA256 Credential=${user}/${scopeOf(scope)}, SignedHeaders=${names}, Signature=${signature}`;
    return send(url, { ...call, headers: { ...call.headers, ...signed, authorization } });
  };

export const openS3Store = (clock: Clock, settings: StoreSettings, partBytes = s3PartBytes): ImageStore => {
  const call = signedSender(clock, settings);

  /** S3 can report an error in the body of a 200 answer. */
  const xmlOf = async (answer: Answer): Promise<XmlNode> => {
    const node = parseXml((await answer.ok().text()).trim());
    if (node.name === 'Error')
      throw serverFailure(new URL(settings.url), `answered with ${textOf(node, 'Code')}`);
    return node;
  };

  const createBucket = async (signal: AbortSignal): Promise<void> => {
    const { region = defaultRegion } = settings;
    const place = `<CreateBucketConfiguration><LocationConstraint>${region}</LocationConstraint></CreateBucketConfiguration>`;
    // Another host may have created it meanwhile. If it is still missing, the next request says so.
    (
      await call('', { method: 'PUT', body: Buffer.from(region === defaultRegion ? '' : place), signal })
    ).discard();
  };

  const beginUpload = async (key: string, signal: AbortSignal): Promise<string> => {
    const begin = (): Promise<Answer> => call(key, { method: 'POST', query: { uploads: '' }, signal });
    let answer = await begin();
    if (answer.status === 404) {
      answer.discard();
      await createBucket(signal);
      answer = await begin();
    }
    return textOf(await xmlOf(answer), 'UploadId') ?? '';
  };

  return {
    async put(key, source, signal) {
      const uploadId = await beginUpload(key, signal);
      const parts: string[] = [];
      const putPart = async (body: Uint8Array): Promise<void> => {
        const partNumber = String(parts.length + 1);
        const answer = await call(key, { method: 'PUT', query: { partNumber, uploadId }, body, signal });
        answer.ok().discard();
        parts.push(
          `<Part><PartNumber>${partNumber}</PartNumber><ETag>${answer.header('etag')}</ETag></Part>`,
        );
      };
      for await (const block of blocks(source, partBytes)) await putPart(block);
      if (parts.length === 0) await putPart(new Uint8Array());
      const body = Buffer.from(`<CompleteMultipartUpload>${parts.join('')}</CompleteMultipartUpload>`);
      await xmlOf(await call(key, { method: 'POST', query: { uploadId }, body, signal }));
    },
    get: async (key, signal, range) =>
      bodyOf(await call(key, { method: 'GET', headers: rangeHeader(range), signal }), range),
    size: async (key, signal) => lengthOf(await call(key, { method: 'HEAD', signal })),
    async delete(key, signal) {
      const listing = await call('', { method: 'GET', query: { uploads: '', prefix: key }, signal });
      if (listing.status === 404) return listing.discard();
      const unfinished = childrenOf(await xmlOf(listing), 'Upload').map((upload) => ({
        uploadId: textOf(upload, 'UploadId') ?? '',
      }));
      for (const query of [...unfinished, {}]) {
        const answer = await call(key, { method: 'DELETE', query, signal });
        (answer.status === 404 ? answer : answer.ok()).discard();
      }
    },
  };
};
