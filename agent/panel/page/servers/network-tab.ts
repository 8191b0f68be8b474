/** A server's network interfaces, with their floating IPs and security groups. */
import { addressesOf } from '../../../../proto/client/launch.ts';
import { all, compute, neutron } from '../api.ts';
import * as network from '../networks/network.ts';
import { type Action, destructive } from '../ui/action.ts';
import { type Option, optionsOf, splitValues } from '../ui/field.ts';
import { openForm } from '../ui/form.ts';
import { nameIn } from '../ui/format.ts';
import type { Children } from '../ui/html.ts';
import { byId, list } from '../ui/list.ts';
import { useLive } from '../ui/live.ts';
import { section } from '../ui/page.ts';
import { lines, link, mono, whenLoaded } from '../ui/parts.ts';
import { isReady } from './actions.ts';
import type { Server } from './server.ts';

const portsOf = (server: Server): Promise<network.Port[]> =>
  neutron.list('GET /ports', { query: { device_id: server.id } });

const openAddFloatingIp = async (server: Server): Promise<void> => {
  const { ports, ips, networks } = await all({
    ports: portsOf(server),
    ips: network.listFloatingIps(server.tenant_id),
    networks: network.listNetworks(server.tenant_id),
  });
  const unused = ips.filter(network.isFree);
  const options = [
    ...unused.map((ip) => ({ value: ip.id, label: ip.floating_ip_address })),
    ...network.externalOptions(networks).map((each) => ({
      ...each,
      label: `A new one from ${each.label}`,
    })),
  ];
  if (options.length === 0) throw new Error('There is no external network. Ask an admin to create one.');
  openForm(`Add a floating IP to ${server.name}`, {
    fields: [
      { name: 'address', label: 'Floating IP', options, errors: /quota|external/i },
      {
        name: 'port_id',
        label: 'Interface',
        options: ports.map((port) => ({ value: port.id, label: network.ipsOf(port).join(', ') })),
      },
    ],
    submitLabel: 'Add',
    submit: ({ address, port_id }) =>
      unused.some(({ id }) => id === address)
        ? network.associate(address, port_id)
        : neutron.call('POST /floatingips', {
            body: {
              floatingip: { floating_network_id: address, port_id, project_id: server.tenant_id },
            },
          }),
  });
};

export const addFloatingIpAction = (server: Server): Action => ({
  label: 'Add floating IP',
  icon: 'plus',
  when: addressesOf(server).length > addressesOf(server, 'floating').length * 2,
  run: () => openAddFloatingIp(server),
});

/** The API tells what the caller's project trusts, which for an admin may not be the server's. */
const attachOptions = ({ tenant_id }: Server, networks: readonly network.Network[]): Option[] => {
  const usable = networks.filter((each) => network.isUsableBy(tenant_id, each));
  const { own = [], others = [] } = Object.groupBy(usable, (each) =>
    each.project_id === tenant_id && !network.isExternal(each) ? 'own' : 'others',
  );
  return [...optionsOf(own), ...network.networkOptions(others, 'access_as_shared')];
};

const openAttach = (server: Server, networks: readonly network.Network[]): void =>
  openForm(`Attach ${server.name} to a network`, {
    fields: [
      {
        name: 'net_id',
        label: 'Network',
        options: attachOptions(server, networks),
      },
    ],
    submitLabel: 'Attach',
    submit: (values) =>
      compute.call('POST /servers/:serverId/os-interface', {
        serverId: server.id,
        body: { interfaceAttachment: values },
      }),
  });

const openGroups = (port: network.Port, groups: readonly network.SecurityGroup[]): void =>
  openForm('Change security groups', {
    fields: [
      {
        name: 'groups',
        label: 'Security groups',
        type: 'checkboxes',
        options: optionsOf(groups),
        value: port.security_groups.join(','),
        isOptional: true,
        hint: 'Traffic is allowed if any of the groups allows it.',
      },
    ],
    submitLabel: 'Save',
    async submit(values) {
      const [before, wanted] = [new Set(port.security_groups), new Set(splitValues(values.groups))];
      const [added, removed] = [wanted.difference(before), before.difference(wanted)];
      if (added.size + removed.size === 0) return;
      // Read anew, so that a group that somebody else has removed meanwhile does not come back.
      const { id } = port;
      const now = new Set((await neutron.call('GET /ports/:id', { id })).port.security_groups);
      const security_groups = [...now.difference(removed).union(added)];
      await neutron.call('PUT /ports/:id', { id, body: { port: { security_groups } } });
    },
  });

export const Networking = ({ server }: { readonly server: Server }): Children => {
  const live = useLive(() =>
    all({
      ports: portsOf(server),
      networks: network.listNetworks(server.tenant_id),
      groups: network.listSecurityGroups(server.tenant_id),
      ips: network.listFloatingIps(server.tenant_id),
    }),
  );
  const mayPlug = isReady(server, 'ACTIVE', 'PAUSED', 'SHUTOFF');
  return whenLoaded(live, ({ ports, networks, groups, ips }) => {
    const networkOf = (port: network.Port): string => nameIn(networks, port.network_id);
    const floatingOf = (port: network.Port): network.FloatingIp[] =>
      ips.filter((ip) => ip.port_id === port.id);
    const attach: Action = {
      label: 'Attach network',
      icon: 'plus',
      when: mayPlug,
      run: () => openAttach(server, networks),
    };
    return section(
      'Interfaces',
      [addFloatingIpAction(server), attach],
      list<network.Port>({
        live: { value: ports },
        noun: 'interfaces',
        isPart: true,
        keyOf: byId,
        columns: [
          {
            title: 'Network',
            value: networkOf,
            cell: (port) => link(networkOf(port), 'networks', port.network_id),
          },
          { title: 'Fixed IPs', cell: (port) => lines(network.ipsOf(port).map(mono)) },
          {
            title: 'Floating IP',
            cell: (port) => lines(floatingOf(port).map((ip) => mono(ip.floating_ip_address))),
          },
          {
            title: 'Security groups',
            cell: (port) =>
              lines(port.security_groups.map((id) => link(nameIn(groups, id), 'security-groups', id))),
          },
          { title: 'MAC address', cell: (port) => mono(port.mac_address) },
        ],
        actions: (port) => [
          { label: 'Change security groups', run: () => openGroups(port, groups) },
          ...floatingOf(port).map((ip) => ({
            ...network.disassociateAction(ip),
            label: `Disassociate ${ip.floating_ip_address}`,
          })),
          destructive(
            'Detach',
            `from ${networkOf(port)}`,
            'The server loses this interface and its addresses.',
            () =>
              compute.call('DELETE /servers/:serverId/os-interface/:portId', {
                serverId: server.id,
                portId: port.id,
              }),
            { when: mayPlug },
          ),
        ],
        empty: {
          icon: 'network',
          title: 'No interfaces',
          text: 'Attach a network to give the server an address.',
        },
      }),
    );
  });
};
