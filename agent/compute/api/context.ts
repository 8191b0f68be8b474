/** What the handlers of compute share. */

import type { TSchema } from 'typebox';
import { ShoalError } from '../../../proto/error.ts';
import type { CreateServer } from '../../../proto/rest/compute/server.ts';
import type { VersionRange } from '../../../proto/rest/compute/versions.ts';
import type { Route } from '../../../proto/rest/route.ts';
import {
  type ApiAnswer,
  type ApiRequest,
  actorOf,
  isAdmin,
  type Principal,
  principalOf,
} from '../../http/port.ts';
import type { Journal } from '../../journal/port.ts';
import type { Members } from '../../membership/port.ts';
import type { Caller, Network } from '../../network/port.ts';
import type { Consoles } from '../console/consoles.ts';
import type { Flavors } from '../flavors.ts';
import type { KeyPairs } from '../key-pair/key-pairs.ts';
import type { Moves } from '../move/moves.ts';
import type { Created } from '../server/create-server.ts';
import { asObserved } from '../server/host-status.ts';
import type { Interfaces } from '../server/interfaces.ts';
import { portsOf } from '../server/server-ports.ts';
import { projectOf, type Servers } from '../server/servers.ts';
import type { ServerWithPorts } from './addresses.ts';
import type { Microversion } from './microversion.ts';
import type { Viewer } from './server-view.ts';

export interface Context {
  readonly members: Members;
  readonly journal: Journal;
  readonly servers: Servers;
  readonly consoles: Consoles;
  readonly interfaces: Interfaces;
  readonly moves: Moves;
  readonly network: Network;
  readonly flavors: Flavors;
  readonly keyPairs: KeyPairs;
  create(principal: Principal, body: CreateServer, signal: AbortSignal): Promise<Created>;
}

export type Serve<R extends Route = Route> = (
  context: Context,
  request: ApiRequest<R>,
  version: Microversion,
) => Promise<ApiAnswer>;

export const viewerOf = (context: Context, request: ApiRequest): Viewer => ({
  origin: request.origin,
  isAdmin: isAdmin(principalOf(request)),
  members: context.members,
});

/** The router gives each name of a path a value. */
export const param = (request: ApiRequest, name: string): string => request.params[name] ?? '';

/** One action on a server. `value` is what the body has under the action's name. */
export type Act<Value = unknown> = (
  context: Context,
  request: ApiRequest,
  value: Value,
  version: Microversion,
) => Promise<ApiAnswer>;

/** An entry of the table in `serve-action.ts`. Outside its range of microversions the action answers 404. */
export interface Action extends VersionRange {
  readonly run: Act<never>;
  /** Of the value under the action's name. Absent: any value. */
  readonly body?: TSchema;
  readonly isAdminOnly?: boolean;
  /** Members may do it to a locked server. Admins may do everything. */
  readonly ignoresLock?: boolean;
  /** Its name in `os-instance-actions`. Absent: it is not listed there. */
  readonly listedAs?: string;
}

export const textArgument = (value: unknown, name: string): string => {
  const text = (value as Record<string, unknown> | null)?.[name];
  if (typeof text === 'string' && text.trim() !== '' && text.length <= 255) return text;
  throw new ShoalError('BAD_REQUEST', `The action needs "${name}", a text of 1 to 255 characters`);
};

/** Who calls the Network service. An admin who works on another project's resource acts in that project. */
export const callerOf = (request: ApiRequest, resource?: { readonly projectId: string }): Caller => ({
  projectId: resource?.projectId ?? projectOf(principalOf(request)),
  isAdmin: isAdmin(principalOf(request)),
});

/** The server that the path names, as clients see it. */
export const serverOf = async (context: Context, request: ApiRequest): Promise<ServerWithPorts> => {
  const server = await context.servers.show(principalOf(request), param(request, 'serverId'));
  return { ...asObserved(context.members, server), ports: await portsOf(context.network.ports, server) };
};

/** An accepted change, for the journal. */
export const record = (
  { journal }: Context,
  request: ApiRequest,
  action: string,
  target: string,
  detail?: Record<string, unknown>,
): void => {
  journal.append({
    requestId: request.requestId,
    actor: actorOf(principalOf(request)),
    action,
    target,
    outcome: 'accepted',
    ...(detail && { detail }),
  });
};
