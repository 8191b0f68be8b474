/** A server's details, how to log in to it, and its graphs. */

import { hasUnmanagedPort, lanAddressOf } from '../../../../proto/client/lan.ts';
import { addressesOf } from '../../../../proto/client/launch.ts';
import type { Answer } from '../../../../proto/client/port.ts';
import type { ShownDrill } from '../../../../proto/rest/cluster/backup-drill.ts';
import type { SshForward } from '../../../../proto/rest/compute/interface.ts';
import { keyFileOf } from '../access/key-pair.ts';
import { all, cloud, cluster, compute, glance } from '../api.ts';
import { ignoreNotFound } from '../call.ts';
import type { Image } from '../images/image.ts';
import { hasRole } from '../session.ts';
import { buttons } from '../ui/action.ts';
import { copyable, shellWord } from '../ui/copy.ts';
import { dateTime, nameOf } from '../ui/format.ts';
import { type Children, html } from '../ui/html.ts';
import { useLive } from '../ui/live.ts';
import { card, facts, lines, link, mono, twoLines, whenLoaded } from '../ui/parts.ts';
import { usageCharts } from '../ui/usage-charts.ts';
import { replicateAction } from './actions.ts';
import { lastDrills } from './last-drill.ts';
import { addFloatingIpAction } from './network-tab.ts';
import { priorityFact } from './priority.ts';
import { hostOf, isIn, isRunning, type Server, sizeText } from './server.ts';

/** The default users of common cloud images. */
const distributionUsers = /ubuntu|debian|fedora|centos|rocky|almalinux|alpine|cirros|freebsd/;

const userOf = (image: Image | undefined): string =>
  image?.os_admin_user?.match(/^\w[\w.-]*$/)?.[0] ??
  `${image?.os_distro} ${image?.name}`.toLowerCase().match(distributionUsers)?.[0] ??
  'root';

interface Access {
  readonly image: Image | undefined;
  readonly lanAddress: string | undefined;
  readonly isLeftToLan: boolean;
  readonly forward: SshForward | null;
  readonly storage: Answer<'compute', 'GET /servers/:serverId/shoal-disks'>;
}

const sshCommand = (server: Server, { image, forward }: Access, address: string): string => {
  const file = image?.disk_format !== 'iso' && keyFileOf(server.key_name);
  const ssh = [
    'ssh',
    file && `-i ${shellWord(file)}`,
    forward && `-p ${forward.port}`,
    `${userOf(image)}@${address}`,
  ];
  return `${file ? `chmod 600 ${shellWord(file)}\n` : ''}${ssh.filter(Boolean).join(' ')}`;
};

const howToConnect = (server: Server, access: Access): Children => {
  const [outside = access.lanAddress] = addressesOf(server, 'floating');
  const address = access.forward ? '127.0.0.1' : (outside ?? addressesOf(server, 'fixed')[0]);
  if (isIn(server, 'BUILD')) return html`<p>The SSH command appears here when the server has started.</p>`;
  if (!isRunning(server)) return html`<p>The server is not running.</p>`;
  if (!address && access.isLeftToLan)
    return html`<p>The LAN or the guest chooses its address. Look it up in the console, or in the LAN's DHCP server.</p>`;
  if (!address) return html`<p>The server has no address. Attach a network, or use its console.</p>`;
  // An installer reads no key.
  const isFromIso = access.image?.disk_format === 'iso';
  const key = isFromIso ? null : server.key_name;
  const noKey = isFromIso
    ? 'Install its system in the console first, and log in as the user that you create there.'
    : 'It has no key pair, so the image or the user data must provide a login.';
  return html`<div class="stack tight">
    ${copyable('the SSH command', sshCommand(server, access, address))}
    ${access.forward && html`<p class="hint">Run this on the server's host, ${access.forward.host}, which has user-mode networking.</p>`}
    ${
      !access.forward &&
      !outside &&
      html`<p class="hint">This address is reachable only from the server's network.</p>
        <div class="buttons">${buttons([addFloatingIpAction(server)])}</div>`
    }
    <p class="hint">
      ${key ? `It accepts the key pair ${key}.` : noKey}
      ${keyFileOf(key) && ' Run the commands in the folder with your downloads.'}
      ${' The guest may need a minute to boot.'}
    </p>
  </div>`;
};

const diskFacts = (server: Server, { failover, disks }: Access['storage']): Children => {
  if (!disks.some(({ storage }) => storage === 'local'))
    return twoLines('Replicated', failover && 'It restarts elsewhere if its host fails.');
  return [
    twoLines('Local', 'They are lost with the host. You can replicate them while the server is stopped.'),
    buttons([replicateAction(server)]),
  ];
};

const details = (
  server: Server,
  { image, storage }: Partial<Access> = {},
  drills?: readonly ShownDrill[],
): Children =>
  facts({
    Size: twoLines(server.flavor.original_name, sizeText(server.flavor)),
    Image: server.image === '' ? 'Boots from a volume' : image && link(nameOf(image), 'images', image.id),
    Disks: storage && diskFacts(server, storage),
    Addresses: lines(addressesOf(server).map(mono)),
    Host: hasRole('auditor') && hostOf(server) && link(hostOf(server), 'hosts', hostOf(server)),
    Zone: server['OS-EXT-AZ:availability_zone'],
    Priority: priorityFact(server),
    Tags: !!server.tags?.length && server.tags.join(', '),
    'Last booted from backup': lastDrills(drills),
    Created: dateTime(server.created),
    ID: mono(server.id),
  });

export const Overview = ({ server }: { readonly server: Server }): Children => {
  const imageId = server.image === '' ? '' : server.image.id;
  const access = useLive<Access>(
    () =>
      all({
        image: imageId
          ? glance.call('GET /images/:image', { image: imageId }).catch(ignoreNotFound)
          : undefined,
        lanAddress: lanAddressOf(cloud, server.id),
        isLeftToLan: hasUnmanagedPort(cloud, server.id),
        storage: compute.call('GET /servers/:serverId/shoal-disks', { serverId: server.id }),
        forward: isRunning(server)
          ? compute
              .call('GET /servers/:serverId/shoal-ssh-forward', { serverId: server.id })
              .then(({ ssh_forward }) => ssh_forward)
              .catch(() => null)
          : null,
      }),
    { inputs: [imageId, server.status, hostOf(server), server['OS-EXT-STS:task_state']], periodMs: 60_000 },
  );
  const drills = useLive(() => cluster.call('GET /backup/drills', { query: { server: server.id } }), {
    inputs: [server.id],
    periodMs: 60_000,
  }).value?.drills;
  return html`
      ${card(
        'Connect',
        whenLoaded(access, (value) => howToConnect(server, value)),
      )}
      ${card('Details', html`<div class="two-columns">${details(server, access.value, drills)}</div>`)}
    ${
      isRunning(server) &&
      usageCharts({
        load: () => compute.list('GET /servers/:serverId/shoal-usage', { serverId: server.id }),
        memoryLabel: 'Taken on the host',
        memoryBytes: (server.flavor.ram ?? 0) * 2 ** 20,
      })
    }`;
};
