/**
 * Which tables make the cloud. Every table is in exactly one of these lists, and `test/table/declared.test.ts` fails
 * for one that is not. A new table whose rows name no host, disk or chunk usually needs nothing but its line here.
 */

export interface SavedTable {
  /** `transactional`: registers of a transactional store. `bucket`: saved with each chosen bucket, by the object service. */
  readonly kind: 'rows' | 'registers' | 'transactional' | 'bucket';
  /** Not in the backup. The restore builds it from the records, so that the two agree. */
  readonly isDerived?: true;
  /** An indexed collection: only the records are saved, without their copies in the indexes. */
  readonly isIndexed?: true;
  /** Its partition keys are the sort keys of that table, which comes before it. */
  readonly belongsTo?: string;
  /** Large, and needed by no repair, so a restore does not hold it in memory. */
  readonly isStreamed?: true;
}

const rows: SavedTable = { kind: 'rows' };
const registers: SavedTable = { kind: 'registers' };
const transactional: SavedTable = { kind: 'transactional' };
const indexed: SavedTable = { ...transactional, isIndexed: true };
const ofServer: SavedTable = { ...rows, belongsTo: 'server', isStreamed: true };
const derived = (table: SavedTable): SavedTable => ({ ...table, isDerived: true });

const all = (table: SavedTable, names: readonly string[]): [string, SavedTable][] =>
  names.map((name) => [name, table]);
const prefixed = (prefix: string, names: readonly string[]): string[] => names.map((name) => prefix + name);

const named = prefixed('identity.', ['application_credential', 'user', 'group', 'project', 'role', 'domain']);

/** In the order of the export. What is referred to comes later, so that a new record finds what it refers to. */
export const savedTables: ReadonlyMap<string, SavedTable> = new Map([
  ['server', registers],
  ...all(ofServer, ['server-boot', 'server-base', 'server-event']),
  ...all({ ...rows, isStreamed: true }, ['server-deleted', 'server-deleted-index']),
  ...all(registers, ['server-group', 'key-pair', 'flavor', 'compute-fleet']),
  ...all(registers, ['compute-quota', 'compute-quota-class']),
  ...all(derived(rows), ['server-index', 'server-by-host', 'server-group-index']),
  // Saved with each server's disks.
  ['server-uefi', derived(rows)],
  ...all(derived(registers), ['flavor-name', 'compute-ledger', 'host-lease']),

  ['rewind-policy', registers],

  ...all(indexed, prefixed('block-storage.', ['backup', 'snapshot', 'volume'])),
  ...all(transactional, prefixed('block-storage.', ['default-type', 'type', 'qos', 'quota'])),
  ['block-storage.usage', derived(transactional)],

  ...all(transactional, prefixed('network.', ['auto-topology', 'quota', 'balancer-quota'])),
  ['network.rbac_policy', indexed],
  ...all(indexed, prefixed('network.', ['healthmonitor', 'listener', 'pool', 'loadbalancer'])),
  ...all(indexed, prefixed('network.', ['floatingip', 'router', 'port', 'network', 'subnet', 'subnetpool'])),
  ...all(indexed, prefixed('network.', ['security_group_rule', 'security_group'])),
  ...all(
    derived(transactional),
    prefixed('network.', ['default-group', 'address-block', 'mac', 'segment', 'usage']),
  ),

  ...all(registers, ['image', 'image-id', 'image-metadefs']),
  ['image-manifest', { ...rows, belongsTo: 'image' }],

  ['backup-target', registers],

  ['object-account', registers],
  ...all({ kind: 'bucket' }, ['object-container', 'object-bucket', 'object-lifecycle', 'object-lock']),
  ...all({ kind: 'bucket' }, ['object', 'object/version', 'object-post', 'object-part', 'object-expiry']),

  ...all(
    rows,
    prefixed('identity.', ['grant', 'implied', 'oauth-given', 'catalog-share', 'catalog-share-on']),
  ),
  ...all(registers, prefixed('identity.', ['trust', 'credential', 'access-rule', 'consumer', 'limit'])),
  ...all(registers, prefixed('identity.', ['registered-limit', 'policy', 'endpoint_group', 'endpoint'])),
  ...all(registers, prefixed('identity.', ['service', 'region', 'domain-config', 'bootstrap'])),
  ...all(registers, [...named, 'identity.deleted-project']),
  ...all(
    derived(registers),
    named.flatMap((name) => [`${name}-name`, `${name}-place`]),
  ),
  ...all(derived(rows), prefixed('identity.', ['grant-on', 'child', 'credential-of', 'trust-on'])),
]);

export const droppedTables: readonly string[] = [
  // The hidden copies of local disks, which the next backup makes anew.
  'server-copy',
  // They are about this cluster's own folder at the targets, and its own restore.
  ...['backup-sent', 'backup-object', 'backup-check', 'backup-pace', 'restore', 'restore-chunk'],
  'backup-catalog',
  ...['backup-runs.job', 'backup-runs.state', 'backup-runs.transaction', 'backup-unit'],
  ...prefixed('backup-pick', ['.restore', '.job', '.transaction', '-item', '-copy']),
  // They are about the old hosts.
  ...['invite', 'host-liveness', 'network.host', 'server-migration', 'server-displaced', 'compute-cpu'],
  'network.balancer-report',
  'network.balancer-placement',
  'network.balancer-totals',
  // The keys travel in the manifest.
  'key-rotation',
  // Work in progress. Undelivered bucket events stay with the cluster that may still send them.
  ...['network.transaction', 'block-storage.transaction', 'block-storage.job', 'block-storage.message'],
  ...['image-reservation', 'object-reservation', 'object-guard', 'object-multipart'],
  ...['object-event', 'object-event-queue'],
  // Tokens are signed by the old hosts, so none is valid after a restore.
  ...['identity.revoked', 'identity.request token', 'identity.lockout'],
  // The services build these by themselves.
  ...['image-index', 'image-index-build', 'image-change', 'network.rebuilt-index'],
  // A backup has no restore points. Their policies make new ones.
  ...['rewind-timeline', 'rewind-saved', 'rewind-usage'],
  // Disks are saved by their roots and adopted, and whatever is restored refers to its chunks anew.
  ...['disk', 'disk.chunk', 'chunk-ref', 'wide:chunk-ref-spare'],
];
