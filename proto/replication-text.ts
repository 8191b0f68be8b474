/** What green health means for the data, in words, for the CLI and the panel. */

/** A majority of fewer replicas needs every one of them. */
export const safeReplicasMin = 3;

export const replicationText = (replicas: number): string => {
  if (replicas >= safeReplicasMin) return 'All data is fully replicated.';
  return replicas === 1
    ? 'Data has only one copy, and is lost with its host.'
    : 'Data has two copies, but requests fail while either of their hosts is down.';
};
