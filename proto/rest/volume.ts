/** Block Storage v3 (OpenStack Cinder). Each route is also served with the project's id after `/v3`. */
import type { TSchema } from 'typebox';
import { KiB } from '../units.ts';
import type { Method, PolicyName, Route } from './route.ts';
import * as bodies from './volume/bodies.ts';

export interface VolumeRoute extends Route {
  /** The first microversion that has it: 27 for 3.27. */
  readonly since: number;
}

interface Options {
  /** Default: `project` for GET, else `member`. */
  readonly policy?: PolicyName;
  readonly since?: number;
  readonly exact?: boolean;
}

/** Cinder's own bound on a request. */
const bodyBytesMax = 112 * KiB;
const admin = { policy: 'admin' } as const;

const call = (
  name: string,
  method: Method,
  path: string,
  status: number,
  options: Options = {},
): VolumeRoute => ({
  api: 'volume',
  name,
  method,
  path: `/v3${path}`,
  status,
  policy: method === 'GET' ? 'project' : 'member',
  since: 0,
  bodyBytesMax,
  ...options,
});

const get = (name: string, path: string, options?: Options): VolumeRoute =>
  call(name, 'GET', path, 200, options);

const withBody =
  (method: Method) =>
  <Body extends TSchema>(
    name: string,
    path: string,
    status: number,
    body: Body,
    options?: Options,
  ): VolumeRoute & { readonly body: Body } => ({
    ...call(name, method, path, status, options),
    body,
  });
const [post, put] = [withBody('POST'), withBody('PUT')];

export const metadataRoutes = (title: 'Volume' | 'Snapshot') => {
  const path = `/${title.toLowerCase()}s/:id/metadata`;
  return {
    show: get(`show${title}Metadata`, path),
    merge: post(`merge${title}Metadata`, path, 200, bodies.MetadataBody),
    replace: put(`replace${title}Metadata`, path, 200, bodies.MetadataBody),
    showItem: get(`show${title}MetadataItem`, `${path}/:key`),
    setItem: put(`set${title}MetadataItem`, `${path}/:key`, 200, bodies.MetadataItem),
    deleteItem: call(`delete${title}MetadataItem`, 'DELETE', `${path}/:key`, 200),
  };
};

/** Transfers have a second path from 3.55 on. */
export const transferRoutes = (path: string, since: number) => ({
  list: get('listTransfers', path, { since }),
  listDetail: get('listTransfersDetail', `${path}/detail`, { since }),
  create: post('createTransfer', path, 202, bodies.CreateTransfer, { since }),
  show: get('showTransfer', `${path}/:id`, { since }),
  delete: call('deleteTransfer', 'DELETE', `${path}/:id`, 202, { since }),
  accept: post('acceptTransfer', `${path}/:id/accept`, 202, bodies.AcceptTransfer, { since }),
});

/** Features that shoal lacks. Dashboards list them on every page, so the list is empty and only creating is refused. */
export const absentRoutes = (collection: string) => ({
  lists: [get('listAbsent', `/${collection}`), get('listAbsentDetail', `/${collection}/detail`)],
  create: call('createAbsent', 'POST', `/${collection}`, 202),
});

export const versionRoutes = {
  listVersions: { ...call('listVersions', 'GET', '', 300, { policy: 'public' }), path: '' },
  showVersion: get('showVersion', '', { policy: 'public' }),
};

export const volumeRoutes = {
  listVolumes: get('listVolumes', '/volumes', { exact: true }),
  listVolumesDetail: get('listVolumesDetail', '/volumes/detail'),
  summarizeVolumes: get('summarizeVolumes', '/volumes/summary', { since: 12 }),
  createVolume: post('createVolume', '/volumes', 202, bodies.CreateVolume),
  showVolume: get('showVolume', '/volumes/:id'),
  updateVolume: put('updateVolume', '/volumes/:id', 200, bodies.UpdateVolume),
  deleteVolume: call('deleteVolume', 'DELETE', '/volumes/:id', 202),
  actOnVolume: post('actOnVolume', '/volumes/:id/action', 202, bodies.Action),

  listSnapshots: get('listSnapshots', '/snapshots'),
  listSnapshotsDetail: get('listSnapshotsDetail', '/snapshots/detail'),
  createSnapshot: post('createSnapshot', '/snapshots', 202, bodies.CreateSnapshot),
  showSnapshot: get('showSnapshot', '/snapshots/:id'),
  updateSnapshot: put('updateSnapshot', '/snapshots/:id', 200, bodies.UpdateSnapshot),
  deleteSnapshot: call('deleteSnapshot', 'DELETE', '/snapshots/:id', 202),
  actOnSnapshot: post('actOnSnapshot', '/snapshots/:id/action', 202, bodies.Action, admin),

  listBackups: get('listBackups', '/backups'),
  listBackupsDetail: get('listBackupsDetail', '/backups/detail'),
  createBackup: post('createBackup', '/backups', 202, bodies.CreateBackup),
  showBackup: get('showBackup', '/backups/:id'),
  updateBackup: put('updateBackup', '/backups/:id', 200, bodies.UpdateBackup, { since: 9 }),
  deleteBackup: call('deleteBackup', 'DELETE', '/backups/:id', 202),
  restoreBackup: post('restoreBackup', '/backups/:id/restore', 202, bodies.RestoreBackup),
  exportBackupRecord: get('exportBackupRecord', '/backups/:id/export_record', admin),
  importBackupRecord: post('importBackupRecord', '/backups/import_record', 201, bodies.ImportBackup, admin),
  actOnBackup: post('actOnBackup', '/backups/:id/action', 202, bodies.Action, admin),

  listAttachments: get('listAttachments', '/attachments', { since: 27 }),
  listAttachmentsDetail: get('listAttachmentsDetail', '/attachments/detail', { since: 27 }),
  createAttachment: post('createAttachment', '/attachments', 200, bodies.CreateAttachment, { since: 27 }),
  showAttachment: get('showAttachment', '/attachments/:id', { since: 27 }),
  updateAttachment: put('updateAttachment', '/attachments/:id', 200, bodies.UpdateAttachment, { since: 27 }),
  deleteAttachment: call('deleteAttachment', 'DELETE', '/attachments/:id', 200, { since: 27 }),
  actOnAttachment: post('actOnAttachment', '/attachments/:id/action', 204, bodies.Action, { since: 44 }),

  listTypes: get('listTypes', '/types'),
  createType: post('createType', '/types', 200, bodies.CreateType, admin),
  showType: get('showType', '/types/:id'),
  updateType: put('updateType', '/types/:id', 200, bodies.UpdateType, admin),
  deleteType: call('deleteType', 'DELETE', '/types/:id', 202, admin),
  actOnType: post('actOnType', '/types/:id/action', 202, bodies.Action, admin),
  listTypeAccess: get('listTypeAccess', '/types/:id/os-volume-type-access', admin),
  showTypeEncryption: get('showTypeEncryption', '/types/:id/encryption', admin),
  createTypeEncryption: call('createTypeEncryption', 'POST', '/types/:id/encryption', 200, admin),
  listExtraSpecs: get('listExtraSpecs', '/types/:id/extra_specs'),
  mergeExtraSpecs: post('mergeExtraSpecs', '/types/:id/extra_specs', 200, bodies.ExtraSpecs, admin),
  showExtraSpec: get('showExtraSpec', '/types/:id/extra_specs/:key'),
  setExtraSpec: put('setExtraSpec', '/types/:id/extra_specs/:key', 200, bodies.ExtraSpecItem, admin),
  deleteExtraSpec: call('deleteExtraSpec', 'DELETE', '/types/:id/extra_specs/:key', 202, admin),
  listDefaultTypes: get('listDefaultTypes', '/default-types', { ...admin, since: 62 }),
  showDefaultType: get('showDefaultType', '/default-types/:id', { ...admin, since: 62 }),
  setDefaultType: put('setDefaultType', '/default-types/:id', 200, bodies.SetDefaultType, {
    ...admin,
    since: 62,
  }),
  unsetDefaultType: call('unsetDefaultType', 'DELETE', '/default-types/:id', 204, { ...admin, since: 62 }),

  showLimits: get('showLimits', '/limits'),
  showQuotas: get('showQuotas', '/os-quota-sets/:id'),
  showDefaultQuotas: get('showDefaultQuotas', '/os-quota-sets/:id/defaults'),
  updateQuotas: put('updateQuotas', '/os-quota-sets/:id', 200, bodies.UpdateQuotas, admin),
  resetQuotas: call('resetQuotas', 'DELETE', '/os-quota-sets/:id', 200, admin),
  showQuotaClass: get('showQuotaClass', '/os-quota-class-sets/:id', admin),
  updateQuotaClass: put('updateQuotaClass', '/os-quota-class-sets/:id', 200, bodies.UpdateQuotaClass, admin),

  listMessages: get('listMessages', '/messages', { since: 3 }),
  showMessage: get('showMessage', '/messages/:id', { since: 3 }),
  deleteMessage: call('deleteMessage', 'DELETE', '/messages/:id', 204, { since: 3 }),

  listExtensions: get('listExtensions', '/extensions'),
  listZones: get('listZones', '/os-availability-zone'),
  listResourceFilters: get('listResourceFilters', '/resource_filters', { since: 33 }),
  listServices: get('listServices', '/os-services', admin),
  listHosts: get('listHosts', '/os-hosts', admin),
  showCapabilities: get('showCapabilities', '/capabilities/:id', admin),
  listPools: get('listPools', '/scheduler-stats/get_pools', admin),
};
