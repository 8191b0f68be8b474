import { crc32 } from 'node:zlib';
import test from 'ava';
import { directFrames, directProtocol, directStructures } from '../../proto/message/direct-frame.ts';
import { cluster, hostId } from '../table/cluster.ts';

test('direct frames: reads and writes of rows, and their answers, name no field', async (t) => {
  const { hosts, net } = await cluster(t);
  const tables = hosts[0]?.tables;
  if (!tables) return t.fail();
  const register = tables.registers<number>({ name: 'r' });
  await register.change('p', 'k', () => 1);
  const asked: unknown[] = [];
  net.onRequest = (_to, body) => {
    const { operations } = body as { operations: { do: string; request?: { kind: string } }[] };
    for (const one of operations)
      if (['get', 'put', 'read'].includes(one.request?.kind ?? one.do))
        asked.push({ ...(body as object), operations: [one] });
  };
  for (const rows of [tables.rows<number>({ name: 'a' }), tables.rows<number>({ name: 'b', splits: true })]) {
    await rows.put('p', 'k', 1);
    await rows.get('p', 'k');
  }
  await register.get('p', 'k');
  t.true(asked.length >= 7);
  const rpc = net.rpc(hostId(9));
  for (const body of [...asked]) {
    const bytes = directFrames.encode([body, await rpc.request(hostId(1), 'table.ask', body)]);
    t.deepEqual(
      directStructures
        .flat()
        .filter((name) => name.length > 3 && name !== 'state' && Buffer.from(bytes).includes(name)),
      [],
    );
  }
});

test('direct frames: other structures are another protocol', (t) => {
  t.deepEqual([directProtocol, crc32(JSON.stringify(directStructures))], ['shoal-rpc/1', 3003505454]);
});
