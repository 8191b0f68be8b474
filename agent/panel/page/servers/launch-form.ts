/** The launch form. Its defaults give a server that the user can reach with SSH. */
import { useState } from 'preact/hooks';
import { freeKeyName, listKeyPairs, publicKeyField } from '../access/key-pair.ts';
import { all } from '../api.ts';
import { type Image, listBootImages } from '../images/image.ts';
import { uploadAction } from '../images/image-forms.ts';
import { isExternal, isUsable, listNetworks, listSecurityGroups } from '../networks/network.ts';
import { hasRole } from '../session.ts';
import { type Field, optionsOf, splitValues, type Values } from '../ui/field.ts';
import { form } from '../ui/form.ts';
import { nameOf } from '../ui/format.ts';
import { type Children, html } from '../ui/html.ts';
import { useLive } from '../ui/live.ts';
import { type Empty, emptyState, page } from '../ui/page.ts';
import { whenLoaded } from '../ui/parts.ts';
import { href, navigate, useQuery } from '../ui/router.ts';
import { listVolumes } from '../volumes/volume.ts';
import { type LaunchRequest, launch, sshGroupName } from './launch.ts';
import { type Flavor, flavorOption, listFlavors, listServerNames } from './server.ts';

/** Values of the key field that cannot be the name of a key pair. */
const [generateKey, pasteKey] = [':generate', ':paste'];
/** The API takes 65,535 characters of base64. */
const userDataBytesMax = 49_149;

const load = () =>
  all({
    images: listBootImages(),
    volumes: listVolumes().then((volumes) =>
      volumes.filter((each) => each.status === 'available' && each.bootable === 'true'),
    ),
    flavors: listFlavors(),
    keys: listKeyPairs(),
    networks: listNetworks(),
    groups: listSecurityGroups(),
    servers: listServerNames(),
  });

type Choices = Awaited<ReturnType<typeof load>>;
type Name =
  | 'name'
  | 'source'
  | 'flavor'
  | 'key'
  | 'keyName'
  | 'publicKey'
  | 'network'
  | 'ssh'
  | 'floating'
  | 'groups'
  | 'user_data';

const fits = (flavor: Flavor | undefined, image: Image | undefined): boolean =>
  !flavor ||
  !image ||
  (flavor.ram >= image.min_ram &&
    (flavor.disk === 0 ||
      flavor.disk >= Math.max(image.min_disk, (image.virtual_size ?? image.size ?? 0) / 2 ** 30)));

const machineFields = (
  { images, volumes, flavors, servers }: Choices,
  wanted: string | null,
): Field<Name>[] => {
  const imageOf = (id: string | undefined): Image | undefined => images.find((image) => image.id === id);
  const flavorOf = (id: string): Flavor | undefined => flavors.find((flavor) => flavor.id === id);
  const smallestFor = (id: string | undefined): string =>
    flavors.find((flavor) => fits(flavor, imageOf(id)))?.id ?? '';
  const sources = [
    ...optionsOf(images),
    ...optionsOf(volumes).map((each) => ({ ...each, label: `Volume: ${each.label}` })),
  ];
  const newest = images.find((image) => image.instance_uuid === undefined);
  const source = sources.find(({ value }) => value === wanted)?.value ?? newest?.id ?? sources[0]?.value;
  const names = new Set(servers.map(nameOf));
  let number = 1;
  while (names.has(`server-${number}`)) number++;
  return [
    {
      name: 'name',
      label: 'Name',
      heading: 'Server',
      value: `server-${number}`,
      errors: /server\.name|instances/,
    },
    {
      name: 'source',
      label: 'Image',
      options: sources,
      value: source,
      errors: /^(?!.*flavor).*(image|volume)/i,
      onChange: (id, { flavor }) => (fits(flavorOf(flavor), imageOf(id)) ? {} : { flavor: smallestFor(id) }),
    },
    {
      name: 'flavor',
      label: 'Size',
      type: 'cards',
      options: flavors.map(flavorOption),
      value: smallestFor(source),
      errors: /flavor|cores|\bram\b/i,
      check: (id, values) =>
        !fits(flavorOf(id), imageOf(values.source)) &&
        'This size has too little disk or memory for the image.',
    },
  ];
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

const networkFields = ({ networks, groups }: Choices): Field<Name>[] => {
  const usable = networks.filter(isUsable);
  const externals = networks.filter(isExternal).sort((a, b) => Number(b.is_default) - Number(a.is_default));
  const others = groups.filter(({ name }) => name !== sshGroupName);
  return [
    {
      name: 'network',
      label: 'Network',
      heading: 'Networking',
      options: [{ value: '', label: "The project's default network" }, ...optionsOf(usable)],
      errors: /network|\bports?\b|subnet/i,
    },
    {
      name: 'floating',
      label: 'Floating IP',
      options: [
        ...externals.map((each) => ({ value: each.id, label: `A new one from ${nameOf(each)}` })),
        { value: '', label: 'None' },
      ],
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
      hint: `Adds the security group ${sshGroupName}, which opens port 22.`,
    },
    {
      name: 'groups',
      label: 'Security groups',
      type: 'checkboxes',
      options: optionsOf(others),
      value: others.find(({ name }) => name === 'default')?.id,
      isOptional: true,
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

const requestOf = ({ volumes }: Choices, values: Values<Name>): LaunchRequest => ({
  name: values.name,
  source: volumes.some(({ id }) => id === values.source)
    ? { volumeId: values.source }
    : { imageId: values.source },
  flavorId: values.flavor,
  networkId: values.network || undefined,
  groupIds: splitValues(values.groups),
  allowsSsh: values.ssh !== '',
  externalId: values.floating || undefined,
  key: values.key
    ? { name: values.keyName || values.key, isNew: values.keyName !== '', publicKey: values.publicKey }
    : undefined,
  userData: values.user_data,
});

const obstacleOf = ({ images, volumes }: Choices): Empty | false => {
  if (!hasRole('member'))
    return {
      icon: 'lock',
      title: 'You cannot launch servers',
      text: 'Ask an admin for the role member on this project.',
    };
  const text =
    'A server boots from an image. Upload a cloud image, such as the qcow2 file of Debian or Ubuntu.';
  return (
    images.length + volumes.length === 0 && {
      icon: 'image',
      title: 'No images yet',
      text,
      action: uploadAction,
    }
  );
};

const LaunchForm = ({ choices }: { readonly choices: Choices }): Children => {
  const source = useQuery().get('source');
  // The form keeps the choices that it opened with, so that no default changes under the user's hands.
  const [opened] = useState(choices);
  return form({
    fields: [...machineFields(opened, source), ...keyFields(opened), ...networkFields(opened), userDataField],
    submitLabel: 'Launch',
    submit: async (values) => navigate(href('servers', await launch(requestOf(opened, values)))),
  });
};

export const LaunchPage = (): Children =>
  page(
    { title: 'Launch a server', parents: [{ label: 'Servers', href: href('servers') }] },
    whenLoaded(useLive(load, { periodMs: 30_000 }), (choices) => {
      const obstacle = obstacleOf(choices);
      return html`<div class="card narrow">${obstacle ? emptyState(obstacle) : html`<${LaunchForm} choices=${choices} />`}</div>`;
    }),
  );
