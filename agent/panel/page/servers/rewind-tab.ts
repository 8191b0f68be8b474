/** A server's restore points on a timeline, with their policy and both ways to rewind. */
import type { RestorePoint, Timeline } from '../../../../proto/rest/cluster/rewind.ts';
import { cluster } from '../api.ts';
import { type Action, allowed, buttons, destructive, perform } from '../ui/action.ts';
import { choices } from '../ui/field.ts';
import { openForm } from '../ui/form.ts';
import { bytes, dateTime, gibibytes, toMs, words } from '../ui/format.ts';
import { type Children, html } from '../ui/html.ts';
import { list } from '../ui/list.ts';
import { useLive } from '../ui/live.ts';
import { banner, card, facts, mono, twoLines, whenLoaded } from '../ui/parts.ts';
import { showSuccess } from '../ui/toast.ts';
import { isReady } from './actions.ts';
import type { Server } from './server.ts';

const rewindAction = (server: Server, point: RestorePoint): Action => {
  const mayReplace = isReady(server, 'ACTIVE', 'SHUTOFF', 'ERROR');
  const inPlace = {
    value: 'self',
    label: `Rewind ${server.name}`,
    detail: 'It is powered off for a moment. The present is kept as a point, so you can undo this.',
  };
  const asCopy = {
    value: 'copy',
    label: 'Make a new server',
    detail: `It gets new addresses and a new instance id, and ${server.name} is left alone.`,
  };
  return {
    label: 'Rewind',
    run: () =>
      openForm(`Rewind to ${dateTime(point.takenAt)}`, {
        fields: [
          { name: 'way', label: 'Where', type: 'cards', options: mayReplace ? [inPlace, asCopy] : [asCopy] },
          { name: 'as', label: 'Name', value: `${server.name}-copy`, isShown: ({ way }) => way === 'copy' },
        ],
        submitLabel: 'Rewind',
        async submit({ as }) {
          const body = { to: point.id, ...(as && { as, newInstance: true }) };
          const { notes } = await cluster.call('POST /servers/:id/rewind', { id: server.id, body });
          showSuccess([as ? `Creating ${as}.` : `Rewinding ${server.name}.`, ...notes].join(' '));
        },
      }),
  };
};

const policyAction = ({ id }: Server, { policy, isDefaultPolicy, project }: Timeline): Action => ({
  label: 'Change policy',
  run: () =>
    openForm('Policy of restore points', {
      fields: [
        {
          name: 'mode',
          label: 'Take points',
          value: isDefaultPolicy ? 'default' : policy === 'off' ? 'off' : 'own',
          options: choices({
            default: `As the project does (${project.policy})`,
            own: 'By its own policy',
            off: 'Never',
          }),
        },
        {
          name: 'policy',
          label: 'Policy',
          value: policy === 'off' ? '5m:2h,1h:1d,1d:30d' : policy,
          hint: '5m:2h takes a point every 5 minutes and keeps it for 2 hours. Separate tiers with commas.',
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
    return html`<button key=${point.id} type="button" class=${point.kind} tabindex="-1" title=${label} aria-label=${`Rewind to ${label}`}
      disabled=${!action} style=${{ right: `${(100 * depthOf(point)) / depthOf(oldest)}%` }} onClick=${() => action && perform(action)} />`;
  };
  return html`<div class="timeline" role="group" aria-label="Timeline">
    <div class="marks">${points.map(mark)}</div>
    <small>${dateTime(oldest.takenAt)}</small><small>Now</small>
  </div>`;
};

const summary = (server: Server, timeline: Timeline): Children => {
  const { policy, isDefaultPolicy, nextPointAt, usedBytes, project, problem, points } = timeline;
  const take = () => cluster.call('POST /servers/:id/restore-points', { id: server.id, body: {} });
  const quota = project.quotaGiB < 0 ? '' : ` of ${gibibytes(project.quotaGiB)}`;
  return html`<div class="stack">
    ${problem && banner('warning', problem)}
    ${timelineBar(server, points)}
    ${facts({
      Policy: twoLines(mono(policy), isDefaultPolicy && "The project's default"),
      'Next point': nextPointAt && dateTime(nextPointAt),
      Space: twoLines(bytes(usedBytes), `The project uses ${bytes(project.usedBytes)}${quota}`),
    })}
    <div class="buttons">${buttons([{ label: 'Take a point', icon: 'plus', run: take }, policyAction(server, timeline)])}</div>
  </div>`;
};

export const Rewind = ({ server }: { readonly server: Server }): Children => {
  const { id } = server;
  const live = useLive(() => cluster.call('GET /servers/:id/restore-points', { id }), {
    inputs: [server.status],
  });
  return [
    card(
      'Restore points',
      whenLoaded(live, (timeline) => summary(server, timeline)),
    ),
    live.value &&
      list<RestorePoint>({
        live: { ...live, value: live.value.points },
        noun: 'points',
        isPart: true,
        keyOf: (point) => point.id,
        sort: '-Taken',
        columns: [
          { title: 'Taken', value: (point) => toMs(point.takenAt), cell: (point) => dateTime(point.takenAt) },
          { title: 'Kind', value: ({ kind }) => (kind === 'undo' ? 'Before a rewind' : words(kind)) },
          {
            title: 'Expires',
            value: (point) => toMs(point.expiresAt),
            cell: (point) => dateTime(point.expiresAt),
          },
          { title: 'ID', value: (point) => point.id, cell: (point) => mono(point.id) },
        ],
        actions: (point) => [
          rewindAction(server, point),
          destructive(
            'Delete',
            `the point of ${dateTime(point.takenAt)}`,
            'You can no longer return to it.',
            () => cluster.call('DELETE /servers/:id/restore-points/:pointId', { id, pointId: point.id }),
          ),
        ],
        empty: {
          icon: 'clock',
          title: 'No restore points',
          text: 'Set a policy, or take a point before a risky change.',
        },
      }),
  ];
};
