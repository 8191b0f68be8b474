/** The networks that the project can use, and the page of one. */

import type { Host } from '../../../../proto/rest/cluster/host.ts';
import { all, neutron } from '../api.ts';
import { listHosts, listServerNames } from '../lookups.ts';
import { href, navigate, type PageProps } from '../router.ts';
import { hasRole, mayChange, type Named } from '../session.ts';
import { type Action, destructive } from '../ui/action.ts';
import { count, nameIn, nameOf, words } from '../ui/format.ts';
import { type Children, element } from '../ui/html.ts';
import { byId, list } from '../ui/list.ts';
import { select, useLive } from '../ui/live.ts';
import { detailPage, page, section } from '../ui/page.ts';
import { card, facts, lines, link, mono, status, twoLines } from '../ui/parts.ts';
import type { Column } from '../ui/table.ts';
import { LanAccess } from './lan-access.ts';
import * as api from './network.ts';
import { createNetworkAction, openAddSubnet } from './network-forms.ts';
import { poolUsage } from './pool-usage.ts';
import { editAction } from './rename.ts';

const kindOf = (network: api.Network): string =>
  api.isExternal(network) ? 'External' : network.shared ? 'Shared' : 'Private';

const addSubnetAction = (network: api.Network): Action => ({
  label: 'Add subnet',
  icon: 'plus',
  when: mayChange(network.project_id),
  run: () => openAddSubnet(network),
});

/** Neutron refuses while a router is connected. That is undone first, unless servers make it pointless. */
const deleteNetwork = async ({ id, project_id }: api.Network): Promise<void> => {
  const ports = await neutron.list('GET /ports', { query: { network_id: id } });
  if (ports.some(api.isServerPort))
    throw new Error('Servers still use this network. Detach or delete them first.');
  if (ports.some((port) => port.project_id && port.project_id !== project_id && !mayChange(port.project_id)))
    throw new Error('Other projects still have ports on this network.');
  for (const port of ports.filter(api.isRouterInterface))
    await neutron.call('PUT /routers/:id/remove_router_interface', {
      id: port.device_id,
      body: { port_id: port.id },
    });
  await neutron.call('DELETE /networks/:id', { id });
  navigate(href('networks'));
};

const networkActions = (network: api.Network): Action[] => [
  editAction('network', network),
  destructive(
    'Delete',
    nameOf(network),
    'It is disconnected from its routers, and its subnets are deleted.',
    () => deleteNetwork(network),
    {
      when: mayChange(network.project_id),
    },
  ),
];

const NetworkList = (): Children => {
  const live = useLive(() => all({ networks: api.listNetworks(), subnets: api.listSubnets() }));
  const cidrsOf = ({ id }: api.Network): string[] =>
    live.value?.subnets.filter((subnet) => subnet.network_id === id).map(({ cidr }) => cidr) ?? [];
  return page(
    { title: 'Networks', tabs: api.networkTabs, actions: [createNetworkAction] },
    list<api.Network>({
      live: select(live, ({ networks }) => networks),
      noun: 'networks',
      keyOf: byId,
      columns: [
        {
          title: 'Name',
          value: nameOf,
          cell: (network) => twoLines(link(nameOf(network), 'networks', network.id), network.description),
        },
        { title: 'Status', value: (network) => network.status, cell: (network) => status(network.status) },
        { title: 'Kind', value: kindOf },
        {
          title: 'Subnets',
          value: (network) => cidrsOf(network).join(' '),
          cell: (network) => lines(cidrsOf(network).map(mono)),
        },
      ],
      actions: (network) => [addSubnetAction(network), ...networkActions(network)],
      empty: {
        icon: 'network',
        title: 'No networks yet',
        text: 'Your first server gets a default network. Create one yourself to choose its addresses.',
        action: createNetworkAction,
      },
    }),
  );
};

const freeColumn = (ports: readonly api.Port[], hosts: readonly Host[]): Column<api.Subnet> => ({
  title: 'Free addresses',
  cell(subnet) {
    if (subnet.ip_version !== 4) return '';
    const { used, total } = poolUsage(subnet, ports, hosts);
    return `${count(total - used)} of ${count(total)}`;
  },
});

const subnetList = (
  network: api.Network,
  subnets: readonly api.Subnet[],
  ports: readonly api.Port[],
  hosts: readonly Host[],
): Children =>
  list<api.Subnet>({
    live: { value: subnets },
    noun: 'subnets',
    isPart: true,
    keyOf: byId,
    columns: [
      { title: 'Address range', value: (subnet) => subnet.cidr, cell: (subnet) => mono(subnet.cidr) },
      { title: 'Name', value: (subnet) => subnet.name },
      {
        title: 'Pool',
        cell: (subnet) => lines(subnet.allocation_pools.map(({ start, end }) => mono(`${start}–${end}`))),
      },
      // Others do not see all the ports.
      ...(hasRole('auditor') || kindOf(network) === 'Private'
        ? [freeColumn(ports, network['router:external'] ? hosts : [])]
        : []),
      { title: 'Gateway', cell: (subnet) => subnet.gateway_ip && mono(subnet.gateway_ip) },
      { title: 'DHCP', value: (subnet) => (subnet.enable_dhcp ? 'On' : 'Off') },
      { title: 'DNS servers', cell: (subnet) => lines(subnet.dns_nameservers.map(mono)) },
    ],
    actions: (subnet) => [
      destructive(
        'Delete',
        subnet.cidr,
        'No server or router may be using it.',
        () => neutron.call('DELETE /subnets/:id', { id: subnet.id }),
        {
          when: mayChange(subnet.project_id),
        },
      ),
    ],
    empty: {
      icon: 'network',
      title: 'No subnets',
      text: 'A network needs a subnet before servers can join it.',
    },
  });

const portUses = new Map([
  ['network:floatingip', 'Floating IP'],
  ['network:floatingip_agent_gateway', 'Outgoing traffic'],
  ['network:router_gateway', 'Router'],
  ['network:load_balancer_source', 'Load balancer'],
]);

const portList = (
  ports: readonly api.Port[],
  devices: readonly Named[],
  hosts: readonly Host[],
): Children => {
  const isKnown = (port: api.Port): boolean => devices.some(({ id }) => id === port.device_id);
  const deviceOf = (port: api.Port): string => {
    if (isKnown(port)) return nameIn(devices, port.device_id);
    if (api.isServerPort(port)) return 'Server';
    const use =
      portUses.get(port.device_owner) ?? (words(port.device_owner.replace(/^.*:/, '')) || 'Nothing');
    const host = hosts.find(({ hostId }) => hostId === port.device_id);
    return host ? `${use} on host ${host.name}` : use;
  };
  return list<api.Port>({
    live: { value: ports },
    noun: 'ports',
    isPart: true,
    keyOf: byId,
    columns: [
      {
        title: 'Addresses',
        value: (port) => api.ipsOf(port).join(' '),
        cell: (port) => lines(api.ipsOf(port).map(mono)),
      },
      {
        title: 'Used by',
        value: deviceOf,
        cell: (port) =>
          isKnown(port)
            ? link(deviceOf(port), api.isServerPort(port) ? 'servers' : 'routers', port.device_id)
            : deviceOf(port),
      },
      { title: 'Status', value: (port) => port.status, cell: (port) => status(port.status) },
      { title: 'MAC address', value: (port) => port.mac_address, cell: (port) => mono(port.mac_address) },
    ],
    actions: (port) => [
      destructive(
        'Delete',
        'this port',
        'Its addresses become free.',
        () => neutron.call('DELETE /ports/:id', { id: port.id }),
        { when: port.device_owner === '' },
      ),
    ],
    empty: {
      icon: 'server',
      title: 'Nothing is connected',
      text: 'Choose this network when you launch a server.',
    },
  });
};

const NetworkPage = ({ id }: { readonly id: string }): Children => {
  const live = useLive(() =>
    all({
      network: neutron.call('GET /networks/:id', { id }).then(({ network }) => network),
      subnets: neutron.list('GET /subnets', { query: { network_id: id } }),
      ports: neutron.list('GET /ports', { query: { network_id: id } }),
      servers: listServerNames(hasRole('auditor') ? { all_tenants: true } : {}),
      hosts: hasRole('auditor') ? listHosts() : [],
      routers: api.listRouters(),
    }),
  );
  return detailPage(
    live,
    { label: 'Networks', href: href('networks') },
    ({ network, subnets, ports, servers, routers, hosts }) => [
      {
        title: nameOf(network),
        badge: status(network.status),
        summary: network.description,
        actions: networkActions(network),
      },
      card(
        'Details',
        facts({
          Kind: kindOf(network),
          Addresses: network['shoal:unmanaged'] && "From the LAN's DHCP server, or the guest",
          MTU: network.mtu,
          ID: mono(id),
        }),
      ),
      section('Subnets', [addSubnetAction(network)], subnetList(network, subnets, ports, hosts)),
      api.isExternal(network) && hasRole('auditor') && element(LanAccess, { network }),
      section('Ports', [], portList(ports, [...servers, ...routers], hosts)),
    ],
  );
};

export const NetworksPage = ({ segments: [id] }: PageProps): Children =>
  id ? element(NetworkPage, { id }) : element(NetworkList, {});
