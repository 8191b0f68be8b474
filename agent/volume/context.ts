/** What the API, the port for Compute and the exports share. */

import type { UsableStorage } from '../../proto/usable-storage.ts';
import type { Disks } from '../disk/port.ts';
import type { Runner } from '../flow/job-runner.ts';
import type { Images } from '../image/port.ts';
import type { Zones } from '../membership/availability-zones.ts';
import type { Formats } from '../membership/formats.ts';
import type { Members } from '../membership/port.ts';
import type { Runtime } from '../runtime/ports.ts';
import type { Store } from '../table/transaction/port.ts';
import type { Attachment } from './records.ts';

export interface Context {
  readonly runtime: Runtime;
  readonly members: Members;
  readonly formats: Formats;
  readonly store: Store;
  readonly runner: Runner;
  readonly disks: Disks;
  readonly images: Images;
  storage(): UsableStorage;
  /** A volume can be attached in any zone, so its own is only a label. */
  zones(): Promise<Zones>;
  /** Tells Compute of a forced detach. Never throws. */
  tellTaken(attachment: Attachment): Promise<void>;
}
