/** shoal flavor list|create|delete. */
import { type Command, InvalidArgumentError } from 'commander';
import { printList, printOne } from '../output.ts';
import { callCompute, type FlavorRow, listFlavors } from '../server/compute-api.ts';
import { findByNameOrId } from './find.ts';
import { online, settingsOf } from './options.ts';

type Specs = Readonly<Record<string, string>>;

const addSpec = (text: string, earlier: Specs = {}): Specs => {
  const [, key, value = ''] = /^([^=]+)=(.*)$/.exec(text) ?? [];
  if (!key) throw new InvalidArgumentError('Write it as KEY=VALUE.');
  return { ...earlier, [key]: value };
};

export const flavorCommands = (program: Command): void => {
  const flavor = program.command('flavor').description('manage the sizes of servers');

  online(flavor.command('list').description('list the flavors')).action(async (_, command: Command) => {
    const { client, format } = settingsOf(command);
    printList(format, await listFlavors(await client()), [
      { title: 'ID', value: (row) => row.id },
      { title: 'NAME', value: (row) => row.name },
      { title: 'VCPUS', value: (row) => row.vcpus, right: true },
      { title: 'RAM MiB', value: (row) => row.ram, right: true },
      { title: 'DISK GiB', value: (row) => row.disk, right: true },
      {
        title: 'EXTRA SPECS',
        value: (row) =>
          Object.entries(row.extra_specs)
            .map((spec) => spec.join('='))
            .join(' '),
      },
    ]);
  });

  online(flavor.command('create <name>').description('create a flavor (admins only)'))
    .requiredOption('--vcpus <count>', 'virtual CPUs')
    .requiredOption('--ram <MiB>', 'memory')
    .requiredOption('--disk <GiB>', 'root disk')
    .option('--spec <key=value>', 'an extra spec, such as shoal:root_disk=local; repeatable', addSpec)
    .action(
      async (
        name: string,
        options: { vcpus: string; ram: string; disk: string; spec?: Specs },
        command: Command,
      ) => {
        const { client, format } = settingsOf(command);
        const [api, { vcpus, ram, disk, spec: extra_specs = {} }] = [await client(), options];
        const made = await callCompute<{ flavor: FlavorRow }>(api, 'POST', '/flavors', {
          flavor: { name, vcpus, ram, disk },
        });
        const path = `/flavors/${made.flavor.id}`;
        await callCompute(api, 'POST', `${path}/os-extra_specs`, { extra_specs }).catch(
          async (error: unknown) => {
            await callCompute(api, 'DELETE', path);
            throw error;
          },
        );
        printOne(format, { ...made.flavor, extra_specs });
      },
    );

  online(
    flavor.command('delete <flavor>').description('delete a flavor; its servers keep their size'),
  ).action(async (wanted: string, _, command: Command) => {
    const api = await settingsOf(command).client();
    const { id } = findByNameOrId('flavor', await listFlavors(api), wanted);
    await callCompute(api, 'DELETE', `/flavors/${encodeURIComponent(id)}`);
  });
};
