/** The servers, volumes and buckets in one backup. */

import type { BackupChoice } from '../../../../proto/rest/cluster/backup-restore.ts';
import { all, cluster } from '../api.ts';
import { listProjects } from '../identity/directory.ts';
import { href, navigate, setQuery, useQuery } from '../router.ts';
import { dateTime, nameOf, words } from '../ui/format.ts';
import { type Children, html } from '../ui/html.ts';
import { list } from '../ui/list.ts';
import { useLive } from '../ui/live.ts';
import { page } from '../ui/page.ts';
import { banner, link } from '../ui/parts.ts';
import { backupTabs, projectName } from './backup.ts';
import { type Contents, openRestore, type Saved } from './restore-form.ts';
import { resultBanners } from './result.ts';

/** Each listing reads from every target, which a provider may charge for. */
const periodMs = 300_000;

const backupChooser = ({ backups, backup }: Contents): Children =>
  html`<select aria-label="Backup" value=${backup} onChange=${(event: Event) => setQuery({ backup: (event.currentTarget as HTMLSelectElement).value })}>
    ${backups.map(({ id, startedAtMs, isComplete }) => html`<option key=${id} value=${id}>Backup of ${dateTime(startedAtMs)}${isComplete === false && ' (incomplete)'}</option>`)}
  </select>`;

export const ContentsPage = (): Children => {
  const query = useQuery();
  const choice: BackupChoice = Object.fromEntries(
    [...query].filter(([name]) => ['target', 'cluster', 'backup'].includes(name)),
  );
  const live = useLive(
    () =>
      all({ contents: cluster.call('GET /backup-contents', { query: choice }), projects: listProjects() }),
    { periodMs, inputs: [JSON.stringify(choice)] },
  );
  // Until the chosen backup has loaded, the items of the one before must not be offered.
  const isChosen = !choice.backup || choice.backup === live.value?.contents.backup;
  const { contents, projects = [] } = (isChosen && live.value) || {};
  const owner = ({ projectId }: Saved): string => projectName(projects, projectId);
  return page(
    { title: 'Backups', tabs: backupTabs },
    contents?.warnings.map((text) => banner('warning', text)),
    resultBanners(contents?.result),
    list<Saved>({
      live: { value: contents?.items, error: live.error },
      noun: 'contents',
      keyOf: ({ kind, id, projectId }) => `${id} ${kind} ${projectId}`,
      columns: [
        { title: 'Name', value: nameOf },
        { title: 'Kind', value: ({ kind }) => words(kind) },
        { title: 'Project', value: owner },
      ],
      filters: [
        { title: 'Kind', value: ({ kind }) => words(kind) },
        { title: 'Project', value: owner },
      ],
      controls: contents?.backup && backupChooser(contents),
      actions: (item) => [
        {
          label: 'Restore',
          run: () =>
            contents && openRestore(item, choice, contents, projects, (id) => navigate(href('restores', id))),
        },
      ],
      empty: {
        icon: 'archive',
        title: contents?.backup ? 'Nothing to restore' : 'No backups',
        text: contents?.backup
          ? 'This backup has no servers, volumes or buckets.'
          : html`Add a target and back up under ${link('Targets', 'backup-targets')}.`,
      },
    }),
  );
};
