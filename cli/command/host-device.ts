/** shoal host device list|offer|withdraw. */
import type { Command } from 'commander';
import type { HostDevice } from '../../proto/rest/cluster/host-device.ts';
import { type Format, printList, say } from '../output.ts';
import { online, settingsOf } from './options.ts';

type Row = HostDevice & { readonly host: string };

const print = (format: Format, rows: readonly Row[]): void =>
  printList(format, rows, [
    { title: 'HOST', value: (row) => row.host },
    { title: 'ADDRESS', value: (row) => row.address },
    { title: 'ID', value: (row) => row.id },
    { title: 'GROUP', value: (row) => row.iommuGroup?.toString(), right: true },
    { title: 'DEVICE', value: (row) => row.description },
    { title: 'OFFERED AS', value: (row) => row.offeredAs },
    { title: 'SERVER', value: (row) => row.serverId },
    { title: 'OBSTACLE', value: (row) => row.obstacle },
  ]);

/** Prints what the other hosts have before it fails for one that does not answer. */
const listDevices = async (only: string | undefined, _: unknown, command: Command): Promise<void> => {
  const { operator, format } = settingsOf(command);
  const hosts = only
    ? [(await operator.call('GET /hosts/:host', { host: only })).host]
    : (await operator.call('GET /hosts')).hosts;
  const answers = await Promise.allSettled(
    hosts.map(async ({ hostId, name }) => {
      const { devices } = await operator.call('GET /hosts/:host/devices', { host: hostId });
      return devices.map((device) => ({ host: name, ...device }));
    }),
  );
  print(
    format,
    answers.flatMap((answer) => (answer.status === 'fulfilled' ? answer.value : [])),
  );
  for (const answer of answers) if (answer.status === 'rejected') throw answer.reason;
};

const offerDevice = async (
  host: string,
  address: string,
  { as: name }: { as: string },
  command: Command,
): Promise<void> => {
  const { operator, format } = settingsOf(command);
  const { devices } = await operator.call('PUT /hosts/:host/devices/:address', {
    host,
    address,
    body: { name },
  });
  print(
    format,
    devices.map((device) => ({ host, ...device })),
  );
  say(`A flavor asks for it with --spec pci_passthrough:alias=${name}:1`);
  if (devices.some(({ bus }) => bus === 'pci'))
    say('The guest sees it as PCI Express only if its image has hw_machine_type=q35. Most GPUs need that.');
};

export const hostDeviceCommands = (host: Command): void => {
  const device = host.command('device').description("pass a host's PCI and USB devices to servers");
  online(
    device
      .command('list [host]')
      .description('list the devices of a host, or of all, and what keeps each from being offered'),
  ).action(listDevices);
  online(
    device
      .command('offer <host> <address>')
      .description('let servers have a device, with its whole card and IOMMU group'),
  )
    .requiredOption('--as <name>', 'the name that flavors ask for; give equal devices the same')
    .action(offerDevice);
  online(
    device.command('withdraw <host> <address>').description('give an offered device back to its host'),
  ).action(async (name: string, address: string, _, command: Command) => {
    await settingsOf(command).operator.call('DELETE /hosts/:host/devices/:address', { host: name, address });
    say(`${name} no longer offers ${address}.`);
  });
};
