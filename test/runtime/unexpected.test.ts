import test from 'ava';
import { Type } from 'typebox';
import { tryAskHost } from '../../agent/cluster/ask-host.ts';
import { askState } from '../../agent/cluster/host-state.ts';
import { reportUnexpected } from '../../agent/runtime/unexpected.ts';
import { ShoalError } from '../../proto/error.ts';

const recording = () => {
  const lines = [];
  return { lines, log: { warn: (message, { error }) => lines.push(`${message}: ${error.code}`) } };
};

test('an error is logged unless it passes by itself, is an abort, or was named', (t) => {
  const runtime = recording();
  const report = reportUnexpected(runtime, 'ask', 'NOT_FOUND');
  for (const code of ['UNREACHABLE', 'TIMEOUT', 'ABORTED', 'NOT_FOUND', 'INTERNAL', 'DAMAGED'])
    t.is(report(new ShoalError(code, '')), undefined);
  report(AbortSignal.abort().reason);
  report(Object.assign(new Error(), { code: 'EIO' }));
  t.deepEqual(runtime.lines, ['cannot ask: INTERNAL', 'cannot ask: DAMAGED', 'cannot ask: EIO']);
});

test('an error that repeats does not flood the log', (t) => {
  const runtime = recording();
  for (let times = 0; times < 250; times++) reportUnexpected(runtime, 'probe')(new TypeError());
  t.is(runtime.lines.length, 3);
});

test("a host's malformed answer is logged, and its silence is not", async (t) => {
  for (const ask of [
    (parts) => tryAskHost(parts, 'h', 'm', Type.Number()),
    (parts) => askState(parts, 'h'),
  ]) {
    const runtime = recording();
    const asking = (request) => ask({ runtime, rpc: { request }, members: { isReachable: () => true } });
    for (const code of ['TIMEOUT', 'NOT_IMPLEMENTED'])
      t.is(await asking(() => Promise.reject(new ShoalError(code, ''))), undefined);
    t.deepEqual(runtime.lines, []);
    t.is(await asking(async () => 'nonsense'), undefined);
    t.regex(runtime.lines.join(), /^cannot get .* host h: BAD_REQUEST$/);
  }
});
