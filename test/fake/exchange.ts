/** One HTTP request and its whole answer, for much less CPU time than `fetch`. It follows no redirect and decompresses nothing. */
import { Agent, request } from 'node:http';

// Without a timeout, an idle connection can be reused just as the server closes it.
const connections = new Agent({ keepAlive: true, timeout: 5_000 });

export interface Exchanged {
  readonly status: number;
  readonly headers: Headers;
  readonly bytes: Buffer;
  readonly text: string;
}

const headersOf = (namesAndValues: readonly string[]): Headers => {
  const headers = new Headers();
  for (let at = 0; at < namesAndValues.length; at += 2)
    headers.append(namesAndValues[at], namesAndValues[at + 1]);
  return headers;
};

const exchanged = (status: number, rawHeaders: readonly string[], bytes: Buffer): Exchanged => ({
  status,
  headers: headersOf(rawHeaders),
  bytes,
  get text() {
    return bytes.toString();
  },
});

export const exchange = async (
  url: string | URL,
  method: string,
  headers: Record<string, string> = {},
  body: string | Uint8Array = '',
): Promise<Exchanged> => {
  const { promise, resolve, reject } = Promise.withResolvers<Exchanged>();
  const all = { ...headers, 'content-length': Buffer.byteLength(body) };
  request(url, { method, headers: all, agent: connections }, (answer) => {
    const pieces: Buffer[] = [];
    answer
      .on('data', (piece) => pieces.push(piece))
      .on('error', reject)
      .on('end', () => resolve(exchanged(answer.statusCode, answer.rawHeaders, Buffer.concat(pieces))));
  })
    .on('upgrade', (_, socket) => {
      socket.destroy();
      resolve(exchanged(101, [], Buffer.alloc(0)));
    })
    .on('error', reject)
    // With a string, Node would encode the headers as UTF-8 too.
    .end(typeof body === 'string' ? Buffer.from(body) : body);
  return promise;
};
