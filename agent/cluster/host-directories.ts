/** A host's directories with their class and space. Only the host itself knows them. */
import { Type } from 'typebox';
import type { HostId } from '../../proto/ids.ts';
import { HostDirectory } from '../../proto/rest/cluster/host.ts';
import type { Runtime } from '../runtime/ports.ts';
import { type AskParts, tryAskHost } from './ask-host.ts';

const method = 'cluster.directories';
const Answer = Type.Array(HostDirectory);

/** Undefined for a host that is down or runs an earlier release. */
export type DirectoriesOf = (host: HostId) => Promise<HostDirectory[] | undefined>;

export const serveDirectories = (
  parts: AskParts & { readonly runtime: Runtime },
  own: () => Promise<HostDirectory[]>,
): DirectoriesOf => {
  parts.rpc.handle(method, own);
  return (host) => tryAskHost(parts, host, method, Answer);
};
