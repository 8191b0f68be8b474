/** A backup's record as text. With a copy of the objects, it restores the volume in another cluster. */
import type { Static } from 'typebox';
import { PortableBackup } from '../../../proto/rest/volume/bodies.ts';
import { compileCheck } from '../../http/validate.ts';
import { checkPath } from '../../object/name.ts';
import type { Transaction } from '../../table/transaction/port.ts';
import { invalidBackup, invalidInput } from '../errors.ts';
import { gibBytes, volumeGibMax } from '../limits.ts';
import { backups } from '../model/collections.ts';
import type { BackupRecord } from '../records.ts';
import { type Actor, newResource } from '../resources/actor.ts';
import { isManifestLength } from './archive.ts';

type Portable = Static<typeof PortableBackup>;

interface Exported {
  readonly backup_service: string;
  readonly backup_url: string;
}

/** Cinder names the driver that can read the record. */
const service = 'cinder.backup.drivers.shoal';
const checkPortable = compileCheck(PortableBackup, 'the backup record');

export const exportRecord = (backup: BackupRecord): Exported => {
  const {
    id,
    name,
    description,
    metadata,
    volumeId,
    parentId,
    sizeGib,
    dataAtMs,
    volume,
    container,
    archive,
  } = backup;
  if (!archive || backup.status !== 'available')
    throw invalidBackup(`Backup ${id} status must be available to be exported.`);
  const { folder, ...manifest } = archive;
  const facts = { id, name, description, metadata, volumeId, parentId, sizeGib, dataAtMs, volume, container };
  const portable: Portable = { version: 1, ...facts, ...manifest, prefix: folder.prefix };
  return { backup_service: service, backup_url: Buffer.from(JSON.stringify(portable)).toString('base64') };
};

const jsonIn = (base64: string): unknown => {
  try {
    return JSON.parse(Buffer.from(base64, 'base64').toString());
  } catch {
    throw invalidInput('The backup_url is not an exported backup record.');
  }
};

/** Throws BAD_REQUEST. */
export const parseRecord = (exported: Exported): Portable => {
  if (exported.backup_service !== service) throw invalidInput(`Only records of ${service} can be imported.`);
  const portable = jsonIn(exported.backup_url) as Portable;
  checkPortable(portable);
  if (
    portable.sizeGib > volumeGibMax ||
    !isManifestLength(portable.manifestBytes, portable.sizeGib * gibBytes)
  )
    throw invalidInput('The sizes in the backup record are wrong.');
  return portable;
};

/** The objects are expected in the caller's account. A restore checks them. */
export const importRecord = async (
  tx: Transaction,
  actor: Actor,
  portable: Portable,
  zone: string,
): Promise<BackupRecord> => {
  const {
    id,
    volumeId,
    parentId,
    dataAtMs,
    volume,
    container,
    prefix,
    manifestHash,
    manifestBytes,
    objectCount,
  } = portable;
  const { projectId } = actor;
  checkPath({ project: projectId, container, object: prefix });
  if (await backups.get(tx, id)) throw invalidBackup(`Backup ${id} already exists.`);
  const parent = parentId === null ? undefined : await backups.get(tx, parentId);
  if (parentId !== null && (parent?.projectId !== projectId || parent.status !== 'available'))
    throw invalidBackup(`Import the backup ${parentId} first, which this one builds on.`);
  return backups.save(tx, {
    ...newResource(tx, actor, portable, portable.sizeGib),
    status: 'available',
    snapshotId: null,
    failReason: null,
    volumeId,
    parentId,
    container,
    zone,
    dataAtMs,
    volume,
    archive: { folder: { projectId, container, prefix }, manifestHash, manifestBytes, objectCount },
  });
};
