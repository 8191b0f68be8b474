/** The one way by which a request changes a server: decided and applied in one compare-and-set, then made known. */
import { ShoalError } from '../../../proto/error.ts';
import { isAdmin, type Principal } from '../../http/port.ts';
import type { Members } from '../../membership/port.ts';
import type { Runtime } from '../../runtime/ports.ts';
import type { HostCalls } from '../calls/host-calls.ts';
import type { History } from '../record/history.ts';
import { hostStatusOf, mayLeaveLiveHost } from '../record/host-status.ts';
import { openRequestFor, type Subject, taskNumberOf, type Work, withRequest } from '../record/outcomes.ts';
import type { Records } from '../record/records.ts';
import type { Server } from '../record/server.ts';
import { type ActionName, type Rule, refusalOf, rules } from '../record/state-table.ts';

/** An API request is one. */
export interface Asker {
  readonly requestId: string;
  /** Absent if the cluster acts by itself. */
  readonly principal?: Principal | null | undefined;
}

export interface SubmitParts {
  readonly runtime: Runtime;
  readonly records: Records;
  readonly members: Pick<Members, 'get'>;
  readonly hosts: Pick<HostCalls, 'poke'>;
  readonly history: Pick<History, 'add'>;
}

export interface Submission {
  readonly asker: Asker;
  readonly action: ActionName;
  /** The work that it ends with, if that is no task. */
  readonly awaits?: Subject | undefined;
}

export const missingServer = (id: string): ShoalError =>
  new ShoalError('NOT_FOUND', `Instance ${id} could not be found.`);

/** Throws the refusal. On its own, it serves actions that leave the record alone, and spares others useless work. */
export const requireAllowed = (
  members: SubmitParts['members'],
  { principal }: Pick<Asker, 'principal'>,
  server: Server,
  action: ActionName,
): void => {
  const host =
    action === 'evacuate' && mayLeaveLiveHost(members, server) ? 'down' : hostStatusOf(members, server);
  const circumstances = { isAdmin: !principal || isAdmin(principal), host } as const;
  const refusal = refusalOf(server, action, circumstances);
  if (refusal) throw refusal;
};

/** Adds an instance action. Without `work`, it is done. */
export const listAction = (
  { history, runtime }: Pick<SubmitParts, 'history' | 'runtime'>,
  { requestId, principal }: Asker,
  server: Server,
  name: string,
  work?: Work,
): Promise<void> =>
  history.add(server.id, {
    ...{ kind: 'action', name, requestId, atMs: runtime.clock.wallMs(), host: server.host },
    userId: principal?.user.id ?? null,
    projectId: principal?.scope.kind === 'project' ? principal.scope.id : server.projectId,
    task: typeof work === 'number' ? work : null,
    ...(typeof work === 'string' && { awaits: work }),
  });

/**
 * `next` is pure, and may throw. The server's host is told of a task. Throws NOT_FOUND or the table's refusal, and has
 * then changed nothing.
 */
export const submit = async (
  parts: SubmitParts,
  { id, projectId }: Pick<Server, 'id' | 'projectId'>,
  { asker, action, awaits }: Submission,
  next: (server: Server) => Server,
): Promise<Server> => {
  const atMs = parts.runtime.clock.wallMs();
  const after = await parts.records.servers.change(projectId, id, (server) => {
    if (!server) throw missingServer(id);
    requireAllowed(parts.members, asker, server, action);
    const changed = next(server);
    if (changed === server) return server;
    const request = { requestId: asker.requestId, atMs };
    return { ...(awaits ? withRequest(server, changed, awaits, request) : changed), updatedAtMs: atMs };
  });
  if (!after) throw missingServer(id);
  const { listedAs, isTask }: Rule = rules[action];
  const work = awaits ? openRequestFor(after, awaits)?.requestId : isTask && taskNumberOf(after);
  if (listedAs) await listAction(parts, asker, after, listedAs, work);
  if (after.host !== null && isTask) parts.hosts.poke(after.host, id);
  return after;
};
