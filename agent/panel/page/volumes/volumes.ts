/** The volumes of the project, and the page of one. */
import { discards } from '../../../../proto/rest/discards.ts';
import { all, cinder, inProject } from '../api.ts';
import { listServerNames } from '../lookups.ts';
import { href, type PageProps } from '../router.ts';
import type { Named } from '../session.ts';
import { type Action, destructive, forEach } from '../ui/action.ts';
import { dateTime, gibibytes, nameIn, nameOf, plural, words } from '../ui/format.ts';
import { type Children, element } from '../ui/html.ts';
import { byId, list } from '../ui/list.ts';
import { select, useLive } from '../ui/live.ts';
import { detailPage, page, section } from '../ui/page.ts';
import { banner, card, facts, lines, link, mono, status, twoLines } from '../ui/parts.ts';
import { numberColumn, timeColumn } from '../ui/table.ts';
import { OrphanedPoints } from './point-locks.ts';
import { SnapshotList } from './snapshots.ts';
import { listVolumes, projectOf, type Volume, volumeTabs } from './volume.ts';
import { createAction, deleteVolume, isDeletable, volumeActions } from './volume-actions.ts';

const attachments = (volume: Volume, servers: readonly Named[]): Children =>
  lines(
    volume.attachments.flatMap(({ server_id, device }) =>
      server_id ? [twoLines(link(nameIn(servers, server_id), 'servers', server_id), device)] : [],
    ),
  );

const bulkActions = (volumes: readonly Volume[]): Action[] => {
  const some = volumes.filter(isDeletable);
  const effect = `${some.map(nameOf).join(', ')}. For each: ${discards['volume.deleteVolume']}`;
  return [
    destructive('Delete', plural(some.length, 'volume'), effect, () => forEach(some, nameOf, deleteVolume), {
      when: some.length > 0,
    }),
  ];
};

const VolumeList = (): Children => {
  const live = useLive(() => all({ volumes: listVolumes(), servers: listServerNames() }));
  const servers = live.value?.servers ?? [];
  return page(
    { title: 'Volumes', tabs: volumeTabs, actions: [createAction] },
    list<Volume>({
      live: select(live, ({ volumes }) => volumes),
      noun: 'volumes',
      keyOf: byId,
      columns: [
        {
          title: 'Name',
          value: nameOf,
          cell: (volume) => twoLines(link(nameOf(volume), 'volumes', volume.id), volume.description),
        },
        { title: 'Status', value: (volume) => volume.status, cell: (volume) => status(volume.status) },
        {
          title: 'Attached to',
          value: (volume) =>
            volume.attachments.map(({ server_id }) => nameIn(servers, server_id ?? '')).join(),
          cell: (volume) => attachments(volume, servers),
        },
        numberColumn('Size', (volume) => volume.size, gibibytes),
        timeColumn('Created', (volume) => volume.created_at),
      ],
      filters: [{ title: 'Status', value: (volume) => words(volume.status) }],
      actions: volumeActions,
      bulkActions,
      empty: {
        icon: 'volume',
        title: 'No volumes yet',
        text: 'A volume is a replicated disk that outlives its server. Create one, then attach it.',
        action: createAction,
      },
    }),
    element(OrphanedPoints, { kind: 'volume' }),
  );
};

const VolumePage = ({ id }: { readonly id: string }): Children => {
  const live = useLive(async () => {
    const { volume } = await cinder.call('GET /volumes/:id', { id });
    return all({
      volume,
      servers: listServerNames(inProject(projectOf(volume))),
      messages: cinder.list('GET /messages', { query: { resource_uuid: id } }),
    });
  });
  return detailPage(live, { label: 'Volumes', href: href('volumes') }, ({ volume, servers, messages }) => [
    {
      title: nameOf(volume),
      badge: status(volume.status),
      summary: volume.description,
      actions: volumeActions(volume).slice(0, 3),
      moreActions: volumeActions(volume).slice(3),
    },
    volume.status.startsWith('error') && messages[0] && banner('bad', messages[0].user_message),
    card(
      'Details',
      facts({
        Size: gibibytes(volume.size),
        'Attached to': attachments(volume, servers),
        'In the guest, unless restored':
          volume.attachments.length > 0 && mono(`/dev/disk/by-id/virtio-${id.slice(0, 20)}`),
        Bootable: volume.bootable === 'true' ? 'Yes' : 'No',
        Created: dateTime(volume.created_at),
        ID: mono(id),
      }),
    ),
    section('Snapshots', [], element(SnapshotList, { volume })),
  ]);
};

export const VolumesPage = ({ segments: [id] }: PageProps): Children =>
  id ? element(VolumePage, { id }) : element(VolumeList, {});
