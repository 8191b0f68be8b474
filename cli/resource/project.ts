/** Finds the project that a user names. */
import { hasCode } from '../../proto/error.ts';
import type { Client } from '../client.ts';
import { findByNameOrId } from '../command/find.ts';

/** Only admins may list all projects. Others name one of their own, or give any project's id. */
export const findProjectId = async (api: Client, wanted: string): Promise<string> => {
  const all = await api.identity.list('GET /projects').catch((thrown: unknown) => {
    if (!hasCode(thrown, 'FORBIDDEN')) throw thrown;
  });
  if (!all && /^[\da-f]{32}$/.test(wanted)) return wanted;
  return findByNameOrId('project', all ?? (await api.identity.list('GET /auth/projects')), wanted).id;
};
