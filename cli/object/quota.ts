/** Swift's refusal at a quota has fixed words, which name no limit. */
import { hasCode, ShoalError } from '../../proto/error.ts';
import { bytes } from '../../proto/size-text.ts';
import type { Client } from '../client.ts';

const limitsIn = (owner: string, headers: Headers, names: readonly string[]): string[] =>
  names.flatMap((name) => {
    const limit = headers.get(name);
    if (limit === null) return [];
    return `The ${owner} may hold ${name.endsWith('bytes') ? bytes(Number(limit)) : `${limit} objects`}.`;
  });

/** For `catch`. Always throws. */
export const explainQuota =
  ({ object, projectId }: Client, container: string) =>
  async (cause: unknown): Promise<never> => {
    if (!hasCode(cause, 'TOO_LARGE') || !cause.message.includes('quota')) throw cause;
    const account = `AUTH_${projectId}`;
    const [project, own] = await Promise.all([
      object.send('HEAD /:account', { account }),
      object.send('HEAD /:account/:container', { account, container }),
    ]).catch(() => Promise.reject(cause));
    const limits = [
      ...limitsIn('project', project.headers, ['x-account-quota-bytes', 'x-account-quota-count']),
      ...limitsIn('container', own.headers, ['x-container-meta-quota-bytes', 'x-container-meta-quota-count']),
    ];
    throw new ShoalError('TOO_LARGE', [cause.message, ...limits].join(' '), { cause });
  };
