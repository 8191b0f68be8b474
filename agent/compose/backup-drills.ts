/** Connects drills to restores and to the guests that they boot. */

import type { UsableStorage } from '../../proto/usable-storage.ts';
import { type Drills, openDrills } from '../backup/drill/open-drills.ts';
import type { Archives } from '../backup/port.ts';
import type { RestoreParts } from '../backup/restore/running/parts.ts';
import { storageOf } from '../cluster/capacity-findings.ts';
import type { Api } from '../http/frame.ts';
import type { Core } from './core.ts';
import type { Services } from './services.ts';

export const openBackupDrills = (
  core: Core,
  { compute: { guests, whyNoSpareRoom }, site }: Services,
  http: Api,
  parts: RestoreParts & { readonly archives: Archives },
): Drills => {
  const { tables, peer, members, ring } = core;
  const storage = (): UsableStorage => storageOf(members, ring.describe());
  const drills = openDrills({
    ...parts,
    guests,
    whyNoSpareRoom,
    storage,
    site,
    tables,
    http,
    gossip: peer.gossip,
  });
  core.closing('drills', drills.stop);
  core.addHealthCheck(drills.findings);
  return drills;
};
