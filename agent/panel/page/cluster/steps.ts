/** The parts that the progress of a drain and of a maintenance share. */
import type { ServerMoveState } from '../../../../proto/rest/cluster/host.ts';
import { type Children, html } from '../ui/html.ts';
import { link, status } from '../ui/parts.ts';

export const step = (isDone: boolean, title: string, content: Children): Children =>
  html`<li class=${isDone ? 'done' : undefined}><div><strong>${title}</strong>${content}</div></li>`;

export const moveLines = (servers: readonly ServerMoveState[]): Children =>
  servers.map(
    ({ id, name, state, reason }) =>
      html`<p key=${id}>${link(name, 'servers', id)} ${status(state)} ${reason && html`<small>${reason}</small>`}</p>`,
  );
