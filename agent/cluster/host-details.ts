/** Any host's interfaces, log and certificates in the operator API. The host that is asked asks the one that knows. */
import { type Static, type TSchema, Type } from 'typebox';
import { hasCode, ShoalError } from '../../proto/error.ts';
import { parseMessage } from '../../proto/message/chunk.ts';
import {
  HostCertificate,
  HostInterface,
  LogQuery,
  hostDetailRoutes as routes,
} from '../../proto/rest/cluster/host-details.ts';
import type { run } from '../base/command.ts';
import type { KernelLink } from '../fabric/spec/kernel-link.ts';
import type { Api } from '../http/frame.ts';
import type { Member, Members } from '../membership/port.ts';
import type { Rpc } from '../peer/port.ts';
import type { Runtime } from '../runtime/ports.ts';
import { reportUnexpected } from '../runtime/unexpected.ts';
import { findHost } from './find-host.ts';
import { lastLines, ownLog } from './host-log.ts';
import { healthAskMs, hostDetailAskMs } from './limits.ts';

const answers = {
  interfaces: Type.Array(HostInterface),
  log: Type.Array(Type.String()),
  certificates: Type.Array(HostCertificate),
} satisfies Record<string, TSchema>;
type Detail = keyof typeof answers;

const interfaceOf = ({
  ifname,
  flags,
  mtu,
  address,
  master,
  linkinfo,
  addr_info = [],
}: KernelLink): HostInterface => ({
  name: ifname,
  ...(linkinfo?.info_kind && { kind: linkinfo.info_kind }),
  state: !flags.includes('UP') ? 'down' : flags.includes('NO-CARRIER') ? 'no-carrier' : 'up',
  ...(address && { macAddress: address }),
  mtu,
  ...(master && { master }),
  addresses: addr_info.map(({ local, prefixlen }) => `${local}/${prefixlen}`),
});

const ownInterfaces = async (runProgram: typeof run): Promise<HostInterface[]> =>
  (JSON.parse(await runProgram(['ip', '-json', '-details', 'address'])) as KernelLink[]).map(interfaceOf);

export const serveHostDetails = (parts: {
  readonly runtime: Runtime;
  readonly rpc: Rpc;
  readonly http: Api;
  readonly members: Members;
  /** The host's data directory. */
  readonly directory: string;
  readonly run: typeof run;
  certificates(): HostCertificate[];
}): void => {
  const { rpc, http, members } = parts;
  rpc.handle('cluster.interfaces', () => ownInterfaces(parts.run));
  rpc.handle('cluster.log', (_from, query) =>
    lastLines(ownLog(parts.directory), parseMessage('a log query', LogQuery, query)),
  );
  rpc.handle('cluster.certificates', parts.certificates);

  const ask = async <What extends Detail>(
    { hostId, name }: Member,
    what: What,
    body: object = {},
    timeoutMs = hostDetailAskMs,
  ): Promise<Static<(typeof answers)[What]>> => {
    const refusal = `Cannot show the ${what} of host ${name}`;
    if (!members.isReachable(hostId)) throw new ShoalError('UNREACHABLE', `${refusal}: it is down`);
    const answer = await rpc
      .request(hostId, `cluster.${what}`, body, { timeoutMs })
      .catch((error: unknown) => {
        if (!hasCode(error, 'NOT_IMPLEMENTED')) throw error;
        throw new ShoalError(
          'NOT_IMPLEMENTED',
          `${refusal}: it runs an earlier release, or is still starting`,
        );
      });
    return parseMessage(what, answers[what], answer);
  };

  http.serve(routes.listHostInterfaces, async ({ params }) => ({
    body: { interfaces: await ask(findHost(members, params.host), 'interfaces') },
  }));
  http.serve(routes.showHostLog, async ({ params, query }) => ({
    body: { lines: await ask(findHost(members, params.host), 'log', Object.fromEntries(query)) },
  }));
  http.serve(routes.listCertificates, async () => {
    const hosts = members.list().map(async (member) => ({
      name: member.name,
      certificates:
        (await ask(member, 'certificates', {}, healthAskMs).catch(
          reportUnexpected(parts.runtime, 'list the certificates of a host', 'NOT_IMPLEMENTED'),
        )) ?? null,
    }));
    return { body: { hosts: await Promise.all(hosts) } };
  });
};
