/** Regroups a stream into blocks of one size, however its bytes arrive. Each block is valid until the next one is asked for. */
export async function* blocks(
  source: AsyncIterable<Uint8Array>,
  blockBytes: number,
): AsyncGenerator<Uint8Array, void> {
  const block = Buffer.allocUnsafeSlow(blockBytes);
  let filled = 0;
  for await (const piece of source)
    for (let at = 0; at < piece.length;) {
      const part = piece.subarray(at, at + blockBytes - filled);
      block.set(part, filled);
      at += part.length;
      filled = (filled + part.length) % blockBytes;
      if (filled === 0) yield block;
    }
  if (filled > 0) yield block.subarray(0, filled);
}
