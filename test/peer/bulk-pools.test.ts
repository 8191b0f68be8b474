import { readFileSync } from 'node:fs';
import test from 'ava';
import { connectionLimits } from '../../agent/peer/limits.ts';
import { until } from '../until.ts';
import { startCluster } from './cluster.ts';

/** Does the kernel list an established connection to this host's bulk port? */
const isConnected = ({ peer }) => {
  const port = Number(peer.addresses().bulk.split(':')[1]).toString(16).toUpperCase().padStart(4, '0');
  return readFileSync('/proc/net/tcp', 'utf8').includes(`:${port} 01 `);
};

const closesTheOldest = async (t, onThread) => {
  const { hosts } = await startCluster(t, 5, { limits: { ...connectionLimits, bulkSockets: 3 } });
  const [client, busy, old, recent, next] = hosts;
  const [started, slow] = [Promise.withResolvers(), Promise.withResolvers()];
  for (const { peer } of hosts)
    peer.bulk.serve('test', async ({ path }) => {
      if (path === 'slow') started.resolve();
      return { body: Buffer.from(path === 'slow' ? await slow.promise : path) };
    });
  const get = async ({ peer }, path) => {
    const { body } = await client.peer.bulk.request(peer.self, 'GET', `test/${path}`, {
      timeoutMs: 300_000,
      onThread,
    });
    return String(Buffer.concat(await Array.fromAsync(body)));
  };

  const waiting = get(busy, 'slow');
  await started.promise;
  for (const host of [old, recent, next]) await get(host, 'quick');
  await until('one is closed', () => !isConnected(old));
  t.deepEqual([busy, recent, next].map(isConnected), [true, true, true]);
  slow.resolve('done');
  t.deepEqual([await waiting, await get(old, 'again')], ['done', 'again']);
};

test(
  'bulk: at its limit a host closes the connection that it used longest ago, never one in use',
  closesTheOldest,
  false,
);
test('bulk: the same holds for links', closesTheOldest, true);
