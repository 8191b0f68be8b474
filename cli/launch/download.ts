/** Downloads a file from the web. After a failure it tries again, from where it stopped if the server allows that. */
import { createHash } from 'node:crypto';
import { open, statfs } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { Checksum } from '../../proto/checksum.ts';
import { retries } from '../../proto/client/retries.ts';
import { MiB } from '../../proto/units.ts';
import type { TransferOptions } from '../library/api.d.ts';
import { bytes } from '../output.ts';
import { connectionError, discard, downloadError, get } from './web.ts';

/** The pauses between attempts that make no progress add up to about this. */
const retrySeconds = 10;
const textBytesMax = MiB;

/** Throws UNREACHABLE, NOT_FOUND, FORBIDDEN, BAD_REQUEST, TOO_LARGE. */
export const downloadText = async (url: URL): Promise<string> => {
  for (const retry = retries({ retrySeconds }); ;)
    try {
      let text = '';
      for await (const piece of (await get(url)).body) {
        text += piece.toString('latin1');
        if (text.length > textBytesMax)
          throw downloadError('TOO_LARGE', url, `it has more than ${bytes(textBytesMax)}`);
      }
      return text;
    } catch (thrown) {
      await retry.after(connectionError(url, thrown));
    }
};

/** What tells the server to send a part only if the file is still the same. A weak tag cannot. */
const validatorOf = ({
  etag,
  'last-modified': modified,
}: Readonly<Record<string, unknown>>): string | undefined =>
  [etag, modified].find((value): value is string => typeof value === 'string' && !value.startsWith('W/'));

/** The caller removes `path`, also after a failure. Throws as `downloadText`, and UNPROCESSABLE or DISK_FULL. */
export const downloadTo = async (
  url: URL,
  path: string,
  checksum: Checksum | undefined,
  options: TransferOptions = {},
): Promise<void> => {
  const folder = dirname(path);
  const diskFull = (why: string, cause?: unknown) =>
    downloadError(
      'DISK_FULL',
      url,
      `${why}. Free some space, or set XDG_CACHE_HOME to a folder on another disk`,
      cause,
    );
  const writeFailed = (cause: NodeJS.ErrnoException): never => {
    throw ['ENOSPC', 'EDQUOT'].includes(cause.code ?? '')
      ? diskFull(`the disk of ${folder} is full`, cause)
      : downloadError('BAD_REQUEST', url, `cannot write to ${folder} (${cause.message})`, cause);
  };
  await using file = await open(path, 'a', 0o600).catch(writeFailed);
  const retry = retries({ retrySeconds, ...options });
  const newHash = () => createHash(checksum?.algorithm ?? 'sha256');
  let [hash, doneBytes, furthestBytes] = [newHash(), 0, 0];
  let totalBytes: number | undefined;
  let validator: string | undefined;

  const attempt = async (): Promise<void> => {
    const rest = doneBytes > 0 && validator ? { range: `bytes=${doneBytes}-`, 'if-range': validator } : {};
    const answer = await get(url, rest);
    using _ = { [Symbol.dispose]: () => discard(answer) };
    const { headers } = answer;
    if (answer.statusCode === 200) {
      await file.truncate().catch(writeFailed);
      [hash, doneBytes, validator] = [newHash(), 0, validatorOf(headers)];
      totalBytes = Number(headers['content-length']) || undefined;
      const { bavail, bsize } = await statfs(folder);
      if (totalBytes && totalBytes > bavail * bsize)
        throw diskFull(`it has ${bytes(totalBytes)}, and ${folder} has room for ${bytes(bavail * bsize)}`);
    } else if (
      !String(headers['content-range']).startsWith(`bytes ${doneBytes}-`) ||
      validatorOf(headers) !== validator
    ) {
      validator = undefined;
      throw downloadError('UNREACHABLE', url, 'the server sent the wrong part');
    } else totalBytes ??= Number(String(headers['content-range']).split('/')[1]) || undefined;
    for await (const piece of answer.body) {
      await file.appendFile(piece).catch(writeFailed);
      hash.update(piece);
      doneBytes += piece.length;
      // A server that always breaks off at the same place makes no progress.
      if (doneBytes > furthestBytes) retry.progressed();
      furthestBytes = Math.max(furthestBytes, doneBytes);
      options.onProgress?.({ bytes: doneBytes, totalBytes });
    }
    if (doneBytes < (totalBytes ?? 0)) throw downloadError('UNREACHABLE', url, 'the download ended early');
  };

  for (let isDone = false; !isDone;)
    try {
      await attempt();
      isDone = true;
    } catch (thrown) {
      await retry.after(connectionError(url, thrown));
    }
  if (doneBytes === 0) throw downloadError('BAD_REQUEST', url, 'the file is empty');
  const hex = hash.digest('hex');
  if (checksum && hex !== checksum.hex)
    throw downloadError(
      'UNPROCESSABLE',
      url,
      `its ${checksum.algorithm} checksum is ${hex} instead of ${checksum.hex}. The file is damaged, or was replaced by a newer build`,
    );
};
