/** The running and the last restores, and the page of one with what it has changed or left out. */

import type { RestoredItem, ShownRestore } from '../../../../proto/rest/cluster/backup-restore.ts';
import { restoreResult } from '../../../../proto/restore-result.ts';
import { all, cluster } from '../api.ts';
import { listProjects } from '../identity/directory.ts';
import { href, type PageProps } from '../router.ts';
import { destructive } from '../ui/action.ts';
import { bytes, dateTime, nameOf, timeAgo, words } from '../ui/format.ts';
import { type Children, element, html } from '../ui/html.ts';
import { byId, list } from '../ui/list.ts';
import { select, useLive } from '../ui/live.ts';
import { detailPage, page, section } from '../ui/page.ts';
import { banner, bar, card, facts, link, twoLines } from '../ui/parts.ts';
import { timeColumn } from '../ui/table.ts';
import { backupTabs, outcome, periodMs, projectName } from './backup.ts';
import { resultBanners } from './result.ts';

const pages: Readonly<Record<string, string>> = { server: 'servers', volume: 'volumes' };

const progress = ({
  step,
  doneBytes,
  totalBytes,
  waitingFor,
}: NonNullable<ShownRestore['progress']>): Children =>
  card(
    'Restore in progress',
    html`<div class="stack tight" role="status">
      ${bar('Restore', doneBytes / totalBytes, 'busy')}
      <small>${step}${totalBytes > 0 && `: ${bytes(Math.min(doneBytes, totalBytes))} of ${bytes(totalBytes)}`}</small>
      ${waitingFor && banner('warning', `Retrying after: ${waitingFor}`)}
    </div>`,
  );

const itemList = (items: readonly RestoredItem[]): Children =>
  list<RestoredItem>({
    live: { value: items },
    noun: 'items',
    isPart: true,
    keyOf: ({ kind, id }) => `${id} ${kind}`,
    columns: [
      {
        title: 'Name in the backup',
        value: nameOf,
        cell: (item) => {
          const path = pages[item.kind];
          return path && item.newId ? link(nameOf(item), path, item.newId) : nameOf(item);
        },
      },
      { title: 'Kind', value: ({ kind }) => words(kind) },
      { title: 'Status', value: ({ status }) => status, cell: ({ status }) => outcome(status) },
    ],
    empty: {
      icon: 'clock',
      title: 'Nothing is restored yet',
      text: 'Each item appears here when it is done.',
    },
  });

const RestorePage = ({ id }: { readonly id: string }): Children =>
  detailPage(
    useLive(() => all({ shown: cluster.call('GET /restores/:id', { id }), projects: listProjects() }), {
      periodMs,
    }),
    { label: 'Recent restores', href: href('restores') },
    ({ shown: { restore }, projects }) => [
      {
        title: `Restore of ${restore.name}`,
        badge: outcome(restore.status),
        actions: [
          destructive(
            'Stop',
            'this restore',
            'What is complete by now stays.',
            () => cluster.call('POST /restores/:id/cancel', { id }),
            {
              when: restore.endedAtMs === null,
            },
          ),
        ],
      },
      resultBanners(restoreResult(restore)),
      restore.warnings.map((text) => banner('warning', text)),
      restore.progress && progress(restore.progress),
      card(
        'Details',
        facts({
          Backup: dateTime(restore.backupAtMs),
          'New name': restore.as ?? undefined,
          Project: projectName(projects, restore.projectId),
          Started: timeAgo(restore.startedAtMs),
          Ended: restore.endedAtMs !== null && timeAgo(restore.endedAtMs),
        }),
      ),
      section('Items', [], itemList(restore.items ?? [])),
    ],
  );

const RestoreList = (): Children => {
  const live = useLive(() => all({ restores: cluster.list('GET /restores'), projects: listProjects() }));
  return page(
    { title: 'Backups', tabs: backupTabs },
    list<ShownRestore>({
      live: select(live, ({ restores }) => restores),
      noun: 'restores',
      keyOf: byId,
      sort: '-Started',
      columns: [
        {
          title: 'Name',
          value: ({ name }) => name,
          cell: ({ id, name, as }) => twoLines(link(name, 'restores', id), as && `As ${as}`),
        },
        { title: 'Status', value: ({ status }) => status, cell: ({ status }) => outcome(status) },
        { title: 'Kind', value: ({ kind }) => words(kind) },
        { title: 'Project', value: ({ projectId }) => projectName(live.value?.projects ?? [], projectId) },
        {
          title: 'Backup',
          value: ({ backupAtMs }) => backupAtMs,
          cell: ({ backupAtMs }) => dateTime(backupAtMs),
        },
        timeColumn('Started', ({ startedAtMs }) => startedAtMs),
      ],
      empty: {
        icon: 'archive',
        title: 'No recent restores',
        text: html`Choose a server, a volume or a bucket under ${link('Restore', 'backup-contents')}.`,
      },
    }),
  );
};

export const RestoresPage = ({ segments: [id] }: PageProps): Children =>
  id ? element(RestorePage, { id }) : element(RestoreList, {});
