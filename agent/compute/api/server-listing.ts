/** Which servers a listing shows, and in which order. Pure. Throws BAD_REQUEST, and FORBIDDEN for what only admins may. */

import { ShoalError } from '../../../proto/error.ts';
import { rootDeviceOf } from '../disk/device-names.ts';
import type { Server as Plain } from '../records.ts';
import { isTrue } from '../server/server-request.ts';
import { powerStateOf, statusOf } from '../server/server-state.ts';
import { addressesOf, type ServerWithPorts as Server } from './addresses.ts';
import { compilePattern } from './pattern.ts';
import { changedFilter, checkParameters, flagOf, lastOf } from './query.ts';
import {
  configDriveOf,
  hostNameOf,
  longTimeText,
  reservationOf,
  type Viewer,
  zoneNameOf,
} from './server-view.ts';

type Test = (server: Server) => boolean;
type Field = (server: Plain, viewer: Viewer) => string | number | null | undefined;

const bad = (message: string): ShoalError => new ShoalError('BAD_REQUEST', message);
const timeField = (atMs: number | null): string | null => (atMs === null ? null : longTimeText(atMs));

/** By the names of Nova's database columns, which are its sort keys and most of its filters. */
const fields: Readonly<Record<string, Field>> = {
  uuid: ({ id }) => id,
  user_id: ({ userId }) => userId,
  project_id: ({ projectId }) => projectId,
  image_ref: ({ image }) => image.id,
  instance_type_id: ({ flavor }) => flavor.id,
  vm_state: ({ vmState }) => vmState,
  task_state: ({ taskState }) => taskState,
  power_state: powerStateOf,
  host: ({ host }, { members }) => hostNameOf(members, host),
  node: ({ host }, { members }) => hostNameOf(members, host),
  display_name: ({ name }) => name,
  display_description: ({ description }) => description,
  hostname: ({ hostName }) => hostName,
  key_name: ({ key }) => key?.name,
  reservation_id: reservationOf,
  availability_zone: zoneNameOf,
  config_drive: configDriveOf,
  access_ip_v4: ({ accessIPv4 }) => accessIPv4,
  access_ip_v6: ({ accessIPv6 }) => accessIPv6,
  auto_disk_config: ({ diskConfig }) => Number(diskConfig === 'AUTO'),
  launch_index: ({ launchIndex }) => launchIndex,
  locked: ({ lock }) => Number(Boolean(lock)),
  locked_by: ({ lock }) => lock?.by,
  created_at: ({ createdAtMs }) => timeField(createdAtMs),
  updated_at: ({ updatedAtMs }) => timeField(updatedAtMs),
  launched_at: ({ launchedAtMs }) => timeField(launchedAtMs),
  terminated_at: ({ vmState, updatedAtMs }) => timeField(vmState === 'deleted' ? updatedAtMs : null),
  progress: () => 0,
  kernel_id: ({ hardware }) => hardware?.kernelId,
  ramdisk_id: ({ hardware }) => hardware?.ramdiskId,
  root_device_name: rootDeviceOf,
};

const aliases: Readonly<Record<string, string>> = {
  name: 'display_name',
  description: 'display_description',
  image: 'image_ref',
  flavor: 'instance_type_id',
  tenant_id: 'project_id',
};

/** The other fields are matched with a pattern. */
const exactFields = [
  'uuid',
  'user_id',
  'project_id',
  'image_ref',
  'instance_type_id',
  'vm_state',
  'task_state',
  'host',
];
const adminFields = ['host', 'node', 'project_id'];

const fieldTest = (
  query: URLSearchParams,
  name: string,
  wanted: string,
  viewer: Viewer,
): Test | undefined => {
  const key = Object.hasOwn(aliases, name) ? (aliases[name] as string) : name;
  const field = Object.hasOwn(fields, key) ? fields[key] : undefined;
  if (!field || key === 'locked' || (adminFields.includes(key) && !viewer.isAdmin)) return undefined;
  // Without `all_tenants` the listing is of the caller's project, whichever one it names.
  if (key === 'project_id' && !isForAllProjects(query)) return undefined;
  const textOf = (server: Server): string => String(field(server, viewer) ?? '');
  if (key === 'host') return (server) => server.host === wanted || textOf(server) === wanted;
  if (exactFields.includes(key))
    return (server) => textOf(server) === wanted.slice(wanted.lastIndexOf('/') + 1);
  const matches = compilePattern(key.endsWith('_at') ? wanted.replace(' ', 'T').replace(/Z$/, '') : wanted);
  return (server) => matches(textOf(server));
};

const addressTest = (ipVersion: number, pattern: string): Test => {
  const matches = compilePattern(pattern);
  return (server) =>
    Object.values(addressesOf(server))
      .flat()
      .some(({ version, addr }) => version === ipVersion && matches(addr));
};

const tagTests: Readonly<Record<string, (wanted: string[], has: (tag: string) => boolean) => boolean>> = {
  tags: (wanted, has) => wanted.every(has),
  'tags-any': (wanted, has) => wanted.some(has),
  'not-tags': (wanted, has) => !wanted.every(has),
  'not-tags-any': (wanted, has) => !wanted.some(has),
};

const parameterTest = (query: URLSearchParams, name: string, viewer: Viewer): Test | undefined => {
  const wanted = lastOf(query, name) ?? '';
  const { version } = viewer;
  if (name === 'locked' && version >= 73) {
    const isLocked = flagOf(query, name);
    return ({ lock }) => Boolean(lock) === isLocked;
  }
  if (wanted === '') return undefined;
  if (name === 'ip' || name === 'ip6') return addressTest(name === 'ip' ? 4 : 6, wanted);
  const tagTest = version >= 26 && Object.hasOwn(tagTests, name) ? tagTests[name] : undefined;
  if (tagTest) return ({ tags = [] }) => tagTest(wanted.split(','), (tag) => tags.includes(tag));
  return fieldTest(query, name, wanted, viewer);
};

const statuses =
  `ACTIVE BUILD DELETED ERROR HARD_REBOOT MIGRATING PASSWORD PAUSED REBOOT REBUILD RESCUE RESIZE REVERT_RESIZE
  SHELVED SHELVED_OFFLOADED SHUTOFF SOFT_DELETED SUSPENDED UNKNOWN VERIFY_RESIZE`.split(/\s+/);

const statusesOf = (query: URLSearchParams): string[] =>
  query.getAll('status').map((status) => status.toUpperCase());

const statusTest = (query: URLSearchParams, { version }: Viewer): Test | undefined => {
  const wanted = statusesOf(query);
  if (wanted.length === 0) return undefined;
  if (version >= 38 && !wanted.some((status) => statuses.includes(status))) throw bad('Invalid status value');
  return (server) => wanted.includes(statusOf(server));
};

export const isForAllProjects = (query: URLSearchParams): boolean =>
  lastOf(query, 'all_tenants') === '' || flagOf(query, 'all_tenants') === true;

/** Which servers have to be read. A filter by time includes the deleted ones. */
export const sourcesOf = (
  query: URLSearchParams,
  { isAdmin, version }: Viewer,
): readonly ('live' | 'deleted')[] => {
  if (statusesOf(query).join() === 'DELETED') {
    if (!isAdmin) throw new ShoalError('FORBIDDEN', 'Only administrators may list deleted instances');
    return ['deleted'];
  }
  if (isAdmin && query.has('deleted')) return [isTrue(lastOf(query, 'deleted')) ? 'deleted' : 'live'];
  return changedFilter(query, version) ? ['live', 'deleted'] : ['live'];
};

/** Columns of Nova that it does not sort by. Before 2.75 it ignored them. */
const ignoredSortKeys =
  `architecture cell_name cleaned default_ephemeral_device default_swap_device deleted deleted_at
  disable_terminate ephemeral_gb ephemeral_key_uuid id key_data launched_on memory_mb os_type root_gb shutdown_terminate
  user_data vcpus vm_mode`.split(/\s+/);

const compareBy = (query: URLSearchParams, viewer: Viewer): ((a: Server, b: Server) => number) => {
  const [keys, directions] = [query.getAll('sort_key'), query.getAll('sort_dir')];
  if (directions.some((one) => one !== 'asc' && one !== 'desc'))
    throw bad(`Unknown sort direction, must be 'asc' or 'desc'`);
  const signAt = (place: number): number => ((directions[place] ?? directions[0]) === 'asc' ? 1 : -1);
  const orders = keys.flatMap((key, place) => {
    if (ignoredSortKeys.includes(key) && viewer.version < 75) return [];
    if (!Object.hasOwn(fields, key)) throw bad(`Invalid input for query parameter sort_key. Value: ${key}`);
    if ((key === 'host' || key === 'node') && !viewer.isAdmin)
      throw new ShoalError('FORBIDDEN', `Only administrators can sort servers by ${key}`);
    return { field: fields[key] as Field, sign: signAt(place) };
  });
  return (a, b) => {
    for (const { field, sign } of orders) {
      const [x, y] = [field(a, viewer) ?? '', field(b, viewer) ?? ''];
      if (x !== y) return x < y ? -sign : sign;
    }
    // The order of creation ends every other one, so that pages neither overlap nor leave gaps.
    return (
      signAt(0) *
      (a.createdAtMs - b.createdAtMs ||
        a.launchIndex - b.launchIndex ||
        Number(a.id > b.id) - Number(a.id < b.id))
    );
  };
};

const parameters = [
  ...[fields, aliases, tagTests].flatMap(Object.keys),
  ...['ip', 'ip6', 'status', 'changes-since', 'changes-before', 'all_tenants', 'deleted', 'soft_deleted'],
  ...['sort_key', 'sort_dir', 'limit', 'marker'],
];

/** The servers that pass the filters and come after `marker`, in order. The marker itself need not pass them. */
export const pickServers = (
  servers: readonly Server[],
  marker: Server | undefined,
  query: URLSearchParams,
  viewer: Viewer,
): Server[] => {
  checkParameters(query, parameters, viewer.version);
  const isChanged = changedFilter(query, viewer.version);
  const compare = compareBy(query, viewer);
  const tests = [
    ...Array.from(new Set(query.keys()), (name) => parameterTest(query, name, viewer)),
    statusTest(query, viewer),
    isChanged && ((server: Server) => isChanged(server.updatedAtMs)),
    marker && ((server: Server) => compare(server, marker) > 0),
  ].filter((test) => test !== undefined);
  return servers.filter((server) => tests.every((test) => test(server))).sort(compare);
};
