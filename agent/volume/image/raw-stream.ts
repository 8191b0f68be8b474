import type { Extent } from '../../disk/port.ts';

const zeroRunBytes = 2 ** 20;

function* zeros(length: number): Generator<Uint8Array> {
  const run = new Uint8Array(Math.min(length, zeroRunBytes));
  for (let left = length; left > 0; left -= run.length) yield run.subarray(0, left);
}

/** Every byte of a disk. */
export async function* rawStream(
  read: () => AsyncIterable<Extent>,
  sizeBytes: number,
): AsyncGenerator<Uint8Array> {
  let position = 0;
  for await (const { offset, bytes } of read()) {
    yield* zeros(offset - position);
    // The consumer may hold a piece while it asks for the next, and the disk reuses its memory.
    yield Buffer.from(bytes);
    position = offset + bytes.length;
  }
  yield* zeros(sizeBytes - position);
}
