/** Who chooses a server's address on the LAN: the cloud, its user, or the LAN itself. */
import test from 'ava';
import { networkDataOf } from '../../agent/compute/metadata/network-data.ts';
import { fixedFormats } from '../../agent/membership/formats.ts';
import { ensureNetwork } from '../../cli/launch/network.ts';
import { connectLan, planLan } from '../../cli/network/lan.ts';
import { specOf } from '../../cli/server/create.ts';
import { runSsh } from '../../cli/server/ssh.ts';
import { shareNetwork } from '../../proto/client/lan.ts';
import { createServer } from '../../proto/client/launch.ts';
import { defaultExternalNetwork, neutron, parsePool } from '../../proto/client/network.ts';
import { startCloud } from '../compute/cloud.ts';
import { clientOf } from '../import/rig.ts';

const cidr = '192.0.2.0/24';
const range = parsePool('192.0.2.100-192.0.2.199');
const said = [];
process.stderr.write = (text) => said.push(text) > 0;

const start = async (t, pool, options = {}, formats = undefined) => {
  const cloud = await startCloud(t);
  const api = await cloud.addHost('a', { hasFabric: true, formats });
  await api.network.topology.publishHost({
    hostId: api.id,
    tunnel: { address: '192.0.2.2', port: 4789 },
    physicalNetworks: [cidr],
    gateways: ['192.0.2.150'],
  });
  const admin = { ...clientOf({ api }, 'admin:p-admin'), isAdmin: true };
  const member = clientOf({ api }, `member:${'a'.repeat(32)}`);
  const connect = (wanted, more) => connectLan(admin, wanted, { subnet: cidr, ...more });
  const { id } = await connect(pool, options);
  await shareNetwork(admin, id, member.projectId);
  /** Resolves with the server's port. */
  const boot = async (more = {}, who = member) => {
    const spec = { name: 'one', imageRef: cloud.image.id, flavorRef: '42', networkIds: [id], ...more };
    return (await api.network.ports.ofDevice(await createServer(who, spec)))[0];
  };
  return { api, admin, member, id, boot, connect, cloud };
};

const addressesOf = ({ fixedIps }) => fixedIps.map(({ address }) => address);

test('a member chooses a free address within the range, and an admin any', async (t) => {
  const { admin, member, boot } = await start(t, range);
  const port = await boot({ fixedIp: '192.0.2.120' });
  t.deepEqual([addressesOf(port), port.portSecurity], [['192.0.2.120'], true]);
  await t.throwsAsync(boot({ fixedIp: '192.0.2.120' }), { message: /already allocated/ });
  const outside = { code: 'FORBIDDEN', message: /192\.0\.2\.100-192\.0\.2\.199/ };
  for (const fixedIp of ['192.0.2.99', '192.0.2.200']) await t.throwsAsync(boot({ fixedIp }), outside);
  await t.throwsAsync(
    neutron.port.update(member, port.id, { fixed_ips: [{ ip_address: '192.0.2.9' }] }),
    outside,
  );
  await t.throwsAsync(boot({ fixedIp: '192.0.2.150' }), { code: 'FORBIDDEN', message: /gateway/ });
  await t.throwsAsync(boot({ fixedIp: 'printer' }), { code: 'BAD_REQUEST' });
  t.deepEqual(addressesOf(await boot({ fixedIp: '192.0.2.99' }, admin)), ['192.0.2.99']);
});

test('an unmanaged LAN gives an address and filters only to a server that asks for either', async (t) => {
  const { member, id, boot, connect } = await start(t, range);
  await t.throwsAsync(neutron.network.update(member, id, { 'shoal:unmanaged': true }), { code: 'FORBIDDEN' });
  await connect(undefined, { dhcp: 'lan' });
  t.regex(said.join(''), /no security groups/);
  const port = await boot();
  t.like(port, { fixedIps: [], portSecurity: false, securityGroupIds: [] });
  const { networks } = networkDataOf({ server: { macAddress: null }, ports: [port] });
  t.like(networks, [{ type: 'ipv4_dhcp' }]);

  const group = await neutron.security_group.create(member, { name: 'web' });
  for (const asked of [{ fixedIp: '192.0.2.120' }, { groups: [group.id] }])
    t.like(await boot(asked), {
      fixedIps: { length: 1 },
      portSecurity: true,
      securityGroupIds: { length: 1 },
    });
  await connect(undefined, { dhcp: 'shoal' });
  t.like(await boot(), { fixedIps: { length: 1 }, portSecurity: true });
});

test('an unmanaged LAN needs no range, and then takes no routers and no security groups', async (t) => {
  const { member, boot, connect, cloud } = await start(t, undefined, { dhcp: 'lan' });
  t.like(await boot(), { fixedIps: [], portSecurity: false });
  t.is(await defaultExternalNetwork(member), undefined);
  const group = await neutron.security_group.create(member, { name: 'web' });
  await t.throwsAsync(boot({ groups: [group.id] }), { message: /Security groups need an address/ });
  await t.throwsAsync(connect(undefined, { dhcp: 'shoal' }), { message: /needs a range/ });
  const options = { image: cloud.image.id, flavor: '42', keyName: 'mine', ssh: true };
  await t.throwsAsync(
    specOf(member, () => {}, 'one', { ...options, fixedIp: '192.0.2.9' }),
    { message: /--network/ },
  );
});

test('launch uses a LAN without a range, and a range that is added says that it changes nothing for servers', async (t) => {
  const { api, admin, member, id, boot, connect } = await start(t, undefined, { dhcp: 'lan' });
  for (const who of [member, admin])
    t.like(await ensureNetwork(who, () => {}), { network: { id }, isRouted: false });
  const stranger = clientOf({ api }, `member:${'b'.repeat(32)}`);
  t.not((await ensureNetwork(stranger, () => {})).network.id, id);
  await connect(range);
  t.regex(said.join(''), /still leaves.*no security groups.*--dhcp shoal/);
  t.like(await boot(), { fixedIps: [], portSecurity: false });
});

test('ssh says that the LAN gives a server its address', async (t) => {
  const { member, boot } = await start(t, undefined, { dhcp: 'lan' });
  const { deviceId: id } = await boot();
  await t.throwsAsync(runSsh(member, { id }, [], { timeout: 0 }), {
    message: /the LAN gives it its address.*server console/,
  });
});

test('only a physical network is unmanaged, and only once every host knows that', async (t) => {
  const { admin, connect } = await start(t, range, {}, fixedFormats(11));
  await t.throwsAsync(connect(undefined, { dhcp: 'lan' }), { message: /every host is upgraded/ });
  await t.throwsAsync(neutron.network.create(admin, { 'shoal:unmanaged': true }), {
    message: /flat or VLAN/,
  });
});

test('without a range, the LAN is the one with the default gateway', (t) => {
  const cidrs = ['10.0.0.7/8', '192.0.2.2/24'];
  t.like(planLan(undefined, {}, { cidrs, defaultGateways: ['192.0.2.1'] }), { cidr });
  t.throws(() => planLan(undefined, {}, { cidrs, defaultGateways: [] }), { message: /--subnet/ });
});
