/** A server's history, and how a command follows its own request in it. */

import { ShoalError } from '../../proto/error.ts';
import type { InstanceAction } from '../../proto/rest/compute/history.ts';
import type { Client } from '../client.ts';
import { unlessMissing } from '../resource/kind.ts';
import { servers } from './servers.ts';

const showAction = async (api: Client, serverId: string, requestId: string): Promise<InstanceAction> =>
  (await api.compute.call('GET /servers/:serverId/os-instance-actions/:requestId', { serverId, requestId }))
    .instanceAction;

/** The newest first. Those that failed come with their reason. */
export const historyOf = async (
  api: Client,
  id: string,
): Promise<(InstanceAction & { reason?: string })[]> => {
  const { instanceActions } = await api.compute.call('GET /servers/:serverId/os-instance-actions', {
    serverId: id,
  });
  const rows = [];
  for (const row of instanceActions) {
    const reason = row.message && (await showAction(api, id, row.request_id)).events?.[0]?.details;
    rows.push(reason ? { ...row, reason } : row);
  }
  return rows;
};

/** Goes by the server's task if the request is not in the history, as when that could not be written. */
const pendingRequest = async (api: Client, id: string, requestId: string): Promise<string | undefined> => {
  const { status, fault, 'OS-EXT-STS:task_state': task } = await servers.show(api, id);
  const listed = await showAction(api, id, requestId).catch(unlessMissing);
  const event = listed?.events?.[0];
  if (event?.result === 'Success') return undefined;
  if (event?.result === 'Error') {
    const now = await servers.show(api, id);
    const reason = event.details ?? now.fault?.message ?? '';
    throw new ShoalError('CONFLICT', `The action failed, and the server is ${now.status}. ${reason}`.trim());
  }
  if (status === 'UNKNOWN')
    throw new ShoalError('CONFLICT', "The action is not done, and the server's host is down.");
  if (task) return `the server's task is ${task}`;
  if (status === 'ERROR')
    throw new ShoalError(
      'CONFLICT',
      `The action failed, and the server is ERROR. ${fault?.message ?? ''}`.trim(),
    );
  // Agents of earlier releases never end a confirmation.
  return listed && listed.action !== 'confirmResize'
    ? `the server's host is doing ${listed.action}`
    : undefined;
};

export interface Requested {
  readonly answer: object;
  /** Why the work is not done yet. Throws if it has failed. */
  pending(): Promise<string | undefined>;
}

/** Follows a request that was sent for this server. */
export const follow = async (api: Client, id: string, sent: Promise<Response>): Promise<Requested> => {
  const response = await sent;
  const requestId = response.headers.get('x-openstack-request-id') ?? 'unknown';
  return {
    answer: JSON.parse((await response.text()) || '{}'),
    pending: () => pendingRequest(api, id, requestId),
  };
};

export const act = (api: Client, id: string, body: Readonly<Record<string, unknown>>): Promise<Requested> =>
  follow(api, id, api.compute.send('POST /servers/:serverId/action', { serverId: id, body }));
