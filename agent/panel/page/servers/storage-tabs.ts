/** A server's volumes, and the images that were saved of it. */
import { discards } from '../../../../proto/rest/discards.ts';
import { type Image, listImages } from '../images/image.ts';
import { deleteImageAction, launchFromAction } from '../images/image-actions.ts';
import { type Action, destructive } from '../ui/action.ts';
import { optionsOf } from '../ui/field.ts';
import { openForm } from '../ui/form.ts';
import { bytes, gibibytes, nameOf } from '../ui/format.ts';
import type { Children } from '../ui/html.ts';
import { byId, list } from '../ui/list.ts';
import { useLive } from '../ui/live.ts';
import { section } from '../ui/page.ts';
import { link, mono, status } from '../ui/parts.ts';
import { numberColumn, timeColumn } from '../ui/table.ts';
import {
  attachedVolumes,
  attachVolume,
  createVolume,
  listVolumes,
  sizeField,
  type Volume,
  waitUntilAvailable,
} from '../volumes/volume.ts';
import { volumeActions } from '../volumes/volume-actions.ts';
import { rebuild } from './action-forms.ts';
import { isReady, mayRebuild, saveImageAction } from './actions.ts';
import { isOwn, type Server } from './server.ts';

const openAttach = async (server: Server): Promise<void> => {
  const available = (await listVolumes(server.tenant_id)).filter((volume) => volume.status === 'available');
  // A new volume would belong to the admin's project.
  const fresh = isOwn(server) ? [{ value: '', label: 'A new, empty volume' }] : [];
  if (available.length + fresh.length === 0) throw new Error("The server's project has no available volume.");
  const isNew = ({ volume }: { readonly volume: string }): boolean => volume === '';
  // If the attachment fails, the next try must not create a second volume.
  let created: string | undefined;
  openForm(`Attach a volume to ${server.name}`, {
    fields: [
      {
        name: 'volume',
        label: 'Volume',
        options: [...optionsOf(available), ...fresh],
      },
      { name: 'name', label: 'Name', value: `${server.name}-data`, isShown: isNew },
      { ...sizeField(10, 1), isShown: isNew },
    ],
    submitLabel: 'Attach',
    async submit({ volume, name, size }) {
      if (volume !== '') return attachVolume(server.id, volume);
      created ??= await createVolume({ name, size: Number(size) });
      await waitUntilAvailable(created);
      return attachVolume(server.id, created);
    },
  });
};

export const Volumes = ({ server }: { readonly server: Server }): Children => {
  const ids = server['os-extended-volumes:volumes_attached'].map(byId);
  const live = useLive(() => attachedVolumes(server), { inputs: [ids.join()] });
  const deviceOf = (volume: Volume): string => volume.attachments[0]?.device ?? '';
  const attach: Action = {
    label: 'Attach volume',
    icon: 'plus',
    when: isReady(server, 'ACTIVE', 'PAUSED', 'SHUTOFF', 'VERIFY_RESIZE', 'SHELVED', 'SHELVED_OFFLOADED'),
    run: () => openAttach(server),
  };
  return section(
    'Attached volumes',
    [attach],
    list<Volume>({
      live,
      noun: 'volumes',
      isPart: true,
      keyOf: byId,
      columns: [
        { title: 'Name', value: nameOf, cell: (volume) => link(nameOf(volume), 'volumes', volume.id) },
        { title: 'Status', value: (volume) => volume.status, cell: (volume) => status(volume.status) },
        { title: 'Device', value: deviceOf, cell: (volume) => mono(deviceOf(volume)) },
        numberColumn('Size', (volume) => volume.size, gibibytes),
      ],
      actions: volumeActions,
      empty: {
        icon: 'volume',
        title: 'No volumes attached',
        text: 'Attach a volume for data that should outlive the server.',
      },
    }),
  );
};

export const SavedImages = ({ server }: { readonly server: Server }): Children =>
  section(
    'Saved images',
    [{ ...saveImageAction(server), icon: 'plus' }],
    list<Image>({
      live: useLive(() => listImages({ instance_uuid: server.id })),
      noun: 'images',
      isPart: true,
      keyOf: byId,
      sort: '-Saved',
      columns: [
        { title: 'Name', value: nameOf, cell: (image) => link(nameOf(image), 'images', image.id) },
        { title: 'Status', value: (image) => image.status, cell: (image) => status(image.status) },
        numberColumn('Size', (image) => image.size ?? 0, bytes),
        timeColumn('Saved', (image) => image.created_at),
      ],
      actions: (image) => [
        launchFromAction(image),
        destructive(
          'Restore',
          nameOf(image),
          `All changes to ${server.name} since the image was saved are lost. ${discards['compute.actOnServer:rebuild']}`,
          () => rebuild(server, image.id),
          { when: image.status === 'active' && mayRebuild(server) && server.image !== '' },
        ),
        deleteImageAction(image),
      ],
      empty: {
        icon: 'image',
        title: 'No saved images',
        text: 'An image is a copy of the root disk that outlives the server. New servers can be launched from it.',
      },
    }),
  );
