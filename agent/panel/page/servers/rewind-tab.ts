/** A server's restore points, which the panel calls snapshots: a timeline, their policy and both ways to roll back. */

import type { RestorePoint, Timeline } from '../../../../proto/rest/cluster/rewind.ts';
import { discards } from '../../../../proto/rest/discards.ts';
import { cluster, compute } from '../api.ts';
import { showResult } from '../backups/result.ts';
import { type Action, allowed, buttons, destructive, perform } from '../ui/action.ts';
import { choices } from '../ui/field.ts';
import { openForm } from '../ui/form.ts';
import { bytes, dateTime, gibibytes, toMs, words } from '../ui/format.ts';
import { type Children, html } from '../ui/html.ts';
import { list } from '../ui/list.ts';
import { useLive } from '../ui/live.ts';
import { banner, card, facts, mono, twoLines, whenLoaded } from '../ui/parts.ts';
import { lockActions, lockColumn } from '../volumes/point-locks.ts';
import { isReady, replicateAction, snapshotAction } from './actions.ts';
import type { Server } from './server.ts';

const rewindAction = (server: Server, point: RestorePoint): Action => {
  const mayReplace = isReady(server, 'ACTIVE', 'SHUTOFF', 'ERROR');
  const inPlace = {
    value: 'self',
    label: `Roll ${server.name} back`,
    detail: 'It is powered off for a moment. The present is kept as a snapshot, so you can undo this.',
  };
  const asCopy = {
    value: 'copy',
    label: 'Make a new server',
    detail: `It gets new addresses and a new instance id, and ${server.name} is left alone.`,
  };
  return {
    label: 'Roll back',
    run: () =>
      openForm(`Roll back to ${dateTime(point.takenAt)}`, {
        fields: [
          { name: 'way', label: 'Where', type: 'cards', options: mayReplace ? [inPlace, asCopy] : [asCopy] },
          { name: 'as', label: 'Name', value: `${server.name}-copy`, isShown: ({ way }) => way === 'copy' },
        ],
        submitLabel: 'Roll back',
        async submit({ as }) {
          const body = { to: point.id, ...(as && { as, newInstance: true }) };
          const { notes } = await cluster.call('POST /servers/:id/rewind', { id: server.id, body });
          showResult(as ? `Creating ${as}.` : `Rolling ${server.name} back.`, notes);
        },
      }),
  };
};

const policyAction = ({ id }: Server, { policy, isDefaultPolicy, project }: Timeline): Action => ({
  label: 'Change schedule',
  run: () =>
    openForm('Schedule of snapshots', {
      fields: [
        {
          name: 'mode',
          label: 'Take snapshots',
          value: isDefaultPolicy ? 'default' : policy === 'off' ? 'off' : 'own',
          options: choices({
            default: `As the project does (${project.policy})`,
            own: 'By its own schedule',
            off: 'Never',
          }),
        },
        {
          name: 'policy',
          label: 'Schedule',
          value: policy === 'off' ? '5m:2h,1h:1d,1d:30d' : policy,
          hint: '5m:2h takes one every 5 minutes and keeps it for 2 hours. Separate tiers with commas.',
          isShown: ({ mode }) => mode === 'own',
        },
      ],
      submitLabel: 'Save',
      submit: ({ mode, policy: tiers }) =>
        cluster.call('PUT /servers/:id/rewind-policy', {
          id,
          body: { policy: mode === 'default' ? null : tiers || 'off' },
        }),
    }),
});

/** Policies thin out with age, so the scale is logarithmic. The list below has the same points for the keyboard. */
const timelineBar = (server: Server, points: readonly RestorePoint[]): Children => {
  const [oldest] = points;
  if (!oldest) return false;
  const depthOf = ({ takenAt }: RestorePoint): number =>
    Math.log1p(Math.max(1_000, Date.now() - toMs(takenAt)) / 600_000);
  const mark = (point: RestorePoint): Children => {
    const [action] = allowed([rewindAction(server, point)]);
    const label = `${dateTime(point.takenAt)}, ${point.kind}`;
    return html`<button key=${point.id} type="button" class=${point.kind} tabindex="-1" title=${label} aria-label=${`Roll back to ${label}`}
      disabled=${!action} style=${{ right: `${(100 * depthOf(point)) / depthOf(oldest)}%` }} onClick=${() => action && perform(action)} />`;
  };
  return html`<div class="timeline" role="group" aria-label="Timeline">
    <div class="marks">${points.map(mark)}</div>
    <small>${dateTime(oldest.takenAt)}</small><small>Now</small>
  </div>`;
};

const needsReplication = (server: Server): Children => [
  'Snapshots need replicated disks, and this server has local ones. Shut it down, and then replicate them here.',
  html`<div class="buttons">${buttons([replicateAction(server)])}</div>`,
];

const summary = (server: Server, timeline: Timeline, isLocal: boolean): Children => {
  const { policy, isDefaultPolicy, nextPointAt, usedBytes, project, problem, points } = timeline;
  const take: Action[] = isLocal ? [] : [{ ...snapshotAction(server), icon: 'plus' }];
  const quota = project.quotaGiB < 0 ? '' : ` of ${gibibytes(project.quotaGiB)}`;
  return html`<div class="stack">
    ${isLocal ? banner('warning', needsReplication(server)) : problem && banner('warning', problem)}
    ${timelineBar(server, points)}
    ${facts({
      Schedule: twoLines(mono(policy), isDefaultPolicy && "The project's default"),
      'Next snapshot': nextPointAt && dateTime(nextPointAt),
      Space: twoLines(bytes(usedBytes), `The project uses ${bytes(project.usedBytes)}${quota}`),
    })}
    <div class="buttons">${buttons([...take, policyAction(server, timeline)])}</div>
  </div>`;
};

export const Rewind = ({ server }: { readonly server: Server }): Children => {
  const { id } = server;
  const live = useLive(() => cluster.call('GET /servers/:id/restore-points', { id }), {
    inputs: [server.status],
  });
  const disks = useLive(() => compute.list('GET /servers/:serverId/shoal-disks', { serverId: id })).value;
  const isLocal = disks?.some(({ storage }) => storage === 'local') ?? false;
  return [
    card(
      'Snapshots',
      whenLoaded(live, (timeline) => summary(server, timeline, isLocal)),
      html`<small>The command line calls them restore points.</small>`,
    ),
    live.value &&
      list<RestorePoint>({
        live: { ...live, value: live.value.points },
        noun: 'snapshots',
        isPart: true,
        keyOf: (point) => point.id,
        sort: '-Taken',
        columns: [
          { title: 'Taken', value: (point) => toMs(point.takenAt), cell: (point) => dateTime(point.takenAt) },
          { title: 'Kind', value: ({ kind }) => (kind === 'undo' ? 'Before a rollback' : words(kind)) },
          {
            title: 'Expires',
            value: (point) => toMs(point.expiresAt),
            cell: (point) => dateTime(point.expiresAt),
          },
          lockColumn,
        ],
        actions: (point) => [
          rewindAction(server, point),
          ...lockActions({ kind: 'server', id }, point),
          destructive(
            'Delete',
            `the snapshot of ${dateTime(point.takenAt)}`,
            discards['cluster.deleteServerPoint'],
            () => cluster.call('DELETE /servers/:id/restore-points/:pointId', { id, pointId: point.id }),
            { when: !point.lockedUntil },
          ),
        ],
        empty: {
          icon: 'clock',
          title: 'No snapshots',
          text: 'Set a schedule, or take one before a risky change.',
        },
      }),
  ];
};
