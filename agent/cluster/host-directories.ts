/** A host's directories with their class and space. Only the host itself knows them. */
import { Type } from 'typebox';
import type { HostId } from '../../proto/ids.ts';
import { parseMessage } from '../../proto/message/chunk.ts';
import { HostDirectory } from '../../proto/rest/cluster/host.ts';
import type { Members } from '../membership/port.ts';
import type { Rpc } from '../peer/port.ts';
import { healthAskMs } from './limits.ts';

const method = 'cluster.directories';
const Answer = Type.Array(HostDirectory);

/** Undefined for a host that is down or runs an earlier release. */
export type DirectoriesOf = (host: HostId) => Promise<HostDirectory[] | undefined>;

export const serveDirectories = (
  { rpc, members }: { readonly rpc: Rpc; readonly members: Pick<Members, 'isReachable'> },
  own: () => Promise<HostDirectory[]>,
): DirectoriesOf => {
  rpc.handle(method, own);
  return async (host) =>
    members.isReachable(host)
      ? rpc
          .request(host, method, {}, { timeoutMs: healthAskMs })
          .then((answer) => parseMessage('directories', Answer, answer))
          .catch(() => undefined)
      : undefined;
};
