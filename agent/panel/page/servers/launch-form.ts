/** The page on which a server is launched. */

import { useState } from 'preact/hooks';
import type { Distribution } from '../../../../proto/catalogue.ts';
import { ensureDistribution } from '../../../../proto/client/distributions.ts';
import { isLan } from '../../../../proto/client/lan.ts';
import {
  connectFloatingIp,
  createServer,
  ensureDefaultNetwork,
  ensureSshGroup,
  type Report,
} from '../../../../proto/client/launch.ts';
import { allocateFloatingIp } from '../../../../proto/client/network.ts';
import { flavorOfSize } from '../../../../proto/client/size.ts';
import { createKeyPair, listKeyPairs } from '../access/key-pair.ts';
import { cloud } from '../api.ts';
import { uploadAction } from '../images/image-forms.ts';
import { currentLocation, href, navigate, useQuery } from '../router.ts';
import { hasRole } from '../session.ts';
import { splitValues, type Values } from '../ui/field.ts';
import { form } from '../ui/form.ts';
import { atField } from '../ui/form-errors.ts';
import { type Children, html } from '../ui/html.ts';
import { useLive } from '../ui/live.ts';
import { type Empty, emptyState, page } from '../ui/page.ts';
import { banner, whenLoaded } from '../ui/parts.ts';
import { showFailure, showSuccess } from '../ui/toast.ts';
import { type Choices, launchFields, loadChoices, type Name } from './launch-fields.ts';
import type { Source } from './launch-sources.ts';
import { isCustom, parseTypedSize, sizeIn } from './size-fields.ts';

const quietly: Report = () => {};

/** An earlier try of the same form may have created it. Without a public key, it is generated. */
const ensureKeyPair = async (name: string, publicKey: string): Promise<void> => {
  if (!(await listKeyPairs()).some((pair) => pair.name === name)) await createKeyPair(name, publicKey);
};

const base64 = (text: string): string =>
  btoa(Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join(''));

const flavorIdFor = async ({ flavors }: Choices, values: Values<Name>): Promise<string> => {
  const base = flavors.find(({ id }) => id === values.flavor);
  return isCustom(values, base) ? (await flavorOfSize(cloud, sizeIn(values), { base })).id : values.flavor;
};

/** Returns the server's id. A failure keeps the key pair and the group for the next try, and releases the address. */
const launch = async (choices: Choices, values: Values<Name>): Promise<string> => {
  const { name, source, floating, keyName, publicKey, user_data } = values;
  const flavorRef = await flavorIdFor(choices, values).catch(atField('flavor'));
  // Left to itself, the API might choose the LAN.
  const needsNetwork = floating !== '' || choices.networks.some((each) => isLan(cloud, each));
  const networkId =
    values.network ||
    (needsNetwork &&
      (await ensureDefaultNetwork(cloud, quietly, floating || undefined).catch(atField('network'))).id);
  if (keyName) await ensureKeyPair(keyName, publicKey).catch(atField(publicKey ? 'publicKey' : 'keyName'));
  const groups = splitValues(values.groups);
  if (values.ssh) groups.push(await ensureSshGroup(cloud, quietly).catch(atField('ssh')));
  const ip = floating ? await allocateFloatingIp(cloud, floating).catch(atField('floating')) : undefined;
  const spec = {
    name,
    groups,
    flavorRef,
    dataDiskGiB: values.dataDisk ? parseTypedSize('disk', values.dataDisk) : undefined,
    'shoal:firmware': (['bios', 'uefi'] as const).find((each) => each === values.firmware),
    cdromId: values.cdrom || undefined,
    ...(choices.sources.some(({ id, kind }) => id === source && kind === 'volume')
      ? { volumeId: source }
      : { imageRef: source }),
    networkIds: networkId ? [networkId] : undefined,
    fixedIp: values.address || undefined,
    key_name: keyName || values.key || undefined,
    user_data: user_data ? base64(user_data) : undefined,
  };
  const id = await createServer(cloud, spec, ip);
  if (ip)
    await connectFloatingIp(cloud, id, ip).catch((error) =>
      showFailure('The server was launched without a floating IP', error),
    );
  return id;
};

const obstacleOf = ({ sources }: Choices): Empty | false => {
  if (!hasRole('member'))
    return {
      icon: 'lock',
      title: 'You cannot launch servers',
      text: 'Ask an admin for the role member on this project.',
    };
  const text =
    'A server boots from an image. Upload a cloud image, such as the qcow2 file of Debian or Ubuntu.';
  return (
    sources.length === 0 && {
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
  const [opened, setOpened] = useState(choices);
  const [download, setDownload] = useState('');
  const addSource = (added: Source): void =>
    setOpened((old) => ({ ...old, sources: [...old.sources, added] }));
  const imageIdOf = async (distribution: Distribution): Promise<string> => {
    setDownload(distribution.title);
    const { projectId } = cloud;
    const { id } = await ensureDistribution(cloud, quietly, distribution)
      .catch(atField('source'))
      .finally(() => setDownload(''));
    if (cloud.projectId !== projectId) throw new Error('You have changed to another project meanwhile.');
    return id;
  };
  return form({
    fields: launchFields(opened, source, addSource),
    footer: () =>
      download &&
      banner(
        'busy',
        html`<span role="status">Downloading ${download}. Keep this tab open: the server is launched afterwards.</span>`,
      ),
    submitLabel: 'Launch',
    async submit(values) {
      const { kind, distribution } = opened.sources.find(({ id }) => id === values.source) ?? {};
      const id = await launch(
        opened,
        distribution ? { ...values, source: await imageIdOf(distribution) } : values,
      );
      if (currentLocation.get().segments[0] !== 'launch') showSuccess(`${values.name} is launched.`);
      else navigate(kind === 'iso' ? href('servers', id, 'console') : href('servers', id));
    },
  });
};

export const LaunchPage = (): Children =>
  page(
    { title: 'Launch a server', parents: [{ label: 'Servers', href: href('servers') }] },
    whenLoaded(useLive(loadChoices, { periodMs: 30_000 }), (choices) => {
      const obstacle = obstacleOf(choices);
      return html`<div class="card narrow">${obstacle ? emptyState(obstacle) : html`<${LaunchForm} choices=${choices} />`}</div>`;
    }),
  );
