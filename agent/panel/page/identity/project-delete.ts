/** Deleting a project with what it owns, and the deleted projects that have left something. */

import { countsText, countText, runPurge } from '../../../../proto/project-purge.ts';
import type { DeletedProject, ResourceGroup } from '../../../../proto/rest/cluster/project.ts';
import { discards } from '../../../../proto/rest/discards.ts';
import { cluster, keystone } from '../api.ts';
import { ApiError, hasStatus, ignoreNotFound } from '../call.ts';
import { href, navigate } from '../router.ts';
import { createStore, type Store, useStore } from '../store.ts';
import type { Action } from '../ui/action.ts';
import { openForm } from '../ui/form.ts';
import { type Children, element, html } from '../ui/html.ts';
import { byId, list } from '../ui/list.ts';
import { select, useLive } from '../ui/live.ts';
import { section } from '../ui/page.ts';
import { twoLines } from '../ui/parts.ts';

const purge = (id: string, progress: Store<string>): Promise<void> =>
  runPurge({
    pass: () => cluster.call('POST /deleted-projects/:project/purge', { project: id }),
    isTransient: (error) => error instanceof ApiError && [0, 429, 502, 503, 504].includes(error.status),
    onProgress: (remaining) => progress.set(countsText(remaining)),
  }).finally(() => progress.set(''));

const Progress = ({ store }: { readonly store: Store<string> }): Children => {
  const left = useStore(store);
  return left && html`<p role="status">Left: ${left}</p>`;
};

const resourceList = (groups: readonly ResourceGroup[]): Children =>
  html`<ul>${groups.map(
    (group) =>
      html`<li key=${group.kind}><strong>${countText(group)}</strong>${': '}${group.items.map(({ id, name }) => name || id).join(', ')}${group.count > group.items.length ? ', …' : ''}</li>`,
  )}</ul>`;

const openDeletion = async (id: string, name: string, isDeleted: boolean): Promise<void> => {
  // A domain's manager may delete a project but not see into it.
  const owned = await cluster
    .list('GET /projects/:project/resources', { project: id })
    .catch((error: unknown) => {
      if (isDeleted || !hasStatus(error, 403)) throw error;
    });
  const progress = createStore('');
  const ownsSome = !!owned?.length;
  const effect = isDeleted
    ? `The project is already deleted. ${discards['cluster.purgeProject']}`
    : 'Its members lose their roles, and its URLs stop working.';
  openForm(`${isDeleted ? 'Purge' : 'Delete'} ${name}?`, {
    intro: html`<p>${effect} This cannot be undone.</p>${ownsSome && html`<p>It owns:</p>${resourceList(owned)}`}`,
    fields: [
      {
        name: 'purge',
        type: 'checkbox',
        label: 'Delete all that it owns',
        hint: `${discards['cluster.purgeProject']} Otherwise its servers keep running and its data stays, until you purge it.`,
        isShown: () => ownsSome && !isDeleted,
      },
    ],
    footer: () => element(Progress, { store: progress }),
    submitLabel: isDeleted ? 'Purge' : 'Delete',
    isDestructive: true,
    async submit(values) {
      // After a purge that failed, the project is gone already.
      if (!isDeleted)
        await keystone.call('DELETE /projects/:projectId', { projectId: id }).catch(ignoreNotFound);
      if (isDeleted || values.purge) await purge(id, progress);
      navigate(href('projects'));
    },
  });
};

export const deleteAction = (
  { id, name }: { readonly id: string; readonly name: string },
  when: boolean,
): Action => ({
  label: 'Delete',
  isDestructive: true,
  when,
  run: () => openDeletion(id, name, false),
});

export const DeletedProjects = (): Children => {
  const live = useLive(() => cluster.list('GET /deleted-projects'));
  const withLeftovers = select(live, (projects) => projects.filter(({ left }) => left.length > 0));
  if (!withLeftovers.value?.length) return null;
  return section(
    'Deleted projects that left resources',
    [],
    list<DeletedProject>({
      live: withLeftovers,
      noun: 'deleted projects',
      isPart: true,
      keyOf: byId,
      columns: [
        {
          title: 'Name',
          value: ({ id, name }) => name ?? id,
          cell: ({ id, name }) => twoLines(name ?? 'Name unknown', id),
        },
        { title: 'Left', value: ({ left }) => countsText(left) },
      ],
      actions: ({ id, name }) => [
        { label: 'Purge', isDestructive: true, run: () => openDeletion(id, name ?? id, true) },
      ],
      empty: { icon: 'project', title: 'Nothing is left', text: '' },
    }),
  );
};
