/** A project with its relatives: `?parents_as_list`, `parents_as_ids`, `subtree_as_list`, `subtree_as_ids`. */
import type { Call } from '../../http/frame.ts';
import { isAdmin, isSystemReader, type Principal, principalOf } from '../../http/port.ts';
import { asProject, type Directory } from '../directory.ts';
import { badRequest } from '../error.ts';
import { projectsFor } from '../reach.ts';
import type { ProjectRow } from '../records.ts';
import { flag } from './list-dialect.ts';
import { showProject } from './render.ts';

interface Ids {
  readonly [id: string]: Ids | null;
}

/** The nearest parent outside, its domain innermost. */
const parentIds = (parents: readonly ProjectRow[]): Ids | null =>
  parents.reduceRight<Ids | null>((inner, { id }) => ({ [id]: inner }), null);

const subtreeIds = (id: string, below: readonly ProjectRow[]): Ids | null => {
  const children = below.filter(({ parentId }) => parentId === id);
  return children.length === 0
    ? null
    : Object.fromEntries(children.map((child) => [child.id, subtreeIds(child.id, below)]));
};

const wanted = (query: URLSearchParams, what: string): 'list' | 'ids' | undefined => {
  const [asList, asIds] = [flag(query, `${what}_as_list`), flag(query, `${what}_as_ids`)];
  if (asList && asIds)
    throw badRequest(`Cannot use ${what}_as_list and ${what}_as_ids query params at the same time.`);
  return asList ? 'list' : asIds ? 'ids' : undefined;
};

/** Below a domain stands all that is in it. */
export const subtreeOf = (directory: Directory, row: ProjectRow): Promise<readonly ProjectRow[]> =>
  row.isDomain ? directory.projects.list(row.id) : directory.tree.subtree(row);

/** A domain's token gets here only as a reader of that domain, which holds all the relatives. */
const visibleTo = async (
  directory: Directory,
  caller: Principal,
  rows: readonly ProjectRow[],
): Promise<readonly ProjectRow[]> => {
  if (caller.scope.kind === 'domain' || isAdmin(caller) || isSystemReader(caller)) return rows;
  const reached = new Set((await projectsFor(directory, caller.user.id)).map(({ id }) => id));
  return rows.filter(({ id }) => reached.has(id));
};

/** As in Keystone, ids are shown to every caller. Throws BAD_REQUEST. */
export const relatives = async (directory: Directory, request: Call, row: ProjectRow) => {
  const { origin, query } = request;
  const [up, down] = [wanted(query, 'parents'), wanted(query, 'subtree')];
  const show = async (rows: readonly ProjectRow[]) =>
    (await visibleTo(directory, principalOf(request), rows)).map((one) => ({
      project: showProject(origin, one),
    }));
  const domain = up && !row.isDomain ? await directory.domain(row.domainId) : undefined;
  const parents = up && [...(await directory.tree.parents(row)), ...(domain ? [asProject(domain)] : [])];
  const below = down && (await subtreeOf(directory, row));
  return {
    ...(parents && { parents: up === 'list' ? await show(parents) : parentIds(parents) }),
    ...(below && { subtree: down === 'list' ? await show(below) : subtreeIds(row.id, below) }),
  };
};
