import test from 'ava';
import { rpcClient } from '../../agent/peer/rpc/rpc-client.ts';

/** When a client gives up on a host that never answers, if each of its timers fires `lateMs` late. */
const givesUpAtMs = (lateMs) => {
  let [nowMs, gaveUpAtMs] = [0, undefined];
  const due = [];
  const after = (delayMs, work) => {
    due.push({ atMs: nowMs + delayMs + lateMs, work });
    return () => {};
  };
  const client = rpcClient(
    {
      runtime: { clock: { monotonicMs: () => nowMs }, timers: { after } },
      carrier: { encode: () => new Uint8Array(), open: () => ({ send() {}, queuedBytes: () => 0 }) },
    },
    {
      silent() {
        gaveUpAtMs = nowMs;
      },
    },
  );
  void client.request('test', null, 600_000);
  while (gaveUpAtMs === undefined) {
    const { atMs, work } = due.sort((a, b) => a.atMs - b.atMs).shift();
    nowMs = atMs;
    work();
  }
  return gaveUpAtMs;
};

test('rpc client: a silent host is given up after 8 s', (t) => {
  t.is(givesUpAtMs(0), 8_000);
  t.is(givesUpAtMs(50), 8_200);
});

test('rpc client: a host that is overloaded or was stopped itself waits longer, but not for ever', (t) => {
  t.is(givesUpAtMs(500), 40_000);
  t.is(givesUpAtMs(10_000), 48_000);
});
