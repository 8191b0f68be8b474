/** The hosts' LAN as a flat network, first with addresses from shoal and then with those left to the LAN's own DHCP server. */
import { lanCidr } from '../../whole/lan.ts';
import { admin } from '../../whole/site.ts';
import { network as base, compute } from '../../whole/tenants.ts';
import { kernelOf } from '../areas/kernel.ts';
import { differs } from '../compare.ts';
import { eventually } from '../observer.ts';
import { at } from './networks.ts';
import type { Episode } from './scene.ts';

export const unmanagedLan: Episode = async ({ api, me, turn }) => {
  const [neutron, operator, nova] = [api(base, me), api(base, admin), api(compute, me)];
  const unmanaged = (value: boolean) => ({ 'shoal:unmanaged': value });
  await operator.refuses('networks', unmanaged(true));
  const flat = { 'provider:network_type': 'flat', 'provider:physical_network': lanCidr };
  const network = await operator.make('networks', { ...flat, project_id: me.project }, unmanaged(false));
  const on = { network_id: network.id };
  await operator.refuses('networks', flat, {}, { 'provider:physical_network': 'other' });
  await neutron.refuses(network, unmanaged(true));
  const image = { name: 'x', flavorRef: 'small', imageRef: turn.cloud.imageId };
  const server = { ...image, networks: [{ uuid: network.id }] };
  await nova.refuses('servers', server);
  const group = await neutron.make('security-groups', { name: 'x' });
  await operator.change(network, unmanaged(true));
  await nova.refuses('servers', { ...server, security_groups: [{ name: 'x' }] });
  const addRange = () =>
    neutron.make('subnets', {
      ...on,
      ip_version: 4,
      cidr: lanCidr,
      allocation_pools: [{ start: '198.18.0.9', end: '198.18.0.99' }],
    });
  const hasRange = turn.flag() && (await addRange());

  const left = { fixed_ips: [], port_security_enabled: false, security_groups: [] };
  const managed = {
    fixed_ips: [{}],
    port_security_enabled: true,
    security_groups: (ids) => ids.length === 1,
  };
  const { id } = (await nova.ok('POST servers', { server })).json.server;
  await nova.has(`GET servers/${id}`, { server: { status: 'ACTIVE', config_drive: 'True' } });
  if (!hasRange) await addRange();
  const port = await neutron.make('ports', on, left);
  await neutron.refuses('floatingips', { floating_network_id: turn.cloud.outsideId, port_id: port.id });
  for (const asking of [{ security_groups: [group.id] }, at('198.18.0.5'), { port_security_enabled: true }])
    await neutron.make('ports', { ...on, ...asking }, { ...managed, ...asking });
  // It is the first host's own.
  await neutron.refuses('ports', { ...on, ...at('198.18.0.200') });

  await operator.change(network, unmanaged(false));
  await nova.ok(`POST servers/${id}/os-interface`, { interfaceAttachment: { net_id: network.id } });
  const line = `GET ports?device_id=${id}`;
  await neutron.has(line, { ports: [left, managed].map((each) => ({ ...each, status: 'ACTIVE' })) });
  for (const { id, mac_address, port_security_enabled: isManaged } of (await neutron.ok(line)).json.ports)
    await eventually(turn, async () => {
      const { link, tap, chain, switchChain, dhcp } =
        turn.cloud.site.boxes.map((box) => kernelOf(box, id, network.id)).find(({ link }) => link) ?? {};
      const found = link && {
        isFiltered: chain('ingress').length > 0,
        maySpoof: chain('from').includes('accept'),
        asksShoal: chain('services').some((text) => text.includes('255.255.255.255')),
        asksLan: !switchChain('to_uplink').some((text) => text.includes('dport 67') && text.includes(tap)),
        hasLease: Boolean(
          dhcp?.leases.some((text) => text.startsWith(mac_address) && text.includes('198.18.')),
        ),
      };
      const wanted = {
        isFiltered: isManaged,
        maySpoof: !isManaged,
        asksShoal: isManaged,
        asksLan: !isManaged,
        hasLease: isManaged,
      };
      return differs(`the kernel's port ${id}`, wanted, found);
    });
};
