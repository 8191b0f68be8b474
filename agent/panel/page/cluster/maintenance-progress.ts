/** How far the maintenance of a host is, or the return of its servers afterwards. */
import type { Host, HostMoves } from '../../../../proto/rest/cluster/host.ts';
import { type Children, html } from '../ui/html.ts';
import { useLive } from '../ui/live.ts';
import { card, whenLoaded } from '../ui/parts.ts';
import { isUp, showMoves } from './host.ts';
import { moveLines, step } from './steps.ts';

const periodMs = 2_000;

const adviceOf = (host: Host, { servers, hazard }: HostMoves): string => {
  if (!isUp(host)) return 'The host is down. Its data waits for it.';
  if (servers.some(({ state }) => state === 'blocked')) return 'Stop or migrate the blocked servers first.';
  if (servers.some(({ state }) => state !== 'staying')) return 'Wait until its servers have moved.';
  return hazard ? `Do not reboot it now: ${hazard}.` : 'The host is safe to reboot. Its data stays in place.';
};

const maintenanceSteps = (host: Host, moves: HostMoves): Children => {
  const isEmpty = moves.servers.every(({ state }) => state === 'staying');
  return html`<ol class="steps">
    ${step(isEmpty, 'Move its servers', html`${isEmpty && html`<small>No server runs on it.</small>`}${moveLines(moves.servers)}`)}
    ${step(false, 'Reboot it, then end the maintenance', html`<small role="status">${adviceOf(host, moves)}</small>`)}
  </ol>`;
};

export const MaintenanceProgress = ({ host }: { readonly host: Host }): Children => {
  const live = useLive(() => showMoves(host), { periodMs, inputs: [host.maintenance?.atMs] });
  if (host.maintenance)
    return card(
      `Maintenance, begun by ${host.maintenance.by}`,
      whenLoaded(live, (moves) => moves.goal !== 'return' && maintenanceSteps(host, moves)),
    );
  const returning = live.value?.goal === 'return' ? live.value.servers : [];
  return returning.length > 0 && card('Servers coming back from maintenance', moveLines(returning));
};
