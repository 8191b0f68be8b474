/** Passes an operator's request about a host's hardware on to that host. */
import type { Static, TSchema } from 'typebox';
import { hasCode, ShoalError } from '../../proto/error.ts';
import type { HostId } from '../../proto/ids.ts';
import { parseMessage } from '../../proto/message/chunk.ts';
import type { Member, Members } from '../membership/port.ts';
import type { Rpc } from '../peer/port.ts';
import type { Runtime } from '../runtime/ports.ts';
import { reportUnexpected } from '../runtime/unexpected.ts';
import { healthAskMs, hostDetailAskMs } from './limits.ts';

export interface AskParts {
  readonly rpc: Rpc;
  readonly members: Members;
}

/** `action` is as in "add a disk". */
export const askHost = async (
  { rpc, members }: AskParts,
  { hostId, name }: Pick<Member, 'hostId' | 'name'>,
  action: string,
  method: string,
  body: unknown,
): Promise<unknown> => {
  const refusal = `Cannot ${action} of host ${name}`;
  if (!members.isReachable(hostId)) throw new ShoalError('UNREACHABLE', `${refusal}: it is down`);
  return rpc.request(hostId, method, body, { timeoutMs: hostDetailAskMs }).catch((error: unknown) => {
    if (!hasCode(error, 'NOT_IMPLEMENTED')) throw error;
    throw new ShoalError('NOT_IMPLEMENTED', `${refusal}: it runs an earlier release, or is still starting`);
  });
};

/** For lists. Undefined for a host that is down or runs an earlier release. Any other failure is logged too, and spoils no list. */
export const tryAskHost = async <Schema extends TSchema>(
  { runtime, rpc, members }: AskParts & { readonly runtime: Runtime },
  host: HostId,
  method: string,
  schema: Schema,
): Promise<Static<Schema> | undefined> =>
  members.isReachable(host)
    ? rpc
        .request(host, method, {}, { timeoutMs: healthAskMs })
        .then((answer) => parseMessage(`the answer to ${method}`, schema, answer))
        .catch(reportUnexpected(runtime, `get ${method} from host ${host}`, 'NOT_IMPLEMENTED'))
    : undefined;
