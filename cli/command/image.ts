/** shoal image: create, upload, download, list, show, set, delete, and sharing. */
import { pipeline } from 'node:stream/promises';
import { type Command, Option } from 'commander';
import { GiB, MiB } from '../../proto/units.ts';
import { checkFile, createImage, type ImageOptions, showingProgress, uploadImage } from '../image/create.ts';
import { fieldsWith } from '../image/fields.ts';
import { images, libraryOf, listImages } from '../image/images.ts';
import type { Visibility } from '../library/api.d.ts';
import { type Pairs, pairs, repeatable, wholeUnits } from '../option-values.ts';
import { printList, printOne, streamedOutput } from '../output.ts';
import { isStandardOutput } from '../output-file.ts';
import { find } from '../resource/kind.ts';
import { findProjectId } from '../resource/project.ts';
import { settingsOf, withProject } from './options.ts';
import { addCommonVerbs, changing, requireChange, verb } from './verbs.ts';

interface SetOptions {
  readonly name?: string;
  readonly visibility?: Visibility;
  readonly protected?: boolean;
  readonly minDisk?: number;
  readonly minRam?: number;
  readonly property?: Pairs;
  readonly unset?: readonly string[];
}

const propertyOption = ['--property <name=value>', 'a property; repeatable', pairs] as const;

const addSet = (image: Command): void =>
  void changing(
    verb(image, 'set <image>', "change an image's name, visibility or properties")
      .option('--name <name>', 'new name')
      .addOption(
        new Option('--visibility <who>', 'who may use it').choices([
          'private',
          'shared',
          'community',
          'public',
        ]),
      )
      .option('--protected', 'refuse to delete it')
      .option('--no-protected', 'allow deleting it')
      .option('--min-disk <GiB>', 'smallest root disk', wholeUnits(GiB))
      .option('--min-ram <MiB>', 'least memory', wholeUnits(MiB))
      .option(...propertyOption)
      .option('--unset <name>', 'remove a property; repeatable', repeatable),
    images,
    async (
      api,
      [wanted = ''],
      { name, visibility, minDisk, minRam, property, unset, ...more }: SetOptions,
    ) => {
      const fields = { name, visibility, protected: more.protected, min_disk: minDisk, min_ram: minRam };
      requireChange({ ...fields, property, unset });
      const found = await find(api, images, wanted);
      const changes = Object.fromEntries([
        ...Object.entries(fieldsWith(property, fields)),
        ...(unset ?? []).map((each) => [each, undefined]),
      ]);
      // Glance refuses to remove a property that this command alone would have added.
      for (const key of unset ?? [])
        if (Object.hasOwn(property ?? {}, key) && !Object.hasOwn(found, key)) delete changes[key];
      return (await libraryOf(api)).update(found.id, changes);
    },
  );

/** With those that were offered to the project and not yet accepted. */
const offeredImages: typeof images = {
  ...images,
  list: (api) => listImages(api, { visibility: 'shared', member_status: 'all' }),
};

const addSharingVerbs = (image: Command): void => {
  changing(
    verb(image, 'share <image> <project>', 'offer an image to a project, by its id'),
    images,
    async (api, [wanted = '', project = '']) => {
      const [found, member] = [await find(api, images, wanted), await findProjectId(api, project)];
      if (found.visibility === 'private')
        await (await libraryOf(api)).update(found.id, { visibility: 'shared' });
      await api.image.call('POST /images/:image/members', { image: found.id, body: { member } });
      return found;
    },
  );
  changing(
    verb(image, 'unshare <image> <project>', 'withdraw an image from a project'),
    images,
    async (api, [wanted = '', project = '']) => {
      const found = await find(api, images, wanted);
      const member = await findProjectId(api, project);
      await api.image.call('DELETE /images/:image/members/:member', { image: found.id, member });
      return found;
    },
  );
  for (const [name, status, description] of [
    ['accept', 'accepted', 'list an image that another project has offered'],
    ['reject', 'rejected', 'no longer list an image that another project has offered'],
  ] as const)
    changing(verb(image, `${name} <image>`, description), images, async (api, [wanted = '']) => {
      const found = await find(api, offeredImages, wanted);
      await api.image.call('PUT /images/:image/members/:member', {
        image: found.id,
        member: api.projectId,
        body: { status },
      });
      return found;
    });
  verb(image, 'members <image>', 'list the projects that an image is shared with').action(
    async (wanted: string, _, command: Command) => {
      const { client, format } = settingsOf(command);
      const api = await client();
      const { id } = await find(api, images, wanted);
      printList(format, await api.image.list('GET /images/:image/members', { image: id }), [
        { title: 'PROJECT', value: (row) => row.member_id },
        { title: 'STATUS', value: (row) => row.status },
      ]);
    },
  );
};

export const imageCommands = (program: Command): void => {
  const image = program.command('image').description('manage the disks that servers boot from');
  const storeOption = ['--store <name>', "where to keep it (default: the cluster's default store)"] as const;

  changing(
    withProject(verb(image, 'create <name>', 'make an image of a disk file or a URL'), {
      adminNamesOwner: true,
    })
      .option('--file <file>', 'the disk, which may be compressed or in an archive')
      .addOption(new Option('--url <url>', 'an allowed URL, or shoal://CONTAINER/OBJECT').conflicts('file'))
      .option(
        '--disk-format <format>',
        "raw, qcow2, vmdk, vhd, vhdx, vdi, iso, aki or ari (default: by the file's content and name)",
      )
      .option('--container-format <format>', 'bare or ova (default: by the name)')
      .option(...propertyOption)
      .option(...storeOption)
      .option('--public', 'for all projects (admins only)'),
    images,
    (api, [name = ''], options: ImageOptions) => createImage(api, name, options),
  );

  changing(
    verb(image, 'upload <image>', 'send the data of an image, resuming an interrupted upload')
      .requiredOption('--file <file>', 'the disk')
      .option(...storeOption),
    images,
    async (api, [wanted = ''], options: ImageOptions) => {
      checkFile(wanted, options.file ?? '');
      return uploadImage(api, wanted, (await find(api, images, wanted)).id, options);
    },
  );

  verb(image, 'download <image>', 'save and verify the data of an image, resuming an interrupted download')
    .requiredOption('--file <file>', 'where to save it, or - for standard output')
    .action(async (wanted: string, { file }: { file: string }, command: Command) => {
      const { client, format } = settingsOf(command);
      const api = await client();
      const [library, found] = [await libraryOf(api), await find(api, images, wanted)];
      await showingProgress<unknown>(wanted, (progress) =>
        file === '-'
          ? pipeline(library.read(found.id, progress), streamedOutput())
          : library.download(found.id, file, progress),
      );
      if (format === 'json' && file !== '-' && !isStandardOutput(file)) printOne(format, found);
    });

  addCommonVerbs(image, images);
  addSet(image);
  addSharingVerbs(image);
};
