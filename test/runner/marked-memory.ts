/** Fills uninitialized and pooled buffers with a marker, in every process and thread that a test starts. */

export const staleMarker = 'STALE...';

/** Runs from its source text, so it can use nothing else of this file. */
const install = (marker) => {
  const pattern = Buffer.from(marker);
  for (const name of ['allocUnsafe', 'allocUnsafeSlow']) {
    const allocate = Buffer[name];
    Buffer[name] = (size) => allocate(size).fill(pattern);
  }
  globalThis[Symbol.for('shoal.markStale')] = (memory) => void Buffer.from(memory).fill(pattern);
};

/** For NODE_OPTIONS. It names no file, because some tests run node as another user or in another root. */
export const markMemoryOption = `--import=data:text/javascript,${encodeURIComponent(`(${install})("${staleMarker}")`).replaceAll("'", '%27')}`;
