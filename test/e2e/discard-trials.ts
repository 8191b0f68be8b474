/**
 * How a user reaches each request of `proto/rest/discards.ts`. `seen` changes the answers to reads, for a state that one
 * host cannot reach or that the trial does not need for real.
 */
const point = {
  id: 'p1',
  takenAt: '2027-01-01T00:00:00Z',
  expiresAt: '2037-01-01T00:00:00Z',
  kind: 'manual',
};
const locked = { ...point, lockedUntil: point.expiresAt };

const withStatus = (status) => (json) => json.server && Object.assign(json.server, { status });
const withPoint = (one) => (json) => json.points?.splice(0, Infinity, one);
const withLocalDisks = (json) =>
  json.disks?.forEach((disk) => void Object.assign(disk, { storage: 'local' }));
const asOtherHost = (json) => json.host && Object.assign(json.host, { self: false, state: 'dead' });

export const commandTrials = [
  { key: 'compute.deleteServer', line: 'server delete web' },
  { key: 'compute.actOnServer:rebuild', line: 'server rebuild web --image base' },
  { key: 'compute.actOnServer:revertResize', line: 'server revert web' },
  { key: 'compute.actOnServer:evacuate', line: 'server evacuate web', seen: withLocalDisks },
  { key: 'compute.actOnServer:reboot', line: 'server reboot web --hard' },
  { key: 'image.deleteImage', line: 'image delete base' },
  { key: 'volume.deleteVolume', line: 'volume delete data --cascade' },
  { key: 'volume.actOnVolume:revert', line: 'volume revert data monday' },
  { key: 'volume.restoreBackup', line: 'volume backup restore copy --volume data' },
  { key: 'volume.deleteSnapshot', line: 'volume snapshot delete monday' },
  { key: 'volume.deleteBackup', line: 'volume backup delete copy' },
  { key: 'object.deleteObject', line: 'object delete files note' },
  { key: 'object.deleteObject', line: 'object delete files --recursive' },
  { key: 'object.putObject', line: 'object put files /etc/os-release note' },
  { key: 'identity.deleteUser', line: 'user delete nemo' },
  { key: 'cluster.deleteServerPoint', line: 'server point delete web p1' },
  { key: 'cluster.deleteVolumePoint', line: 'volume point delete data p1' },
  { key: 'cluster.unlockServerPoint', line: 'server point unlock web p1' },
  { key: 'cluster.unlockVolumePoint', line: 'volume point unlock data p1' },
  { key: 'cluster.purgeProject', line: 'project delete old --purge' },
  {
    key: 'cluster.deleteSealedProject',
    line: 'project delete try --purge',
    user: 'nemo',
    seen: (json) => json.projects?.push({ id: 'f1', name: 'try' }),
  },
  { key: 'cluster.removeHost', line: 'host remove shoal-1 --abandon-servers' },
  { key: 'cluster.removeHost', line: 'host remove shoal-1 --force' },
  { key: 'cluster.repairDisk', line: 'repair disk d1 --accept-data-loss' },
  { key: 'cluster.acceptClock', line: 'clock accept' },
  { key: 'cluster.changeBackupTarget', line: 'backup target set offsite --keep-daily 1' },
  { key: 'cluster.removeBackupTarget', line: 'backup target remove offsite' },
  { key: 'cluster.pruneBackups', line: 'backup prune --forget b1' },
  { key: 'cluster.pauseStandby', line: 'standby resume' },
  { key: 'cluster.promoteStandby', line: 'standby promote --force' },
];

/** These use the same requests, and discard nothing. */
export const harmlessCommands = [
  { line: 'server reboot web' },
  {
    line: 'server evacuate web',
    seen: (json) => json.disks?.forEach((disk) => void Object.assign(disk, { storage: 'replicated' })),
  },
  { line: 'volume backup restore copy' },
  { line: 'object put files /etc/os-release not' },
  { line: 'backup target set offsite --keep-daily 30' },
  { line: 'backup prune' },
];

/** `row` is that of the menu, and null for the page's. Without one, `label` is a button's. */
export const panelTrials = [
  { key: 'compute.deleteServer', at: 'servers', row: 'web', label: 'Delete' },
  { key: 'compute.actOnServer:rebuild', at: 'servers', row: 'web', label: 'Rebuild' },
  { key: 'compute.actOnServer:reboot', at: 'servers', row: 'web', label: 'Hard reboot' },
  { key: 'compute.actOnServer:shoal-powerOff', at: 'servers', row: 'web', label: 'Power off' },
  {
    key: 'compute.actOnServer:revertResize',
    at: 'servers/SERVER',
    label: 'Revert resize',
    seen: withStatus('VERIFY_RESIZE'),
  },
  {
    key: 'compute.actOnServer:evacuate',
    at: 'servers/SERVER',
    row: null,
    label: 'Evacuate',
    seen: withStatus('UNKNOWN'),
  },
  {
    key: 'cluster.deleteServerPoint',
    at: 'servers/SERVER/snapshots',
    row: '',
    label: 'Delete',
    seen: withPoint(point),
  },
  {
    key: 'cluster.unlockServerPoint',
    at: 'servers/SERVER/snapshots',
    row: '',
    label: 'Unlock',
    seen: withPoint(locked),
  },
  {
    key: 'cluster.unlockVolumePoint',
    at: 'volumes',
    row: 'gone',
    label: 'Unlock',
    seen: (json) =>
      json.locked?.push({ kind: 'volume', id: 'v1', name: 'gone', isDeleted: true, points: [locked] }),
  },
  { key: 'image.deleteImage', at: 'images', row: 'base', label: 'Delete' },
  { key: 'volume.deleteVolume', at: 'volumes', row: 'data', label: 'Delete' },
  { key: 'volume.actOnVolume:revert', at: 'snapshots', row: 'monday', label: 'Revert' },
  { key: 'volume.deleteSnapshot', at: 'snapshots', row: 'monday', label: 'Delete' },
  { key: 'volume.deleteBackup', at: 'backups', row: 'copy', label: 'Delete' },
  { key: 'object.updateAccount', at: 'objects', row: 'files', label: 'Empty' },
  { key: 'object.updateAccount', at: 'objects/files', row: 'note', label: 'Delete' },
  { key: 'object.putObject', at: 'objects/files', upload: 'note' },
  { key: 'identity.deleteUser', at: 'users', row: 'nemo', label: 'Delete' },
  { key: 'cluster.purgeProject', at: 'projects', row: 'old', label: 'Purge' },
  {
    key: 'cluster.removeHost',
    at: 'hosts/shoal-1',
    label: 'Remove',
    fields: { "Type the host's name to confirm": 'shoal-1' },
    seen: asOtherHost,
  },
  {
    key: 'cluster.changeBackupTarget',
    at: 'backup-targets/offsite',
    label: 'Edit',
    fields: { 'Daily backups': '1' },
  },
  { key: 'cluster.removeBackupTarget', at: 'backup-targets/offsite', row: null, label: 'Remove' },
];
