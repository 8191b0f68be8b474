import test from 'ava';
import type { Accepted } from '../../agent/register/message.ts';
import { openRegisters, type RegisterCoordinator } from '../../agent/table/registers/registers.ts';
import type { Run } from '../../agent/table/registers/row-registers.ts';
import { digest, placeFinder } from '../../agent/table/storage/keys.ts';
import { wrapValue } from '../../agent/table/storage/row.ts';
import { codec } from '../../proto/codec.ts';
import { hostId } from '../membership/fake-network.ts';
import { layouts, testRing } from './network.ts';

const value = (id: number, row: string): Uint8Array =>
  wrapValue(new Uint8Array(8).fill(id), codec<string>('thing').encode(row));

test('joint change: it is built on what has stood, not on what one owner alone has', async (t) => {
  const [stands, landing] = [value(1, 'stands'), value(2, 'landing')];
  const newest: Accepted = {
    ...{ ballot: { round: 9, host: hostId(1), run: 1 }, value: landing, lineage: [2] },
  };
  const asked: Pick<Run, 'set'>[] = [];
  const world = {
    findPlace: placeFinder(testRing(hostId(0), layouts([{ version: 1, hosts: [hostId(0)] }]))),
    chance: { bytes: (count: number) => new Uint8Array(count).fill(3) },
    registers: { read: async () => ({ kind: 'split', newest }) },
    lead: async (run: Run) => {
      asked.push(run);
      return { kind: 'done', value: run.set?.value ?? stands, lineage: [1] };
    },
  } as unknown as RegisterCoordinator;
  const seen: unknown[] = [];
  await openRegisters<string>(world, { name: 'thing' }).change('p', 'r', (row) => {
    seen.push(row);
    return 'mine';
  });
  t.deepEqual(seen, ['stands']);
  t.deepEqual(
    asked.map(({ set }) => set?.expected),
    [undefined, digest(stands)],
    'who runs the changes was asked what stands first',
  );
});
