/** What the steps of `create-saga.ts` share. */

import type { DiskCatalog, SnapshotRef } from '../../disk/port.ts';
import type { Members } from '../../membership/port.ts';
import type { NicPlan } from '../../network/port.ts';
import type { Runtime } from '../../runtime/ports.ts';
import type { Volumes } from '../../volume/port.ts';
import type { HostCalls } from '../calls/host-calls.ts';
import type { FleetStore } from '../place/fleet.ts';
import type { Groups } from '../place/groups.ts';
import type { HostHints } from '../place/hints.ts';
import type { Placer } from '../place/placer.ts';
import type { Promises } from '../place/promises.ts';
import type { ServerQuota } from '../quota/server-quota.ts';
import { changeServer } from '../record/change-server.ts';
import type { SavedFirmware } from '../record/firmware-rows.ts';
import type { Records } from '../record/records.ts';
import type { Server, ServerBoot } from '../record/server.ts';
import { failed } from '../record/server-state.ts';
import type { Ports } from '../server/server-ports.ts';
import type { BootVolumes, VolumePlan } from './boot-volumes.ts';

/** All that is decided before the saga starts. */
export interface CreatePlan extends SavedFirmware {
  readonly server: Server;
  readonly boot: ServerBoot;
  /** Absent in sagas of format 1, like the next three. */
  readonly nics?: readonly NicPlan[];
  readonly volumes?: readonly VolumePlan[];
  readonly isAdmin?: boolean;
  readonly hints?: HostHints;
  /** The caller's, like the next one. */
  readonly originalId?: string | undefined;
  readonly copiedAtMs?: number | undefined;
  /** Own disks that are clones, which the UEFI variables and the TPM state go with. */
  readonly copies?: readonly { readonly diskId: string; readonly source: SnapshotRef }[];
}

export interface CreateState extends CreatePlan {
  /** The client may know of the server, so an undo keeps its record. */
  readonly isRecorded: boolean;
  readonly candidates: readonly string[];
  /** Why other hosts are none. */
  readonly reasons: string;
  readonly host: string | null;
}

/** Runs `claim`, which asks for the objection to the server, if there is one, once a host has given it the room. */
export type FailoverReserve = <T>(
  server: Server,
  claim: (objection: () => Promise<string | undefined>) => Promise<T>,
) => Promise<T>;

export interface CreateParts {
  readonly runtime: Runtime;
  readonly records: Records;
  readonly members: Members;
  readonly fleet: FleetStore;
  readonly hosts: HostCalls;
  readonly promises: Promises;
  readonly ports: Ports;
  readonly placer: Placer;
  readonly failoverReserve?: FailoverReserve;
  readonly groups: Pick<Groups, 'join'>;
  readonly serverQuota: ServerQuota;
  readonly bootVolumes: BootVolumes;
  readonly volumes: Volumes;
  readonly disks: Pick<DiskCatalog, 'create' | 'delete' | 'describe'>;
  /** Told when clients may see the server, or never will. */
  recorded(serverId: string, failure: Error | undefined): void;
}

export const createSagaName = 'server.create';

export const isUnplaced = ({ vmState, host, wanted }: Server): boolean =>
  vmState === 'building' && host === null && wanted !== 'deleted';

/** The record with a fault, unless it is gone, being deleted or already with a host. */
export const markFailed = async (
  { records, runtime }: CreateParts,
  server: Server,
  why: string,
): Promise<void> => {
  await changeServer(records, server, isUnplaced, (current) => failed(current, why, runtime.clock.wallMs()));
};
