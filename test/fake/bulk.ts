/** Downloads on the bulk channel, carried whole by an Rpc, with its faults. */
import type { Bulk, Rpc } from '../../agent/peer/port.ts';

export const bulkOver = (rpc: Rpc): Bulk => ({
  async request(to, method, path, options) {
    const [prefix, ...rest] = path.split('/');
    const pieces = await rpc.request(to, `bulk.${prefix}`, { method, path: rest.join('/') }, options);
    return {
      headers: {},
      body: (async function* () {
        yield* pieces;
      })(),
    };
  },
  serve: (prefix, handler) =>
    rpc.handle(`bulk.${prefix}`, async (from, request, signal) =>
      Array.fromAsync((await handler({ ...request, from, signal, headers: {} })).body),
    ),
});
