/** What every `ImageStore` must do. */
import { randomBytes } from 'node:crypto';
import type { ExecutionContext, TestFn } from 'ava';
import type { ImageStore } from '../../agent/image/store/port.ts';
import { ShoalError } from '../../proto/error.ts';
import { newUuid } from '../../proto/ids.ts';
import { KiB, MiB } from '../../proto/units.ts';
import { collect } from './content.ts';

export interface StoreUnderTest {
  readonly store: ImageStore;
  /** For a read-only store: publishes bytes, and returns their key. */
  publish?(name: string, bytes?: Uint8Array): string;
  /** How many files, objects, parts or chunks stand behind the store. */
  count?(): Promise<number>;
}

const { signal } = new AbortController();
const newKey = (): string => `${newUuid()}.${newUuid()}`;
/** More than two parts, where the store's parts have 5 MiB. */
const large = randomBytes(10 * MiB + 1);

/** Reuses its buffer, as the chunk store does. */
async function* reusing(bytes: Uint8Array, failure?: Error): AsyncGenerator<Uint8Array> {
  const buffer = Buffer.alloc(300 * KiB);
  for (let at = 0; at < bytes.length; at += buffer.length)
    yield buffer.subarray(0, Buffer.copyBytesFrom(bytes, at, buffer.length).copy(buffer));
  if (failure) throw failure;
}

export const imageStoreSuite = (
  test: TestFn,
  name: string,
  open: (t: ExecutionContext) => Promise<StoreUnderTest>,
  isWritable = true,
): void => {
  test(`image store (${name}): bytes come back whole and by range`, async (t) => {
    const { store, publish } = await open(t);
    for (const bytes of [Buffer.alloc(0), Buffer.from('x'), large]) {
      const key = publish?.(newKey(), bytes) ?? newKey();
      await store.put?.(key, reusing(bytes), signal);
      t.is(await store.size(key, signal), bytes.length);
      t.true(bytes.equals(await collect(await store.get(key, signal))));
      for (const [start, end] of bytes === large
        ? [
            [0, 1],
            [3 * MiB, 5 * MiB + 7],
            [10 * MiB, large.length],
          ]
        : [])
        t.true(
          bytes.subarray(start, end).equals(await collect(await store.get(key, signal, { start, end }))),
        );
    }
  });

  test(`image store (${name}): a missing key is not found, and can be deleted`, async (t) => {
    const { store, publish } = await open(t);
    const key = publish?.(newKey()) ?? newKey();
    await t.throwsAsync(store.get(key, signal), { code: 'NOT_FOUND' });
    await t.throwsAsync(store.size(key, signal), { code: 'NOT_FOUND' });
    await t.notThrowsAsync(store.delete(key, signal));
    t.is(store.put !== undefined, isWritable);
  });

  if (isWritable)
    test(`image store (${name}): a failed write is never seen, and deletion leaves nothing`, async (t) => {
      const { store, count } = await open(t);
      const [whole, broken] = [newKey(), newKey()];
      await store.put(whole, reusing(large), signal);
      const failure = new ShoalError('UNSUPPORTED_MEDIA', 'the source failed');
      await t.throwsAsync(store.put(broken, reusing(large, failure), signal), { is: failure });
      await t.throwsAsync(store.get(broken, signal), { code: 'NOT_FOUND' });
      t.not(await count(), 0);
      for (const key of [whole, broken, whole]) await store.delete(key, signal);
      await t.throwsAsync(store.size(whole, signal), { code: 'NOT_FOUND' });
      t.is(await count(), 0);
    });
};
