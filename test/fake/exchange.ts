/** One HTTP request and its whole answer, for much less CPU time than `fetch`. It follows no redirect and decompresses nothing. */
import { Agent, request } from 'node:http';

// Without a timeout, an idle connection can be reused just as the server closes it.
const connections = new Agent({ keepAlive: true, timeout: 5_000 });

export interface Exchanged {
  readonly status: number;
  readonly headers: Headers;
  readonly text: string;
}

const headersOf = (namesAndValues: readonly string[]): Headers => {
  const headers = new Headers();
  for (let at = 0; at < namesAndValues.length; at += 2)
    headers.append(namesAndValues[at], namesAndValues[at + 1]);
  return headers;
};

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
      .on('end', () =>
        resolve({
          status: answer.statusCode,
          headers: headersOf(answer.rawHeaders),
          text: Buffer.concat(pieces).toString(),
        }),
      );
  })
    .on('upgrade', (_, socket) => {
      socket.destroy();
      resolve({ status: 101, headers: new Headers(), text: '' });
    })
    .on('error', reject)
    // With a string, Node would encode the headers as UTF-8 too.
    .end(Buffer.from(body));
  return promise;
};
