import test from 'ava';
import { digest } from '../../agent/table/storage/keys.ts';
import {
  decodeRow,
  encodeRow,
  type LwwState,
  markOf,
  presence,
  presenceOfBytes,
} from '../../agent/table/storage/row.ts';
import { hostId } from './cluster.ts';

const value = Buffer.from('abc');
const state: LwwState = {
  kind: 'lww',
  stamp: { wallMs: 1_700_000_000_000, count: 0, host: hostId(0) },
  weight: 3,
  value,
};
const row = { state, mark: markOf(digest(Buffer.from('key')), state) };

test('row: of which one bit on disk is another one nothing is believed', (t) => {
  const good = encodeRow(row);
  t.deepEqual(decodeRow(good).mark, row.mark);
  t.is(presenceOfBytes(good), presence.live);
  for (let bit = 0; bit < 8 * good.length; bit++) {
    const rotten = Uint8Array.from(good);
    rotten[bit >> 3] = (rotten[bit >> 3] ?? 0) ^ (1 << (bit & 7));
    t.throws(() => decodeRow(rotten), { code: 'DAMAGED' }, `bit ${bit}`);
  }
});

test('row: one of an earlier build, without a checksum, is read', (t) => {
  const sealed = encodeRow(row);
  const bare = Buffer.concat([sealed.subarray(0, 16), Uint8Array.of(presence.live), sealed.subarray(21)]);
  const { state: found } = decodeRow(bare);
  t.true(found.kind === 'lww' && found.value !== null && Buffer.compare(found.value, value) === 0);
});

test('row: one that an earlier build wrote with the names of its fields is read, and has the same mark today', (t) => {
  const old = decodeRow(
    Buffer.from(
      'H4RVb7MNEKpnqTV+neiLNYJd4iOuAd4ABKRraW5ko2x3d6VzdGFtcN4AA6Z3YWxsTXNkpWNvdW50QKRob3N0oWimd2VpZ2h0A6V2YWx1ZcQDYWJj',
      'base64',
    ),
  );
  t.like(old.state, { stamp: { wallMs: 100, count: 64, host: 'h' }, value });
  t.deepEqual(markOf(digest(Buffer.from('key')), old.state), old.mark);
});
