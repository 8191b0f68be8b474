/** A clone is the copy of a restore point that is taken for it. Its disks share their data with the original's. */
import { asShoalError, ShoalError } from '../error.ts';
import type { Rewound } from '../rest/cluster/rewind.ts';
import type { Services } from './port.ts';

/** The point expires by itself if the client ends early, or may not delete it. */
const keep = '15m';

export interface CloneOptions {
  readonly name: string;
  readonly stopped?: boolean | undefined;
}

/** Resolves when the clone has its disks. It then starts, if the original runs. */
export const cloneServer = async (
  { cluster }: Pick<Services, 'cluster'>,
  id: string,
  { name, stopped }: CloneOptions,
): Promise<Pick<Rewound, 'id' | 'notes' | 'result'>> => {
  const { id: pointId } = await cluster
    .call('POST /servers/:id/restore-points', { id, body: { keep } })
    .catch((cause: unknown) => {
      const { code, message } = asShoalError(cause);
      throw new ShoalError(code, `Cannot take the restore point for the clone. ${message}`, { cause });
    });
  try {
    const body = { to: pointId, as: name, stopped, newInstance: true };
    return await cluster.call('POST /servers/:id/rewind', { id, body });
  } finally {
    await cluster.call('DELETE /servers/:id/restore-points/:pointId', { id, pointId }).catch(() => {});
  }
};
