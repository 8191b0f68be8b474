import { Readable } from 'node:stream';
import test from 'ava';
import { configFilesOf } from '../../../agent/compute/metadata/config-drive.ts';
import { ec2Document, ec2MetaData, ec2Versions } from '../../../agent/compute/metadata/ec2.ts';
import { networkDataOf } from '../../../agent/compute/metadata/network-data.ts';
import { openStackDocument, openStackVersions } from '../../../agent/compute/metadata/openstack.ts';
import { openMetadataService } from '../../../agent/compute/metadata/service.ts';
import { openRecords } from '../../../agent/compute/record/records.ts';
import { fakeRuntime } from '../../fake/http.ts';
import { fakeTables } from '../../fake/tables.ts';
import { aVolumeDisk, beyond, uuidOf } from '../api/stored-servers.ts';
import { aServer } from '../samples.ts';

const id = uuidOf(1);
const subnet = { enableDhcp: true, hostRoutes: [], dnsNameservers: ['dns'] };
const port = {
  id: 'port',
  networkId: 'net',
  macAddress: 'mac',
  network: { mtu: 9000 },
  securityGroups: [{ name: 'a' }, { name: 'b' }],
  floatingIps: [{ address: '192.0.2.9' }],
  fixedIps: ['fd00::5', '10.0.0.5', '10.0.0.6'].map((address, at) => ({ address, subnetId: at ? 4 : 6 })),
  subnets: [
    { ...subnet, id: 4, ipVersion: 4, cidr: '10.0.0.0/24', gatewayIp: '10.0.0.1' },
    {
      ...subnet,
      id: 6,
      ipVersion: 6,
      cidr: 'fd00::/32',
      gatewayIp: null,
      ipv6RaMode: 'slaac',
      hostRoutes: [{ destination: 'fd01::/16', nexthop: 'fd00::1' }],
    },
  ],
};
const server = aServer({
  id,
  image: { id: '' },
  macAddress: null,
  nicTags: { port: 'front' },
  hardware: { kernelId: uuidOf(2), ramdiskId: uuidOf(3) },
  ownDevices: { root: '/dev/vda', rescue: '/dev/vdd' },
  disks: [aVolumeDisk('v', { device: '/dev/vdc', tag: 'db' }), aVolumeDisk('w')],
});
const instance = { server, ports: [port], zone: 'z', seed: Buffer.of(1), boot: { userData: null } };
const additions = (versions, read) =>
  Object.fromEntries(
    versions.map((version, at) => [version, beyond(read(version), at ? read(versions[at - 1]) : {})]),
  );

test("each of EC2's versions adds the keys that it has in Nova", (t) => {
  t.deepEqual(
    additions(ec2Versions, (version) => ec2MetaData(instance, version)),
    {
      '1.0': {
        'ami-id': 'ami-00000000',
        'ami-launch-index': 0,
        'ami-manifest-path': 'FIXME',
        'instance-id': 'i-11111111',
        hostname: 'one',
        'local-ipv4': '10.0.0.5',
        'reservation-id': 'r-11111111',
        'security-groups': ['a', 'b'],
      },
      '2007-01-19': { 'local-hostname': 'one', 'public-hostname': 'one', 'public-ipv4': '192.0.2.9' },
      '2007-03-01': {},
      '2007-08-29': { 'instance-type': 'm1.nano' },
      '2007-10-10': {},
      '2007-12-15': {
        'block-device-mapping': { ami: 'vda', root: '/dev/vda', ebs0: '/dev/vdb', ebs1: '/dev/vdc' },
        'kernel-id': 'aki-22222222',
        'ramdisk-id': 'ari-33333333',
      },
      '2008-02-01': { placement: { 'availability-zone': 'z' } },
      '2008-09-01': { 'instance-action': 'none' },
      '2009-04-04': {},
      latest: {},
    },
  );
  t.like(ec2MetaData({ ...instance, ports: [] }, 'latest'), { 'local-ipv4': '', 'public-ipv4': '' });
  const read = (...path) => ec2Document(instance, 'latest', ['meta-data', ...path]);
  t.deepEqual(
    [read('security-groups'), read('security-groups', '0'), read('block-device-mapping')],
    ['a\nb', undefined, 'ami\nebs0\nebs1\nroot'],
  );
});

test("each of OpenStack's versions adds the fields and files that it has in Nova", (t) => {
  const read = (version) => {
    const get = (...path) => openStackDocument(instance, version, path);
    const { 'meta_data.json': fields, ...files } = Object.fromEntries(
      get()
        .split('\n')
        .map((name) => [name, get(name)]),
    );
    return { ...JSON.parse(fields), ...files };
  };
  const nowhere = { bus: 'none', address: 'none' };
  t.deepEqual(additions(openStackVersions, read), {
    '2012-08-10': { uuid: id, name: 'one', hostname: 'one', launch_index: 0, availability_zone: 'z' },
    '2013-04-04': { random_seed: 'AQ==', password: '' },
    '2013-10-17': { 'vendor_data.json': '{}' },
    '2015-10-15': {
      project_id: 'p1',
      'network_data.json': openStackDocument(instance, '2012-08-10', ['network_data.json']),
    },
    '2016-06-30': {
      devices: [
        { type: 'nic', mac: 'mac', tags: ['front'], ...nowhere },
        { type: 'disk', serial: 'v', tags: ['db'], ...nowhere },
      ],
    },
    '2016-10-06': { 'vendor_data2.json': '{"static":{}}' },
    '2017-02-22': {},
    '2018-08-27': {},
    '2020-10-14': { dedicated_cpus: [] },
    '2025-04-04': {},
    latest: {},
  });
  t.false(read('2018-08-27').devices[0].vf_trusted);
});

test('network data starts one DHCP client for a subnet, and is static where no DHCP server reaches', (t) => {
  const [services, link] = [[{ type: 'dns', address: 'dns' }], { link: 'link0', network_id: 'net' }];
  t.deepEqual(networkDataOf(instance), {
    services,
    links: [{ id: 'link0', type: 'phy', vif_id: 'port', ethernet_mac_address: 'mac', mtu: 9000 }],
    networks: [
      {
        id: 'network0',
        ...link,
        type: 'ipv6_slaac',
        ip_address: 'fd00::5',
        netmask: 'ffff:ffff::',
        services,
        routes: [{ network: 'fd01::', netmask: 'ffff::', gateway: 'fd00::1' }],
      },
      { id: 'network1', ...link, type: 'ipv4_dhcp' },
    ],
  });
  t.like(networkDataOf({ ...instance, server: { ...server, driver: 'esx' } }).networks, [
    { type: 'ipv6' },
    { type: 'ipv4', routes: [{ network: '0.0.0.0', netmask: '0.0.0.0' }] },
  ]);
  for (const userMode of [{ isUserMode: true }, { server: aServer(), ports: [] }])
    t.like(networkDataOf({ ...instance, ...userMode }), {
      links: [{ mtu: 1500 }],
      networks: [{ type: 'ipv4_dhcp' }],
    });
  t.deepEqual(networkDataOf({ ...instance, ports: [] }), {});
});

test('the config drive of a rescue has its own password, and no personality files', (t) => {
  const boot = {
    userData: null,
    adminPassword: 'own',
    rescuePassword: 'rescue',
    files: [{ path: '/a', contents: '' }],
  };
  const read = (mode?) =>
    JSON.parse(
      configFilesOf({ ...instance, boot, server: { ...server, mode } })['openstack/latest/meta_data.json'],
    );
  t.like(read(), { admin_pass: 'own', files: [{ content_path: '/content/0000' }] });
  t.like(read('rescued'), { admin_pass: 'rescue', files: undefined });
});

test('the service lists its versions, takes only a password, and hides why it has failed', async (t) => {
  const [records, runtime] = [openRecords(fakeTables()), fakeRuntime()];
  await records.servers.change('p1', id, () => server);
  await records.index.put('11', id, { projectId: 'p1' });
  const fleet = { zones: async () => ({}) };
  const serve = openMetadataService({ records, runtime, fleet, ports: { ofDevice: async () => [port] } });
  const ask = (method, url, body = '', deviceId = id) =>
    new Promise((resolve) => {
      const request = Object.assign(Readable.from([body]), {
        method,
        url,
        complete: true,
        headers: { 'content-length': body.length },
      });
      const writeHead = (status, headers) => ({
        end: (text) => resolve({ status, type: headers['Content-Type'], text }),
      });
      serve({ id: 'port', deviceId }, request, { writeHead });
    });
  t.deepEqual(await ask('GET', '/?x'), {
    status: 200,
    type: 'text/plain; charset=utf-8',
    text: ec2Versions.join('\n'),
  });
  t.like(await ask('HEAD', '/openstack/latest/vendor_data.json'), { status: 200, type: 'application/json' });
  t.like(await ask('GET', '/', '', uuidOf(2)), { status: 404 });
  const [path, text] = ['/openstack/latest/password', 'x'.repeat(1020)];
  for (const request of [
    ['PUT', path],
    ['POST', `${path}/x`],
    ['POST', `/x${path}`],
  ])
    t.like(await ask(...request), { status: 405, text: 'Metadata is read-only.' });
  await ask('POST', path, text);
  t.like(await ask('GET', path), { text });
  fleet.zones = () => Promise.reject(new Error('a secret'));
  t.like(await ask('GET', '/'), { status: 500, text: 'Metadata is not available. Try again.' });
  t.is(runtime.records.length, 1);
});
