import { GiB } from '../../proto/units.ts';

/** A member with 1,000 GiB of storage, of which so much is free. */
export const storageHost = (name, freeGiB, more = {}) => ({
  ...{ hostId: name, name, state: 'alive', card: { capacityBytes: 1000 * GiB } },
  vitals: { storageFreeBytes: freeGiB * GiB, storageUsedBytes: (1000 - freeGiB) * GiB },
  ...more,
});
