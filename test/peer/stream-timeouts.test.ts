import test from 'ava';
import { streamOpener } from '../../agent/peer/rpc/stream-timeouts.ts';

const attemptsUntilCut = async (graceMs, { opensAt = 0, signal = AbortSignal.abort() } = {}) => {
  const open = streamOpener('/test');
  let attempts = 0;
  let isCut = false;
  const connection = {
    newStream: async () => {
      if (++attempts !== opensAt) throw new Error('no stream');
    },
    abort: () => {
      isCut = true;
    },
  };
  while (!isCut && attempts < 100) await open(connection, signal, { ms: graceMs }).catch(() => {});
  return isCut ? attempts : 'never';
};

test('stream timeouts: three in a row cut the connection', async (t) => {
  t.is(await attemptsUntilCut(0), 3);
  t.is(await attemptsUntilCut(0, { opensAt: 3 }), 6);
  t.is(await attemptsUntilCut(0, { signal: new AbortController().signal }), 'never');
});

test('stream timeouts: an overloaded host waits longer, but not for ever', async (t) => {
  t.is(await attemptsUntilCut(1_500), 6);
  t.is(await attemptsUntilCut(30_000), 13);
});
