/** shoal server import and export. Their code loads only when they run. */
import { type Command, Option } from 'commander';
import type { Server } from '../../proto/rest/compute/server-answer.ts';
import { pairs, repeatable } from '../option-values.ts';
import { printOne } from '../output.ts';
import { find } from '../resource/kind.ts';
import type { CommandOptions } from '../server/import-file.ts';
import { servers } from '../server/servers.ts';
import { settingsOf, withProject } from './options.ts';
import { printResource, verb } from './verbs.ts';

export const addImportVerbs = (server: Command): void => {
  const command = withProject(
    verb(
      server,
      'import <file>',
      'make a server of an OVA, OVF, .vmx, Proxmox backup or .conf, or libvirt XML file; run it again to resume',
    ),
  )
    .option('--name <name>', "name of the server (default: the machine's)")
    .option('--flavor <flavor>', "name or id (default: the machine's size, or the next larger)")
    .option(
      '--network <[source=]network>',
      'network for the NICs on that source network, for one NIC (nic0=lan), or for all; repeatable',
      repeatable,
    )
    .option(
      '--fixed-ip <address>',
      'address of the next NIC; repeatable (default: the static one in the file, or a free one)',
      repeatable,
    )
    .option('--new-macs', 'give the NICs new MAC addresses')
    .option('--new-instance', 'give it a new SMBIOS UUID, as a second copy of a machine needs')
    .option('--security-group <group>', 'name or id; repeatable (default: "default")', repeatable)
    .option(
      '--disk-dir <folder>',
      'where the disks of an OVF, .vmx, .conf or XML file are (default: beside it)',
    )
    .option(
      '--disk <target=path>',
      'file or block device for one disk of a .vmx, .conf or libvirt XML file; repeatable',
      pairs,
    )
    .option('--property <key=value>', 'override an image property, such as hw_disk_bus; repeatable', pairs)
    .option('--volume-type <type>', 'type of its volumes')
    .option('--zone <zone>', 'availability zone')
    .option('--dry-run', 'only show what it would make')
    .addOption(
      new Option('--abandon', 'delete the volumes and ports of an unfinished import').conflicts('dryRun'),
    );
  command.action(async (file: string, options: CommandOptions) => {
    const { client, format } = settingsOf(command);
    const api = await client();
    const made = await (await import('../server/import-file.ts')).importServer(api, file, options);
    if (options.dryRun || options.abandon) return printOne(format, { ...made });
    const { result: _, ...server } = made as Server & { readonly result: unknown };
    await printResource(api, format, servers, format === 'json' ? (made as Server) : server);
  });

  verb(server, 'export <server>', 'write a server with all its disks to an OVA file')
    .option('--file <file>', 'where to write it (default: NAME.ova)')
    .action(async (wanted: string, { file }: { file?: string }, exporting: Command) => {
      const { client, format } = settingsOf(exporting);
      const api = await client();
      const { exportServer } = await import('../export/export-server.ts');
      const { result, ...written } = await exportServer(api, await find(api, servers, wanted), file);
      printOne(format, format === 'json' ? { ...written, result } : written);
    });
};
