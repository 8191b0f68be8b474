/** The dialogs that create networks and subnets. */
import { rangeFields } from '../../../../proto/client/network.ts';
import { all, neutron } from '../api.ts';
import { hasRole } from '../session.ts';
import type { Action } from '../ui/action.ts';
import { choices, optionsOf, splitValues, type Values } from '../ui/field.ts';
import { openForm } from '../ui/form.ts';
import { atField } from '../ui/form-errors.ts';
import { nameOf } from '../ui/format.ts';
import { checkCidr, listRouters, listSubnets, type Network, type Subnet } from './network.ts';

const freeCidr = (subnets: readonly Subnet[]): string => {
  const candidates = Array.from({ length: 254 }, (_, at) => `10.${at + 1}.0.0/24`);
  return candidates.find((cidr) => !subnets.some((subnet) => subnet.cidr === cidr)) ?? '';
};

const subnetFields = (subnets: readonly Subnet[]) =>
  [
    {
      name: 'cidr',
      label: 'Address range',
      value: freeCidr(subnets),
      hint: 'IPv4 or IPv6.',
      check: checkCidr,
    },
    {
      name: 'dns_nameservers',
      label: 'DNS servers',
      isOptional: true,
      hint: "Leave this empty to use the hosts' resolver, which also knows your servers' names.",
      errors: /name.?server/i,
    },
  ] as const;

const createSubnet = async (
  networkId: string,
  values: Values<'name' | 'cidr' | 'dns_nameservers'>,
): Promise<Subnet> => {
  const { name, cidr } = values;
  const subnet = {
    network_id: networkId,
    name,
    ...rangeFields(cidr),
    dns_nameservers: splitValues(values.dns_nameservers),
  };
  return (await neutron.call('POST /subnets', { body: { subnet } })).subnet;
};

const openCreate = async (): Promise<void> => {
  const { subnets, routers } = await all({ subnets: listSubnets(), routers: listRouters() });
  const isExternal = ({ kind }: { readonly kind: string }): boolean => kind === 'external';
  openForm('Create a network', {
    fields: [
      { name: 'name', label: 'Name', errors: /quota|network\.name/i },
      {
        name: 'kind',
        label: 'Kind',
        options: choices({
          private: 'Private to this project',
          shared: 'Shared with all projects',
          external: 'External, for floating IPs',
        }),
        isShown: () => hasRole('admin'),
      },
      {
        name: 'physical_network',
        label: 'Physical network',
        hint: "As named in the hosts' settings.",
        isShown: isExternal,
        errors: /physical/,
      },
      {
        name: 'segmentation_id',
        label: 'VLAN',
        type: 'number',
        isOptional: true,
        attributes: { min: 1, max: 4094 },
        isShown: isExternal,
      },
      ...subnetFields(subnets),
      {
        name: 'router',
        label: 'Router',
        options: [...optionsOf(routers), { value: '', label: 'None' }],
        hint: 'Without a router, its servers reach only each other.',
        isShown: (values) => !isExternal(values),
      },
    ],
    submitLabel: 'Create',
    async submit(values) {
      const provider = isExternal(values) && {
        'router:external': true,
        'provider:network_type': values.segmentation_id ? 'vlan' : 'flat',
        'provider:physical_network': values.physical_network,
        'provider:segmentation_id': Number(values.segmentation_id) || undefined,
      };
      const body = { name: values.name, ...(values.kind === 'shared' && { shared: true }), ...provider };
      const { network } = await neutron.call('POST /networks', { body: { network: body } });
      try {
        const { id } = await createSubnet(network.id, values);
        if (values.router)
          await neutron
            .call('PUT /routers/:id/add_router_interface', { id: values.router, body: { subnet_id: id } })
            .catch(atField('router'));
      } catch (error) {
        // The corrected form starts from nothing again.
        await neutron.call('DELETE /networks/:id', { id: network.id }).catch(() => {});
        throw error;
      }
    },
  });
};

export const createNetworkAction: Action = {
  label: 'Create network',
  icon: 'plus',
  isPrimary: true,
  run: openCreate,
};

export const openAddSubnet = async (network: Network): Promise<void> =>
  openForm(`Add a subnet to ${nameOf(network)}`, {
    fields: [
      { name: 'name', label: 'Name', isOptional: true, errors: /subnet\.name/ },
      ...subnetFields(await listSubnets()),
    ],
    submitLabel: 'Add',
    submit: (values) => createSubnet(network.id, values),
  });
