/** The requests between hosts, typed on both sides. */
import type { Static } from 'typebox';
import type { HostId } from '../../proto/ids.ts';
import { parseMessage } from '../../proto/message/chunk.ts';
import { diskMethods } from '../../proto/message/disk.ts';
import type { Rpc } from '../peer/port.ts';

type Methods = typeof diskMethods;
type Request<M extends keyof Methods> = Static<Methods[M]['request']>;
type Answer<M extends keyof Methods> = Static<Methods[M]['answer']>;

export type DiskRpc = Pick<Rpc, 'request' | 'handle'>;

export interface Calls {
  /** Throws what `Rpc.request` throws. */
  ask<M extends keyof Methods>(
    to: HostId,
    name: M,
    request: Request<M>,
    timeoutMs?: number,
  ): Promise<Answer<M>>;
  answer<M extends keyof Methods>(
    name: M,
    handler: (request: Request<M>) => Answer<M> | Promise<Answer<M>>,
  ): void;
}

export const isFrequent = (method: string): boolean =>
  method === 'disk.append' || method === 'disk.fetch' || method === 'disk.read';

export const openCalls = (rpc: DiskRpc): Calls => ({
  async ask(to, name, request, timeoutMs) {
    const body = await rpc.request(to, `disk.${name}`, request, {
      isFrequent: isFrequent(`disk.${name}`),
      ...(timeoutMs && { timeoutMs }),
    });
    return parseMessage(`answer to disk.${name}`, diskMethods[name].answer, body) as never;
  },
  answer(name, handler) {
    const method = `disk.${name}`;
    rpc.handle(method, (_from, body) =>
      handler(parseMessage(method, diskMethods[name].request, body) as never),
    );
  },
});
