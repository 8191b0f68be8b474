/** The answering end of bulk links. The handlers are those of the HTTP server. */
import type { Socket } from 'node:net';
import type { Transferable } from 'node:worker_threads';
import { hasCode, ShoalError } from '../../../../proto/error.ts';
import type { HostId } from '../../../../proto/ids.ts';
import type { Log } from '../../../runtime/ports.ts';
import { bulkServerIdleMs, bulkSocketsMax } from '../../limits.ts';
import type { BulkAnswer, BulkRequest } from '../../port.ts';
import type { Roster } from '../../roster/roster.ts';
import { senderGone, toldOf } from '../bulk-error.ts';
import type { FrameHead } from './frames.ts';
import { type Identity, type LinkEnd, openLinkEnd } from './link-end.ts';
import { forThread, hostIdOfDer, linkBody, parseLinkHead } from './link-message.ts';

/** Finds the handler and calls it. `path` begins with the handler's prefix. */
export type Dispatch = (
  request: Omit<BulkRequest, 'from' | 'method'> & {
    readonly from: HostId | undefined;
    readonly address: string | undefined;
    readonly method: string | undefined;
  },
) => Promise<BulkAnswer>;

export interface LinkServer {
  /** Takes over a socket whose greeting has been read. */
  accept(socket: Socket): void;
  stop(): void;
}

/** Sends an answer that has a body. Of any other it returns the head, which goes to the thread with the next call. */
const send = async (
  link: LinkEnd,
  { headers = {}, body = new Uint8Array() }: BulkAnswer,
): Promise<string | undefined> => {
  const isWhole = body instanceof Uint8Array;
  const bodyBytes = isWhole ? body.length : Number(headers['content-length']);
  const head = JSON.stringify({ headers });
  let sentBytes = 0;
  // The head is sent inside the loop: a source that was never started would not give its buffer back.
  for await (const piece of isWhole ? [body] : body) {
    if (piece.length === 0) continue;
    if (!(sentBytes + piece.length <= bodyBytes))
      throw new Error('an answer on a link must state its length');
    if (sentBytes === 0) await link.call('beginAnswer', [{ head, bodyBytes }]);
    sentBytes += piece.length;
    const [bytes, transfer] = forThread(piece);
    await link.call('write', [bytes], transfer);
  }
  if (sentBytes !== bodyBytes) throw new Error('an answer is shorter than it stated');
  return sentBytes === 0 ? head : undefined;
};

export const startLinkServer = (
  { log, roster, dispatch }: { readonly log: Log; readonly roster: Roster; readonly dispatch: Dispatch },
  identity: Identity,
): LinkServer => {
  const links = new Map<LinkEnd, HostId | undefined>();

  const answerTo = async (
    link: LinkEnd,
    frame: FrameHead,
    sender: Pick<Parameters<Dispatch>[0], 'from' | 'address' | 'signal'>,
  ): Promise<string | undefined> => {
    const { method, path = '', headers } = parseLinkHead(frame.head);
    const body = linkBody(link, frame.bodyBytes, bulkServerIdleMs, (reading) =>
      reading().catch((thrown) => Promise.reject(hasCode(thrown, 'TOO_LARGE') ? thrown : senderGone(thrown))),
    );
    let answer: BulkAnswer;
    try {
      answer = await dispatch({ ...sender, method, path, headers, body });
    } catch (thrown) {
      const error = toldOf(thrown);
      if (error.code === 'INTERNAL') log.error('bulk handler failed', { url: path, error: thrown });
      return JSON.stringify({ headers: {}, error });
    }
    return send(link, answer);
  };

  const serve = async (socket: Socket): Promise<void> => {
    using link = openLinkEnd(identity);
    links.set(link, undefined);
    const address = socket.remoteAddress;
    const stop = new AbortController();
    const gone = (): void => stop.abort(new ShoalError('ABORTED', 'The requesting host disconnected'));
    link.call('closed', []).then(gone, gone);
    try {
      // Node refuses to move a socket that has been read from, lest buffered bytes get lost. Here there are none: the client
      // sends nothing after its greeting until the thread answers.
      Object.defineProperty(socket, 'bytesRead', { value: 0 });
      const from = hostIdOfDer(await link.call('accept', [socket], [socket as unknown as Transferable]));
      links.set(link, from);
      let answer: string | undefined;
      for (let isMember = true; ; isMember = from !== undefined && roster.has(from)) {
        const request = await link.call('nextRequest', [answer]);
        // A stranger has had its one answer, which says that it is not on the roster.
        if (!isMember) return;
        answer = await answerTo(link, request, { from, address, signal: stop.signal });
      }
    } finally {
      links.delete(link);
      socket.destroy();
    }
  };

  const stopRoster = roster.onChange(() => {
    for (const [link, hostId] of links) if (hostId && !roster.has(hostId)) link[Symbol.dispose]();
  });

  return {
    accept(socket) {
      if (links.size >= bulkSocketsMax) socket.destroy();
      else serve(socket).catch((error: unknown) => log.debug('bulk link ended', { error }));
    },
    stop() {
      stopRoster();
      for (const link of links.keys()) link[Symbol.dispose]();
    },
  };
};
