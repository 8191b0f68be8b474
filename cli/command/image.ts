/** shoal image create|upload|download|list|show|delete. */
import { statSync } from 'node:fs';
import { pipeline } from 'node:stream/promises';
import { type Command, Option } from 'commander';
import { ShoalError } from '../../proto/error.ts';
import type { Client } from '../client.ts';
import type { Image, ImageClient, ImageFields, TransferOptions } from '../library/api.d.ts';
import { openImageClient } from '../library/image.ts';
import { isTransient } from '../library/session.ts';
import { bytes, printList, printOne } from '../output.ts';
import { progressLine } from '../progress.ts';
import { findByNameOrId } from './find.ts';
import { formatsByName, formatsOfFile } from './image-format.ts';
import { online, settingsOf } from './options.ts';

interface CreateOptions {
  readonly file?: string;
  readonly url?: string;
  readonly diskFormat?: string;
  readonly containerFormat?: string;
  readonly property?: readonly string[];
  readonly store?: string;
  readonly public?: boolean;
}

export const listImages = async (client: Client): Promise<Image[]> =>
  (await openImageClient(async () => client)).list();

const imagesOf = (command: Command): Promise<ImageClient> => openImageClient(settingsOf(command).client);

const find = async (command: Command, wanted: string): Promise<[ImageClient, Image]> => {
  const images = await imagesOf(command);
  return [images, findByNameOrId('image', await images.list(), wanted)];
};

const checkFile = (name: string, file: string): void => {
  if (!statSync(file, { throwIfNoEntry: false })?.isFile())
    throw new ShoalError('NOT_FOUND', `Cannot make image "${name}": "${file}" is not a file`);
};

const showingProgress = async <T>(
  label: string,
  transfer: (options: TransferOptions) => Promise<T>,
): Promise<T> => {
  using line = progressLine(label);
  return await transfer({ onProgress: (progress) => line.show(progress.bytes, progress.totalBytes) });
};

const propertyOf = (text: string): [string, string] => {
  const [, name, value] = /^([^=]+)=(.*)$/s.exec(text) ?? [];
  if (name === undefined || value === undefined)
    throw new ShoalError('BAD_REQUEST', `Cannot use --property ${text}: expected NAME=VALUE`);
  return [name, value];
};

const fieldsOf = async (name: string, options: CreateOptions): Promise<ImageFields> => {
  const { file, url = '', diskFormat, containerFormat, property = [] } = options;
  const guessed = file === undefined ? formatsByName(url.replace(/[?#].*/, '')) : await formatsOfFile(file);
  return {
    ...Object.fromEntries(property.map(propertyOf)),
    name,
    disk_format: diskFormat ?? guessed.disk_format,
    container_format: containerFormat ?? guessed.container_format,
    ...(options.public && { visibility: 'public' }),
  } as ImageFields;
};

const create = async (name: string, options: CreateOptions, command: Command): Promise<void> => {
  const { file, url = '', store } = options;
  if (file !== undefined) checkFile(name, file);
  else if (!url) throw new ShoalError('BAD_REQUEST', `Cannot make image "${name}": give --file or --url`);
  const images = await imagesOf(command);
  const { id } = await images.create(await fieldsOf(name, options));
  const where = store ? { store } : {};
  try {
    const image = await (file === undefined
      ? images.importFrom(id, url, where)
      : showingProgress(name, (progress) => images.upload(id, file, { ...where, ...progress })));
    printOne(settingsOf(command).format, image);
  } catch (error) {
    // An image without its bytes helps nobody, unless its upload can be resumed.
    if (file !== undefined && isTransient(error))
      process.stderr.write(`To resume: shoal image upload ${id} --file ${JSON.stringify(file)}\n`);
    else await images.delete(id).catch(() => {});
    throw error;
  }
};

export const imageCommands = (program: Command): void => {
  const image = program.command('image').description('disks to boot servers from');
  const storeOption = ['--store <name>', "where to keep it (default: the cluster's default store)"] as const;

  online(image.command('create <name>').description('make an image of a disk file or a URL'))
    .option('--file <file>', 'the disk, which may be compressed or in an archive')
    .addOption(new Option('--url <url>', 'an allowed URL, or shoal://CONTAINER/OBJECT').conflicts('file'))
    .option(
      '--disk-format <format>',
      "raw, qcow2, vmdk, vhd, vhdx, vdi, iso, aki or ari (default: by the file's content and name)",
    )
    .option('--container-format <format>', 'bare or ova (default: by the name)')
    .option('--property <name=value>', 'a property; may be repeated', (one: string, all: string[] = []) => [
      ...all,
      one,
    ])
    .option(...storeOption)
    .option('--public', 'for all projects')
    .action(create);

  online(
    image.command('upload <image>').description('send the data of an image, resuming an interrupted upload'),
  )
    .requiredOption('--file <file>', 'the disk')
    .option(...storeOption)
    .action(async (wanted: string, { file, store }: { file: string; store?: string }, command: Command) => {
      checkFile(wanted, file);
      const [images, { id }] = await find(command, wanted);
      const upload = (progress: TransferOptions) =>
        images.upload(id, file, { ...progress, ...(store && { store }) });
      printOne(settingsOf(command).format, await showingProgress(wanted, upload));
    });

  online(
    image
      .command('download <image>')
      .description('save and verify the data of an image, resuming an interrupted download'),
  )
    .requiredOption('--file <file>', 'where to save it, or - for standard output')
    .action(async (wanted: string, { file }: { file: string }, command: Command) => {
      const [images, { id }] = await find(command, wanted);
      await showingProgress<unknown>(wanted, (progress) =>
        file === '-'
          ? pipeline(images.read(id, progress), process.stdout)
          : images.download(id, file, progress),
      );
    });

  online(image.command('list').description('all images that the project may use')).action(
    async (_, command: Command) => {
      printList(settingsOf(command).format, await (await imagesOf(command)).list(), [
        { title: 'ID', value: (row) => row.id },
        { title: 'NAME', value: (row) => row.name },
        { title: 'STATUS', value: (row) => row.status },
        { title: 'VISIBILITY', value: (row) => row.visibility },
        { title: 'FORMAT', value: (row) => row.disk_format },
        { title: 'SIZE', value: (row) => row.size && bytes(row.size), right: true },
      ]);
    },
  );

  online(image.command('show <image>').description('one image, by name or id')).action(
    async (wanted: string, _, command: Command) => {
      const [, found] = await find(command, wanted);
      printOne(settingsOf(command).format, found);
    },
  );

  online(image.command('delete <image>').description('delete an image, by name or id')).action(
    async (wanted: string, _, command: Command) => {
      const [images, { id }] = await find(command, wanted);
      await images.delete(id);
    },
  );
};
