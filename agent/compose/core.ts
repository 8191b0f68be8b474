/** The storage core that all services stand on: membership, ring, tables, chunks, journal and sagas. */

import { join } from 'node:path';
import { hostFinding, hostSubject } from '../../proto/finding.ts';
import type { ClusterId } from '../../proto/ids.ts';
import type { Pool } from '../base/mounts.ts';
import { type Chunks, openChunks } from '../chunk/chunks.ts';
import { type ClassedDirectory, classify, directoryClasses, type Space } from '../chunk/class/directories.ts';
import { holdFindings } from '../cluster/clock-findings.ts';
import { type DiskMarks, isLeaving, openDiskMarks } from '../cluster/disks/marks.ts';
import { type InviteBook, openInviteBook } from '../cluster/invite-book.ts';
import type { Keys } from '../cluster/keys/open-keys.ts';
import { routeFindings } from '../cluster/route-findings.ts';
import { openSagas, type RunningSagas } from '../flow/sagas.ts';
import type { OpenJournal } from '../journal/open-journal.ts';
import { type ClockWatch, startClockWatch } from '../membership/clock/clock-watch.ts';
import type { Formats } from '../membership/formats.ts';
import { type OwnMembers, openMembers } from '../membership/members.ts';
import type { MemberCard } from '../membership/port.ts';
import { type PortProbes, startPortProbes } from '../membership/port-probes.ts';
import type { SelfCheck } from '../membership/self-check.ts';
import { verifySignature } from '../peer/host-key.ts';
import type { Keyring } from '../peer/keys/keyring.ts';
import { type OwnRing, openRing } from '../ring/open-ring.ts';
import { rosterVoterChoice } from '../ring/roster-voters.ts';
import { reportUnexpected } from '../runtime/unexpected.ts';
import { sub } from '../store/namespace.ts';
import { type OpenTables, openTables } from '../table/tables.ts';
import type { HostClasses } from './disk-classes.ts';
import { openFirstLife } from './first-life.ts';
import { cardVersion, openHostFormats } from './formats.ts';
import { isRecordDiskFull } from './full-disks.ts';
import { apiUrlOf, s3UrlOf } from './host.ts';
import { followOwnName, ownName } from './host-name.ts';
import { openHostKeys } from './keys.ts';
import type { Node } from './node.ts';
import { profiles } from './profiles.ts';
import { startSelfCheck } from './self-check.ts';

export interface Core extends Node {
  readonly members: OwnMembers;
  readonly selfCheck: SelfCheck;
  readonly portProbes: PortProbes;
  readonly formats: Formats;
  readonly clockWatch: ClockWatch;
  readonly ring: OwnRing;
  readonly tables: OpenTables;
  readonly invites: InviteBook;
  readonly keyring: Keyring;
  readonly keys: Keys;
  readonly chunks: Chunks;
  chunkDirectories(): readonly string[];
  readonly diskMarks: DiskMarks;
  readonly classes: HostClasses;
  /** Compute opens later, and then says here how much of each file system it has promised to servers. */
  readonly serverDisks: { promisedBytes(pool: Pool): number };
  readonly journal: OpenJournal;
  readonly sagas: RunningSagas;
}

/** Ring, tables and chunks are not started yet: the services declare their tables first. */
export const openCore = async (node: Node): Promise<Core> => {
  const { runtime, machine, directory, config, closing, cluster, keyValue, peer } = node;
  const { files, store } = machine;
  const { gossip, bulk, roster, key, neighbours } = peer;
  // No membership ends until the operator API opens, which knows what the cluster would lose.
  roster.setNeeded(() => true);
  const profile = profiles[config.profile];

  const card: MemberCard = {
    name: config.name,
    zone: config.zone,
    peerAddresses: peer.addresses().peer,
    bulkAddress: peer.addresses().bulk,
    apiUrl: apiUrlOf(config),
    s3Url: s3UrlOf(config),
    capacityBytes: config.capacityBytes,
    version: cardVersion(cluster, directory, machine.programs),
  };
  const hostSigner = { sign: key.sign, verify: verifySignature };
  const members = await openMembers(
    {
      runtime,
      rpc: peer.rpc,
      gossip,
      roster,
      neighbours,
      signer: hostSigner,
      keyValue: sub(keyValue, 'members'),
    },
    { card, swim: profile.swim },
  );
  closing('members', () => members.stop());
  followOwnName(node, members);
  const selfCheck = startSelfCheck(node, members);
  members.onChange(({ hostId, card: told }) => {
    if (told && hostId !== members.self)
      peer.setAddresses(hostId, { peer: told.peerAddresses, bulk: told.bulkAddress });
  });
  node.addHealthCheck(() => routeFindings(peer.storage, members));
  const { formats, rpc } = await openHostFormats({ runtime, peer, members, files }, directory);
  closing('formats', formats.stop);
  peer.followVoterChoice(rosterVoterChoice(members, formats));
  const clockWatch = startClockWatch({
    runtime,
    clock: runtime.clock,
    rpc,
    members,
    keyValue: sub(keyValue, 'clock'),
  });
  closing('clock watch', clockWatch.stop);
  node.addHealthCheck(() => holdFindings(clockWatch.hold()));
  const portProbes = startPortProbes({
    runtime,
    rpc,
    members,
    neighbours,
    probeBulk: peer.probeBulk,
    knock: peer.knock,
    probeDiscovery: peer.discovery?.probe,
  });
  closing('port probes', portProbes.stop);
  node.addHealthCheck(portProbes.findings);

  const life = openFirstLife(directory, files);
  const ring = openRing(
    { runtime, rpc, gossip, roster, members, formats, signer: hostSigner, keyValue: sub(keyValue, 'ring') },
    {
      ...profile.ring,
      isFounder: cluster.founder === peer.self,
      life,
      draining: members.setDraining,
    },
  );
  closing('ring', () => ring.stop());
  if (life.isFirst && ring.newest > 0)
    await life.ended().catch(reportUnexpected(runtime, 'write layout.known again'));
  const discardMark = join(directory, 'rows', 'discard');
  const discardsDamaged = files.exists(discardMark);
  if (discardsDamaged) await files.remove(discardMark);
  const tables = openTables({
    discardsDamaged,
    ...{ runtime, rpc, ring, members, formats },
    stopping: node.stopping,
    soon: machine.peers.soon,
    foundedFormat: cluster.foundedFormat,
    keyValue: sub(keyValue, 'tables'),
  });
  closing('tables', () => tables.stop());
  node.addHealthCheck(() =>
    tables.isMoving()
      ? [
          hostFinding(
            'RECORDS_MIGRATING',
            'the upgrade is moving records to five replicas. Some requests are slower meanwhile',
          ),
        ]
      : [],
  );
  const invites = openInviteBook({ ...runtime, tables });
  const { keyring, keys } = openHostKeys(node, { rpc, members, formats, tables }, invites);
  const ownChunks = join(directory, 'chunks');
  await files.makeFolder(ownChunks);
  const diskMarks = openDiskMarks(sub(keyValue, 'disk-marks'));
  const serverDisks: Core['serverDisks'] = { promisedBytes: () => 0 };
  const promisedBytes = (pool: Pool): number => serverDisks.promisedBytes(pool);
  const classOf = (path: string): Promise<ClassedDirectory> =>
    classify(path, config.diskClasses, store.detectClass);
  const space = (path: string): Promise<Space> => store.spaceOf(path, promisedBytes);
  const chunks = await openChunks(
    {
      ...{ runtime, rpc, bulk, ring, members, tables, formats },
      isOff: (host) => !roster.has(host),
      keyValue: sub(keyValue, 'chunks'),
      directories: config.chunkDirectories ?? [ownChunks],
      meters: store.openMeters(),
      openFiles: store.openChunkFiles,
      removePath: machine.files.remove,
    },
    {
      promisedBytes,
      isAvoided: (path) => isLeaving(diskMarks.get(path)),
      mountWaitMs: store.mountWaitMs(),
      classify: classOf,
      space,
    },
  );
  closing('chunks', () => chunks.stop());
  const metadata = directoryClasses({ isInUse: () => true, space }, [await classOf(directory)]);
  node.addHealthCheck(() =>
    chunks.status().stalled.map((path) =>
      hostFinding('DISK_STALLED', `the disk of ${path} does not answer`, {
        ...hostSubject(peer.self, ownName(members)),
        directory: path,
      }),
    ),
  );
  chunks.configure(node.settings.current());
  node.settings.onChange(() => chunks.configure(node.settings.current()));

  const place = {
    directory,
    clusterId: cluster.clusterId as ClusterId,
    retentionDays: () => node.settings.current().journalRetentionDays,
  };
  const journal = await store.openJournal(
    {
      runtime,
      key,
      rpc,
      roster,
      discovery: peer.discovery,
      cluster: {
        members,
        formats,
        heldHosts: () => ring.describe().heldZones?.flatMap(({ hostIds }) => hostIds) ?? [],
      },
      isDiskFull: () => isRecordDiskFull(directory, files),
    },
    place,
  );
  closing('journal', () => journal.stop());
  node.deletions.start(journal);
  closing('deletion events', node.deletions.stop);
  // Each change once: by the host that signed it.
  roster.onChange((fresh) => {
    for (const { by, version, forced, change } of fresh)
      if (by === peer.self)
        journal.append({
          ...{ requestId: null, actor: null, target: change.hostId, outcome: 'done' },
          action: `roster.${change.kind}`,
          detail: { version, forced, ...('name' in change && { name: change.name }) },
        });
  });
  const sagas = openSagas({ runtime, keyValue: sub(keyValue, 'sagas') });
  closing('sagas', () => sagas.stop());
  return {
    ...node,
    peer: { ...peer, rpc },
    formats,
    clockWatch,
    members,
    selfCheck,
    portProbes,
    ring,
    tables,
    invites,
    keyring,
    keys,
    chunks,
    chunkDirectories: chunks.disks.paths,
    diskMarks,
    classes: { metadata, chunks: chunks.classes },
    serverDisks,
    journal,
    sagas,
  };
};
