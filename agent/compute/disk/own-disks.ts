/** The disks that a new server gets from its flavor: root, ephemeral and swap. Pure. */
import { newUuid } from '../../../proto/ids.ts';
import { GiB, MiB } from '../../../proto/units.ts';
import type { DiskOrigin, OwnDisk } from '../host/description.ts';
import type { Flavor } from '../records.ts';
import { badMapping, type Mapping } from './block-devices.ts';

/** A flavor's extra spec, `local` or `replicated`. It covers all of a server's own disks. */
export const storageKey = 'shoal:root_disk';

/** With fewer hosts the survivors of a failure have no quorum, so replication would not bring a server back. */
const replicatingHostsMin = 3;

export const storageFor = ({ extraSpecs }: Flavor, hostCount: number): OwnDisk['storage'] => {
  const asked = extraSpecs[storageKey];
  if (asked === 'local' || asked === 'replicated') return asked;
  return hostCount >= replicatingHostsMin ? 'replicated' : 'local';
};

/** Mappings may split up the flavor's ephemeral space, or use less swap. Throws BAD_REQUEST if they ask for more. */
const blankSizes = (mapped: readonly Mapping[], allowed: number, what: string): number[] => {
  const sizes = mapped.length > 0 ? mapped.map(({ size }) => size ?? allowed) : [allowed];
  if (sizes.reduce((sum, size) => sum + size) > allowed)
    throw badMapping(`The ${what} disks are larger than the flavor allows.`);
  return sizes.filter((size) => size > 0);
};

/** `root` is undefined for a server that boots from a volume. */
export const ownDisksOf = (
  flavor: Flavor,
  root: DiskOrigin | undefined,
  mappings: readonly Mapping[],
  storage: OwnDisk['storage'],
): OwnDisk[] => {
  const disk = (role: OwnDisk['role'], sizeBytes: number): OwnDisk => ({
    id: newUuid(),
    role,
    storage,
    origin: (role === 'root' && root) || { kind: 'blank' },
    sizeBytes,
    state: 'attaching',
  });
  const local = mappings.filter(({ destination }) => destination === 'local');
  const [swap, ephemeral] = [local.filter(({ isSwap }) => isSwap), local.filter(({ isSwap }) => !isSwap)];
  if (swap.length > 1) throw badMapping('More than one swap drive requested.');
  return [
    ...(root ? [disk('root', flavor.diskGiB * GiB)] : []),
    ...blankSizes(ephemeral, flavor.ephemeralGiB, 'ephemeral').map((size) => disk('ephemeral', size * GiB)),
    ...blankSizes(swap, flavor.swapMiB, 'swap').map((size) => disk('swap', size * MiB)),
  ];
};
