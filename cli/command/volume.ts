/** shoal volume: create|list|show|extend|attach|detach|revert|delete|serve, and the snapshot and backup verbs. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import { ShoalError } from '../../proto/error.ts';
import type { Client } from '../client.ts';
import { installedData } from '../clouds.ts';
import { type Column, printList, printOne } from '../output.ts';
import { listServers } from '../server/servers.ts';
import { callVolumeApi, find, type Kind, listAll, type Row, remove, settle } from '../volume/resources.ts';
import { serveVolume } from '../volume/serve.ts';
import { findByNameOrId } from './find.ts';
import { listImages } from './image.ts';
import { online, settingsOf } from './options.ts';
import { type Wait, waitOption } from './wait.ts';

const example = `
Example:
  shoal volume create data --size 10 --wait
  shoal volume attach data web1 --wait
  shoal volume snapshot create before-upgrade --volume data
  shoal volume backup create nightly --volume data --wait`;

const gibibytes = (text: string): number => {
  if (/^[1-9]\d*$/.test(text)) return Number(text);
  throw new InvalidArgumentError('Give a whole number of GiB.');
};

/** What a verb has started. It is printed, after waiting for one of `statuses` if `--wait` was given. */
interface Started {
  readonly kind: Kind;
  readonly id: string;
  readonly statuses?: readonly string[];
}

const changing = <Options>(
  verb: Command,
  until: string,
  start: (api: Client, args: string[], options: Options) => Promise<Started>,
): void => {
  online(verb)
    .addOption(waitOption(until))
    .action(async () => {
      const { client, format } = settingsOf(verb);
      const options = verb.opts<{ wait?: Wait }>();
      const api = await client();
      const { statuses, ...started } = await start(api, verb.args, options as Options);
      printOne(format, { ...(await settle(api, { ...started, wait: options.wait }, statuses)) });
    });
};

const create = async (api: Client, kind: Kind, fields: object): Promise<Started> => {
  const answer = await callVolumeApi<Record<Kind, Row>>(api, 'POST', `/${kind}s`, { [kind]: fields });
  return { kind, id: answer[kind].id };
};

const act = async (api: Client, id: string, action: object): Promise<Started> => {
  await callVolumeApi(api, 'POST', `/volumes/${id}/action`, action);
  return { kind: 'volume', id };
};

const idOf = async (api: Client, kind: Kind, nameOrId: string | undefined): Promise<string | undefined> =>
  nameOrId === undefined ? undefined : (await find(api, kind, nameOrId)).id;

/** list, show and delete. Returns delete. */
const addCommonVerbs = (noun: Command, kind: Kind, columns: readonly Column<Row>[]): Command => {
  online(noun.command('list').description(`list the project's ${kind}s`)).action(
    async (_, command: Command) => {
      const { client, format } = settingsOf(command);
      printList(format, await listAll(await client(), kind), [
        { title: 'ID', value: (row) => row.id },
        { title: 'NAME', value: (row) => row.name },
        { title: 'STATUS', value: (row) => row.status },
        { title: 'SIZE', value: (row) => `${row.size} GiB`, right: true },
        ...columns,
      ]);
    },
  );
  online(noun.command(`show <${kind}>`).description(`show a ${kind}, by name or id`)).action(
    async (wanted: string, _, command: Command) => {
      const { client, format } = settingsOf(command);
      printOne(format, { ...(await find(await client(), kind, wanted)) });
    },
  );
  return online(noun.command(`delete <${kind}>`).description(`delete a ${kind}`))
    .addOption(waitOption('it is gone'))
    .action(async (wanted: string, options, command: Command) =>
      remove(await settingsOf(command).client(), kind, wanted, options),
    );
};

const ofVolume: readonly Column<Row>[] = [
  { title: 'VOLUME', value: (row) => row.volume_id },
  { title: 'CREATED', value: (row) => `${row.created_at.slice(0, 19)}Z` },
];

const addSnapshotVerbs = (snapshot: Command): void => {
  changing<{ volume: string }>(
    snapshot
      .command('create <name>')
      .description('take a snapshot, also of an attached volume')
      .requiredOption('--volume <volume>', 'name or id'),
    'it is available',
    async (api, [name], { volume }) =>
      create(api, 'snapshot', { name, volume_id: await idOf(api, 'volume', volume) }),
  );
  addCommonVerbs(snapshot, 'snapshot', ofVolume);
};

const addBackupVerbs = (backup: Command): void => {
  changing<{ volume: string; incremental?: true; container?: string }>(
    backup
      .command('create <name>')
      .description('copy a volume to the object store, also an attached one')
      .requiredOption('--volume <volume>', 'name or id')
      .option('--incremental', 'store only what has changed since the last backup')
      .option('--container <container>', 'where to store it (default: volumebackups)'),
    'it is complete',
    async (api, [name], { volume, incremental, container }) =>
      create(api, 'backup', {
        name,
        incremental,
        container,
        force: true,
        volume_id: await idOf(api, 'volume', volume),
      }),
  );
  changing<{ volume?: string; name?: string }>(
    backup
      .command('restore <backup>')
      .description('restore a backup to a new volume, or over an existing one')
      .option('--name <name>', 'name of the new volume (default: that of the original)')
      .addOption(new Option('--volume <volume>', 'overwrite this volume').conflicts('name')),
    'the volume is available',
    async (api, [wanted], { volume, name }) => {
      const path = `/backups/${await idOf(api, 'backup', wanted)}/restore`;
      const body = { restore: { name, volume_id: await idOf(api, 'volume', volume) } };
      const { restore } = await callVolumeApi<{ restore: { volume_id: string } }>(api, 'POST', path, body);
      return { kind: 'volume', id: restore.volume_id };
    },
  );
  addCommonVerbs(backup, 'backup', [
    { title: 'KIND', value: (row) => (row.is_incremental ? 'incremental' : 'full') },
    ...ofVolume,
  ]);
};

const addServerVerbs = (volume: Command): void => {
  changing(
    volume.command('attach <volume> <server>').description('attach a volume to a server'),
    'it is in use',
    async (api, [wanted = '', server = '']) => {
      const { id } = await find(api, 'volume', wanted);
      const { id: serverId } = findByNameOrId('server', await listServers(api), server);
      await api.fetch('compute', 'POST', `/v2.1/servers/${serverId}/os-volume_attachments`, {
        json: { volumeAttachment: { volumeId: id } },
      });
      return { kind: 'volume', id, statuses: ['in-use'] };
    },
  );
  changing(
    volume.command('detach <volume>').description('detach a volume from its server'),
    'it is available',
    async (api, [wanted = '']) => {
      const { id, attachments } = await find(api, 'volume', wanted);
      const serverId = attachments?.[0]?.server_id;
      if (!serverId)
        throw new ShoalError('CONFLICT', `Cannot detach volume "${wanted}": it is not attached to a server`);
      await api.fetch(
        'compute',
        'DELETE',
        `/v2.1/servers/${encodeURIComponent(serverId)}/os-volume_attachments/${id}`,
      );
      return { kind: 'volume', id, statuses: ['available'] };
    },
  );
};

export const volumeCommands = (program: Command): void => {
  const volume = program
    .command('volume')
    .description('replicated disks for servers')
    .addHelpText('after', example);

  changing<{ size?: number; type?: string; image?: string; snapshot?: string; clone?: string }>(
    volume
      .command('create <name>')
      .description('create a blank volume, or a copy of an image, a snapshot or a volume')
      .option('--size <gib>', 'size in GiB (default: that of the snapshot or volume)', gibibytes)
      .option('--type <type>', 'volume type')
      .addOption(new Option('--image <image>', 'start from this image').conflicts(['snapshot', 'clone']))
      .addOption(new Option('--snapshot <snapshot>', 'start from this snapshot').conflicts('clone'))
      .option('--clone <volume>', 'start from this volume'),
    'it is available',
    async (api, [name], { size, type, image, snapshot, clone }) =>
      create(api, 'volume', {
        name,
        size,
        volume_type: type,
        imageRef: image && findByNameOrId('image', await listImages(api), image).id,
        snapshot_id: await idOf(api, 'snapshot', snapshot),
        source_volid: await idOf(api, 'volume', clone),
      }),
  );
  addCommonVerbs(volume, 'volume', [
    {
      title: 'ATTACHED TO',
      value: ({ attachments: [first] = [] }) =>
        first && [first.server_id ?? first.host_name, first.device].filter(Boolean).join(' '),
    },
  ]).option('--cascade', 'also delete its snapshots');
  changing<{ size: number }>(
    volume
      .command('extend <volume>')
      .description('make a volume larger, also an attached one')
      .requiredOption('--size <gib>', 'new size in GiB', gibibytes),
    'it has grown',
    async (api, [wanted = ''], { size }) =>
      act(api, (await find(api, 'volume', wanted)).id, { 'os-extend': { new_size: size } }),
  );
  changing(
    volume
      .command('revert <volume> <snapshot>')
      .description('return an unattached volume to its latest snapshot'),
    'it is available',
    async (api, [wanted = '', snapshot]) =>
      act(api, (await find(api, 'volume', wanted)).id, {
        revert: { snapshot_id: await idOf(api, 'snapshot', snapshot) },
      }),
  );
  addServerVerbs(volume);

  volume
    .command('serve <volume>')
    .description('export an unattached volume over NBD until this command ends; run it on a host')
    .requiredOption('--socket <path>', 'the Unix socket to listen on')
    .option('--data <dir>', 'data directory of a host or a dev cluster', installedData)
    .option('--output <format>', 'table or json')
    .addHelpText(
      'after',
      "\nExample:\n  shoal volume serve data --socket /tmp/data.sock &\n  qemu-img info 'nbd+unix:///?socket=/tmp/data.sock'",
    )
    .action((wanted: string, options, command: Command) =>
      serveVolume(wanted, options, settingsOf(command).format),
    );

  addSnapshotVerbs(volume.command('snapshot').description('point-in-time copies of volumes'));
  addBackupVerbs(volume.command('backup').description('copies of volumes in the object store'));
};
