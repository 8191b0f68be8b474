/** Reads a stream in pieces of the lengths that a format asks for. */
export interface ByteReader {
  /** In memory of its own. Shorter only where the stream ends. */
  read(length: number): Promise<Uint8Array>;
  /** The bytes read so far. */
  position(): number;
  close(): Promise<void>;
}

export const openByteReader = (source: AsyncIterable<Uint8Array>): ByteReader => {
  const pieces = source[Symbol.asyncIterator]();
  let held: Uint8Array = new Uint8Array();
  let position = 0;
  return {
    async read(length) {
      const bytes = new Uint8Array(length);
      let filled = 0;
      while (filled < length) {
        if (held.length === 0) {
          const next = await pieces.next();
          if (next.done) break;
          held = next.value;
        }
        const part = held.subarray(0, length - filled);
        bytes.set(part, filled);
        filled += part.length;
        held = held.subarray(part.length);
      }
      position += filled;
      return bytes.subarray(0, filled);
    },
    position: () => position,
    close: async () => void (await pieces.return?.()),
  };
};
