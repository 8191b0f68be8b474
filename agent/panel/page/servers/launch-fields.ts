/** The fields of the launch form. Their defaults give a server that the user can reach with SSH. */

import { isLan } from '../../../../proto/client/lan.ts';
import { sshGroupName } from '../../../../proto/client/launch.ts';
import { allowsCustomSizes } from '../../../../proto/client/size.ts';
import { freeKeyName, listKeyPairs, publicKeyField } from '../access/key-pair.ts';
import { all, cloud } from '../api.ts';
import { listServerNames } from '../lookups.ts';
import {
  externalOptions,
  isUsable,
  listNetworks,
  listSecurityGroups,
  listSubnets,
  networkOptions,
} from '../networks/network.ts';
import { routersByNetwork } from '../networks/routing.ts';
import type { Option, Values } from '../ui/field.ts';
import { type Field, optionsOf } from '../ui/field.ts';
import { nameOf } from '../ui/format.ts';
import { type Children, html } from '../ui/html.ts';
import { hardwareLabels } from './hardware-labels.ts';
import { type MachineName, machineFields } from './launch-machine.ts';
import { listSources, type Source } from './launch-sources.ts';
import { listFlavors } from './server.ts';
import { diskField } from './size-fields.ts';

/** Values of the key field that cannot be the name of a key pair. */
const [generateKey, pasteKey] = [':generate', ':paste'];
/** The API takes 65,535 characters of base64. */
const userDataBytesMax = 49_149;

export const loadChoices = () =>
  all({
    sources: listSources(),
    hasCustomSizes: allowsCustomSizes(cloud),
    flavors: listFlavors(),
    keys: listKeyPairs(),
    networks: listNetworks(),
    subnets: listSubnets(),
    routers: routersByNetwork(),
    groups: listSecurityGroups(),
    servers: listServerNames(),
  });

export type Choices = Awaited<ReturnType<typeof loadChoices>>;
export type Name =
  | 'name'
  | MachineName
  | 'key'
  | 'keyName'
  | 'publicKey'
  | 'network'
  | 'address'
  | 'ssh'
  | 'floating'
  | 'groups'
  | 'user_data'
  | 'firmware'
  | 'dataDisk';

const nameField = ({ servers }: Choices): Field<Name> => {
  const names = new Set(servers.map(nameOf));
  let number = 1;
  while (names.has(`server-${number}`)) number++;
  return {
    name: 'name',
    label: 'Name',
    heading: 'Server',
    value: `server-${number}`,
    errors: /server\.name|instances/,
  };
};

const keyFields = ({ keys }: Choices): Field<Name>[] => [
  {
    name: 'key',
    label: 'SSH key',
    heading: 'Login',
    options: [
      ...keys.filter(({ type }) => type === 'ssh').map(({ name }) => ({ value: name, label: name })),
      { value: generateKey, label: 'Generate a key pair and download it' },
      { value: pasteKey, label: 'Paste my public key' },
      { value: '', label: 'No key' },
    ],
    errors: /key_name/,
  },
  {
    name: 'keyName',
    label: 'Key name',
    value: freeKeyName(keys),
    isShown: ({ key }) => key === generateKey || key === pasteKey,
    check: (name) => keys.some((pair) => pair.name === name) && 'You already have a key pair with this name.',
  },
  { ...publicKeyField, name: 'publicKey', isShown: ({ key }) => key === pasteKey },
];

const networkFields = ({ networks, subnets, routers, groups }: Choices): Field<Name>[] => {
  const usable = networks.filter(isUsable);
  const lans = usable.filter((each) => isLan(cloud, each));
  const isDefault = ({ value }: Option): number =>
    Number(networks.some(({ id, is_default }) => id === value && is_default));
  const externals = externalOptions(networks).sort((a, b) => isDefault(b) - isDefault(a));
  const gatewayOf = (id: string): string | undefined => routers.get(id)?.external_gateway_info?.network_id;
  const routed = usable.find(({ id }) => gatewayOf(id))?.id ?? '';
  // The router of a shared network belongs to another project, and cannot be seen.
  const isCutOff = (id: string): boolean =>
    !gatewayOf(id) && usable.some((each) => each.id === id && !each.shared);
  const isUnmanaged = (id: string): boolean =>
    usable.some((each) => each.id === id && each['shoal:unmanaged']);
  // With a security group, the server would get its address from the cloud.
  const isFiltered = ({ network, address }: Values<Name>): boolean =>
    !isUnmanaged(network) || (address.trim() !== '' && rangesOf(network) !== '');
  const rangesOf = (id: string): string =>
    subnets
      .filter(({ network_id }) => network_id === id)
      .flatMap(({ allocation_pools }) => allocation_pools.map(({ start, end }) => `${start} to ${end}`))
      .join(', ');
  const addressNote = (values: Values<Name>): Children => {
    const ranges = rangesOf(values.network);
    const note = isUnmanaged(values.network)
      ? `${ranges ? `Give one from ${ranges}. Without one, the` : 'The'} LAN's DHCP server or the guest chooses the address, and no security group protects the server.`
      : ranges && `Leave it empty for a free one from ${ranges}.`;
    return html`<p class="hint">${note}</p>`;
  };
  const hasAddressField = ({ network }: Values<Name>): boolean =>
    lans.some(({ id }) => id === network) && rangesOf(network) !== '';
  const others = groups.filter(({ name }) => name !== sshGroupName);
  return [
    {
      name: 'network',
      label: 'Network',
      heading: 'Networking',
      options: [
        { value: '', label: "The project's default network" },
        ...optionsOf(lans).map((each) => ({ ...each, label: `Directly on the LAN: ${each.label}` })),
        ...networkOptions(
          usable.filter((each) => !lans.includes(each)),
          'access_as_shared',
        ),
      ],
      hint:
        lans.length === 0 && externals.length > 0 && 'An admin can also allow servers directly on the LAN.',
      value: routed,
      errors: /^(?!.*IP address).*(network|\bports?\b|subnet)/i,
      below: (values) => isUnmanaged(values.network) && !hasAddressField(values) && addressNote(values),
    },
    {
      name: 'address',
      label: 'Address',
      isOptional: true,
      isShown: hasAddressField,
      below: addressNote,
      errors: /IP address|fixed_ip/i,
    },
    {
      name: 'floating',
      label: 'Floating IP',
      options: [
        ...externals.map((each) => ({ ...each, label: `A new one from ${each.label}` })),
        { value: '', label: 'None' },
      ],
      value: gatewayOf(routed),
      isShown: ({ network }) => !lans.some(({ id }) => id === network),
      check: (_, { network }) =>
        isCutOff(network) && 'No router connects this network to the outside. Add one, or choose None.',
      hint:
        externals.length > 0
          ? 'Makes the server reachable from outside its network.'
          : 'This cloud has no external network.',
    },
    {
      name: 'ssh',
      label: 'Allow SSH from anywhere',
      type: 'checkbox',
      value: true,
      isShown: isFiltered,
      hint: `Adds the security group ${sshGroupName}, which opens port 22.`,
    },
    {
      name: 'groups',
      label: 'Security groups',
      type: 'checkboxes',
      options: optionsOf(others),
      value: others.find(({ name }) => name === 'default')?.id,
      isOptional: true,
      isShown: isFiltered,
      errors: /security.group/i,
    },
  ];
};

const userDataField: Field<Name> = {
  name: 'user_data',
  label: 'User data',
  heading: 'First boot',
  type: 'textarea',
  isOptional: true,
  hint: 'A shell script or cloud-config. To log in on the console, set a password here.',
  attributes: { placeholder: '#cloud-config\npassword: choose-your-own\nchpasswd: { expire: false }' },
  check: (text) => new Blob([text]).size > userDataBytesMax && 'User data can be at most 47 KiB.',
};

const advancedFields: readonly Field<Name>[] = [
  {
    name: 'firmware',
    label: 'Firmware',
    heading: 'Advanced',
    options: [
      { value: '', label: "The image's" },
      ...Object.entries(hardwareLabels.firmware.values).map(([value, label]) => ({ value, label })),
    ],
  },
  {
    ...diskField<Name>('dataDisk', 'Second disk in GiB', 1),
    isOptional: true,
    hint: 'An empty volume, which is deleted with the server.',
  },
];

/** An installer reads neither a key nor user data. */
const unlessInstalling = ({ sources }: Choices, field: Field<Name>): Field<Name> => ({
  ...field,
  isShown: (values) =>
    sources.find(({ id }) => id === values.source)?.kind !== 'iso' && (field.isShown?.(values) ?? true),
});

/** `source` is the id of the image or volume to preselect. */
export const launchFields = (
  choices: Choices,
  source: string | null,
  addSource: (source: Source) => void,
): Field<Name>[] => [
  nameField(choices),
  ...machineFields(choices, source, addSource),
  ...keyFields(choices).map((field) => unlessInstalling(choices, field)),
  ...networkFields(choices),
  unlessInstalling(choices, userDataField),
  ...advancedFields,
];
