/** How far the maintenance of a host is, or the return of its servers afterwards. */
import type { Host, ServerMoveState } from '../../../../proto/rest/cluster/host.ts';
import { type Children, html } from '../ui/html.ts';
import { useLive } from '../ui/live.ts';
import { card, whenLoaded } from '../ui/parts.ts';
import { isUp, showMoves } from './host.ts';
import { moveLines, step } from './steps.ts';

const periodMs = 2_000;

const maintenanceSteps = (host: Host, servers: readonly ServerMoveState[]): Children => {
  const isEmpty = servers.every(({ state }) => state === 'staying');
  const advice = servers.some(({ state }) => state === 'blocked')
    ? 'Stop or migrate the blocked servers first.'
    : 'Wait until its servers have moved.';
  return html`<ol class="steps">
    ${step(isEmpty, 'Move its servers', html`${isEmpty && html`<small>No server runs on it.</small>`}${moveLines(servers)}`)}
    ${step(
      false,
      'Reboot it, then end the maintenance',
      html`<small role="status">${!isUp(host) ? 'The host is down. Its data waits for it.' : isEmpty ? 'The host is safe to reboot. Its data stays in place.' : advice}</small>`,
    )}
  </ol>`;
};

export const MaintenanceProgress = ({ host }: { readonly host: Host }): Children => {
  const live = useLive(() => showMoves(host), { periodMs, inputs: [host.maintenance?.atMs] });
  if (host.maintenance)
    return card(
      `Maintenance, begun by ${host.maintenance.by}`,
      whenLoaded(live, ({ goal, servers }) => goal !== 'return' && maintenanceSteps(host, servers)),
    );
  const returning = live.value?.goal === 'return' ? live.value.servers : [];
  return returning.length > 0 && card('Servers coming back from maintenance', moveLines(returning));
};
