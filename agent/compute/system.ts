/** What Compute uses of its machine. The simulator brings its own. */
import { type Files, systemFiles } from '../base/files.ts';
import { type Gauges, systemGauges } from '../base/gauges.ts';
import type { DeviceBuses } from '../hypervisor/passthrough/device.ts';
import { findDevices } from '../hypervisor/passthrough/find-devices.ts';
import { giveBack, tryReset } from '../hypervisor/passthrough/take-devices.ts';
import { openDrivers } from '../hypervisor/registry.ts';
import { openDiskSpace } from './capacity/disk-space.ts';
import type { OfferFiles } from './device/offer-file.ts';
import { openImageFiles } from './image/image-files.ts';
import { readHost } from './load/host-reading.ts';

export interface ComputeSystem {
  readonly files: Pick<Files, 'makeFolder'> & OfferFiles;
  readonly buses: DeviceBuses;
  readonly gauges: Gauges;
  readonly openDrivers: typeof openDrivers;
  readonly openDiskSpace: typeof openDiskSpace;
  readonly openImageFiles: typeof openImageFiles;
  readonly readHost: typeof readHost;
}

export const computeSystem: ComputeSystem = {
  files: systemFiles,
  buses: { find: findDevices, tryReset, giveBack },
  gauges: systemGauges,
  openDrivers,
  openDiskSpace,
  openImageFiles,
  readHost,
};
