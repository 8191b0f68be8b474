import test from 'ava';
import { viewServerDetail, viewUpdatedServer } from '../../../agent/compute/api/server-view.ts';
import { aFlavor, aServer } from '../samples.ts';
import { aVolumeDisk, beyond, uuidOf } from './stored-servers.ts';

const id = uuidOf(1);
const port = {
  macAddress: 'mac',
  network: { id: 'n', name: '' },
  fixedIps: [{ address: 'fd00::1' }],
  floatingIps: [{ address: '192.0.2.9' }],
  securityGroups: [{ name: 'web' }],
};
const full = aServer({
  id,
  host: 'h',
  vmState: 'active',
  taskState: null,
  updatedAtMs: 3_500,
  launchedAtMs: 2_500,
  image: { id: 'i' },
  flavor: { ...aFlavor, swapMiB: 4 },
  key: { name: 'k' },
  lock: { reason: 'audit' },
  description: 'd',
  tags: ['t'],
  macAddress: null,
  reservationId: 'r-x',
  hardware: { kernelId: 'kernel', ramdiskId: 'ramdisk' },
  disks: [aVolumeDisk('v')],
  ports: [port, { ...port, floatingIps: [], fixedIps: [] }],
});
const viewer = {
  origin: 'o',
  isAdmin: true,
  version: 93,
  members: new Map([['h', { name: 'node', state: 'alive' }]]),
  fleet: { services: {} },
  zones: { ofHost: () => 'z' },
};
const show = (changes, ofViewer = {}, view = viewServerDetail) =>
  JSON.parse(
    JSON.stringify(
      view({ ...full, ...changes }, { ...viewer, ...ofViewer }, { userData: 'u', groupIds: ['g'] }),
    ),
  );
const attributes = (fields) =>
  Object.fromEntries(Object.entries(fields).map(([name, value]) => [`OS-EXT-SRV-ATTR:${name}`, value]));

test('a server at 2.1 has the fields of Nova, and fewer in the answer to an update', (t) => {
  const oldest = { version: 1 };
  const { hostId, ...updated } = show({}, oldest, viewUpdatedServer);
  t.deepEqual(updated, {
    id,
    name: 'one',
    status: 'ACTIVE',
    tenant_id: 'p1',
    user_id: 'u1',
    metadata: {},
    progress: 0,
    links: [
      { rel: 'self', href: `o/compute/v2.1/servers/${id}` },
      { rel: 'bookmark', href: `o/compute/servers/${id}` },
    ],
    image: { id: 'i', links: [{ rel: 'bookmark', href: 'o/compute/images/i' }] },
    flavor: { id: '42', links: [{ rel: 'bookmark', href: 'o/compute/flavors/42' }] },
    created: '1970-01-01T00:00:01Z',
    updated: '1970-01-01T00:00:03Z',
    accessIPv4: '',
    accessIPv6: '',
    'OS-DCF:diskConfig': 'MANUAL',
    addresses: {
      n: [
        { version: 6, addr: 'fd00::1' },
        { version: 4, addr: '192.0.2.9' },
      ],
    },
  });
  t.deepEqual(beyond(show({}, oldest), updated), {
    hostId,
    key_name: 'k',
    config_drive: 'True',
    security_groups: [{ name: 'web' }],
    'os-extended-volumes:volumes_attached': [{ id: 'v' }],
    'OS-EXT-AZ:availability_zone': 'z',
    'OS-EXT-STS:task_state': null,
    'OS-EXT-STS:vm_state': 'active',
    'OS-EXT-STS:power_state': 1,
    'OS-SRV-USG:launched_at': '1970-01-01T00:00:02.500000',
    'OS-SRV-USG:terminated_at': null,
    ...attributes({ host: 'node', hypervisor_hostname: 'node', instance_name: 'instance-11111111' }),
  });
  t.regex(hostId, /^[0-9a-f]{56}$/);
  t.not(show({ projectId: 'p2' }).hostId, hostId);
  t.deepEqual(
    Object.keys(show({}, { version: 74 }, viewUpdatedServer)).filter((name) => /SRV|host_/.test(name)),
    [],
  );
  t.deepEqual(show({}, { version: 75 }, viewUpdatedServer), show({}, { version: 75 }));
});

test('each microversion adds its fields to a server, and no others', (t) => {
  const common = {
    9: { locked: true },
    19: { description: 'd' },
    26: { tags: ['t'] },
    63: { trusted_image_certificates: null },
    71: { server_groups: ['g'] },
    73: { locked_reason: 'audit' },
  };
  const ofAdmin = {
    16: { host_status: 'UP' },
    3: attributes({
      reservation_id: 'r-x',
      launch_index: 0,
      hostname: 'one',
      kernel_id: 'kernel',
      ramdisk_id: 'ramdisk',
      root_device_name: '/dev/vda',
      user_data: 'u',
    }),
  };
  for (const isAdmin of [true, false]) {
    const added = { ...common, ...(isAdmin ? ofAdmin : { 90: attributes({ hostname: 'one' }) }) };
    const at = (version) => show({}, { version, isAdmin });
    for (let minor = 2; minor <= 93; minor++)
      t.deepEqual(beyond(at(minor), at(minor - 1)), added[minor] ?? {}, `2.${minor}`);
  }
  t.like(show({}, { version: 47 }), {
    flavor: { id: undefined, original_name: 'm1.nano', ram: 128, swap: 4 },
    'os-extended-volumes:volumes_attached': [{ id: 'v', delete_on_termination: false }],
    addresses: { n: [{ 'OS-EXT-IPS:type': 'fixed', 'OS-EXT-IPS-MAC:mac_addr': 'mac' }] },
  });
});

test('a server of format 1 shows defaults, and has its address once it has a host', (t) => {
  const bare = { ...aServer({ id }), ports: [] };
  const view = viewServerDetail(bare, viewer);
  t.like(view, {
    hostId: '',
    host_status: '',
    key_name: null,
    locked: false,
    locked_reason: null,
    description: null,
    security_groups: [{ name: 'default' }],
    'OS-EXT-AZ:availability_zone': '',
    'OS-SRV-USG:launched_at': null,
    ...attributes({ host: null, reservation_id: 'r-11111111', kernel_id: '', ramdisk_id: '' }),
  });
  t.deepEqual([view.tags, view.addresses], [[], {}]);
  t.like(viewServerDetail({ ...bare, host: 'gone' }, viewer), {
    addresses: { user: [{ 'OS-EXT-IPS:type': 'fixed' }] },
    host_status: 'UNKNOWN',
    ...attributes({ host: 'gone' }),
  });
});

test('progress, the fault and the end of a server show only in their states', (t) => {
  const fault = { code: 500, message: 'why', createdAtMs: 0 };
  for (const vmState of ['error', 'deleted', 'unknown'])
    t.like(show({ vmState, fault }), {
      progress: undefined,
      fault: { code: 500, message: 'why', created: '1970-01-01T00:00:00Z' },
    });
  for (const vmState of ['building', 'resized'])
    t.like(show({ vmState, fault }), { progress: 0, fault: undefined });
  for (const taskState of ['rebuilding', 'resize_finish', 'migrating']) t.is(show({ taskState }).progress, 0);
  t.is(show({ vmState: 'deleted' })['OS-SRV-USG:terminated_at'], '1970-01-01T00:00:03.500000');
});

test("host_status follows the host's state, its service and its maintenance", (t) => {
  for (const [expected, state, service, hostId] of [
    ['UP', 'suspect', {}, 'other'],
    ['UNKNOWN', 'dead'],
    ['DOWN', 'alive', { isForcedDown: true }],
    ['MAINTENANCE', 'draining'],
    ['MAINTENANCE', 'alive', { isDisabled: true, isForcedDown: true }],
    ['MAINTENANCE', 'dead', {}, 'h'],
  ]) {
    const fleet = { services: { h: service }, maintenance: { hostId } };
    t.is(show({}, { fleet, members: new Map([['h', { state }]]) }).host_status, expected);
  }
});
