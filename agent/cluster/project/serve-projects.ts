/** The operator API for what projects own and leave. */

import { ShoalError } from '../../../proto/error.ts';
import { projectRoutes } from '../../../proto/rest/cluster/project.ts';
import { deadline } from '../../base/deadline.ts';
import type { OwnedKind } from '../../flow/project-resources.ts';
import type { Api } from '../../http/frame.ts';
import { type ApiRequest, principalOf } from '../../http/port.ts';
import type { DeletedProjects } from '../../identity/deleted-projects.ts';
import { isProjectId } from '../../identity/project-standing.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { passMs } from './limits.ts';
import { listResources, runPurgePass } from './purge-pass.ts';

const noProject = (id: string): ShoalError =>
  new ShoalError('NOT_FOUND', `Cannot find project ${JSON.stringify(id)}, nor anything that it has left`);

export const serveProjects = (parts: {
  readonly runtime: Runtime;
  readonly http: Api;
  readonly deleted: DeletedProjects;
  readonly kinds: readonly OwnedKind[];
}): void => {
  const { runtime, http, deleted, kinds } = parts;

  /** Other owners, such as accounts that a reseller made up, are no projects and are never purged. */
  const projectOf = ({ params: { project = '' } }: ApiRequest): string => {
    if (!isProjectId(project)) throw noProject(project);
    return project;
  };

  http.serve(projectRoutes.listProjectResources, async (request) => {
    const id = projectOf(request);
    const resources = await listResources(kinds, id);
    if (resources.length === 0 && (await deleted.isDeleted(id)) && !(await deleted.get(id)))
      throw noProject(id);
    return { body: { resources } };
  });

  http.serve(projectRoutes.listDeletedProjects, async () => ({
    body: { projects: (await deleted.list()).map(({ id, name, left }) => ({ id, name, left })) },
  }));

  http.serve(projectRoutes.purgeProject, async (request) => {
    const projectId = projectOf(request);
    if (!(await deleted.isDeleted(projectId)))
      throw new ShoalError('CONFLICT', `Cannot purge project ${projectId}: it exists. Delete it first`);
    using limit = deadline('purge a project', passMs, request.signal, runtime.timers.after);
    const asked = {
      projectId,
      userId: principalOf(request).user.id,
      requestId: request.requestId,
      signal: limit.signal,
    };
    const pass = await runPurgePass(runtime.log, kinds, asked);
    const { isDone, hasProgressed, isWaiting, remaining } = pass;
    if (hasProgressed || !isWaiting) {
      const outcome = isDone || hasProgressed ? 'done' : 'failed';
      request.record('project.purge', projectId, { remaining }, outcome);
      deleted.announce(projectId);
    }
    return { body: pass };
  });
};
