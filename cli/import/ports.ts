/** Puts a machine's NICs on the project's networks, with their MAC addresses. */

import { importedPortMark } from '../../proto/client/import-marks.ts';
import { ensureDefaultNetwork } from '../../proto/client/launch.ts';
import { isTrusted, neutron, usableNetworks } from '../../proto/client/network.ts';
import { hasCode, ShoalError } from '../../proto/error.ts';
import type { Network, Port } from '../../proto/rest/network/answers.ts';
import type { Client } from '../client.ts';
import { networks } from '../network/networks.ts';
import { securityGroups } from '../network/security-groups.ts';
import { find } from '../resource/kind.ts';
import { sayCreated } from '../resource/report.ts';
import { quoted, type SourceNic } from './machine.ts';

export interface NetworkOptions {
  /** `SOURCE=NETWORK`, or `NETWORK` for all other sources. */
  readonly network?: readonly string[];
  readonly fixedIp?: readonly string[];
  readonly securityGroup?: readonly string[];
  readonly newMacs?: boolean;
}

export interface NicPlan {
  readonly source: string;
  /** Undefined: the project's first network, which is yet to be created. */
  readonly network: Pick<Network, 'id' | 'name'> | undefined;
  readonly macAddress: string | undefined;
  readonly fixedIp: string | undefined;
  readonly groupIds: readonly string[] | undefined;
  readonly isDown: boolean;
}

const bad = (message: string): ShoalError => new ShoalError('BAD_REQUEST', message);

/** Networks that were apart are never joined by a guess. */
const mapNetworks = async (api: Client, sources: readonly string[], rules: readonly string[]) => {
  const mapped = new Map<string, Network>();
  let forOthers: Network | undefined;
  for (const rule of rules) {
    const at = rule.lastIndexOf('=');
    const [source, network] = [rule.slice(0, at), await find(api, networks, rule.slice(at + 1))];
    if (at < 0 ? forOthers : mapped.has(source))
      throw bad(`Cannot use --network ${quoted(rule)}: an earlier one covers the same NICs`);
    if (at < 0) forOthers = network;
    else if (sources.includes(source)) mapped.set(source, network);
    else
      throw bad(
        `The machine has no NIC on ${quoted(source)}. Its networks are: ${sources.map(quoted).join(', ') || 'none'}`,
      );
  }
  const usable = (await usableNetworks(api)).filter(
    (each) => each.project_id === api.projectId || (each.shared && isTrusted(each, 'access_as_shared')),
  );
  const own = usable.filter((each) => each.project_id === api.projectId && !each['router:external']);
  for (const source of sources) {
    const namesakes = usable.filter(({ name }) => name === source);
    const network = mapped.get(source) ?? forOthers ?? (namesakes.length === 1 ? namesakes[0] : undefined);
    if (network) mapped.set(source, network);
  }
  const open = sources.filter((source) => !mapped.has(source));
  if (open.length > 0 && (sources.length > 1 || own.length > 1))
    throw bad(
      `Cannot choose networks for the machine. Add ${open.map((source) => `--network ${quoted(`${source}=NETWORK`)}`).join(' ')}`,
    );
  return (source: string): Network | undefined => mapped.get(source) ?? own[0];
};

/** Changes nothing. */
export const planNics = async (
  api: Client,
  nics: readonly SourceNic[],
  options: NetworkOptions,
): Promise<NicPlan[]> => {
  const { network = [], fixedIp = [], securityGroup, newMacs } = options;
  if (fixedIp.length > nics.length)
    throw bad(`Cannot use ${fixedIp.length} fixed IPs: the machine has ${nics.length} NICs`);
  const networkOf = await mapNetworks(api, [...new Set(nics.map((nic) => nic.network))], network);
  const groupIds =
    securityGroup &&
    (await Promise.all(securityGroup.map(async (each) => (await find(api, securityGroups, each)).id)));
  return nics.map(({ network: source, macAddress, isDown }, index) => ({
    source,
    network: networkOf(source),
    macAddress: newMacs ? undefined : macAddress,
    fixedIp: fixedIp[index] || undefined,
    groupIds,
    isDown,
  }));
};

const prefixOf = (server: string): string => `${server.slice(0, 240)}-nic`;

export const nicNotes = (server: string, nics: readonly SourceNic[]): string[] =>
  nics.flatMap(({ isDown, network }, index) =>
    isDown
      ? `Its NIC on ${quoted(network)} was disconnected, and stays so. To connect it: openstack port set --enable ${quoted(prefixOf(server) + index)}`
      : [],
  );

/** Those that an import of this name has made, and that no server has. */
export const freePorts = async (api: Client, server: string): Promise<Port[]> =>
  (await neutron.port.list(api, { description: importedPortMark })).filter(
    ({ name, device_id }) => device_id === '' && name.replace(/\d+$/, '') === prefixOf(server),
  );

const createPort = (
  api: Client,
  name: string,
  networkId: string,
  { macAddress, fixedIp, groupIds, isDown }: NicPlan,
): Promise<Port> =>
  neutron.port
    .create(api, {
      name,
      description: importedPortMark,
      network_id: networkId,
      mac_address: macAddress,
      fixed_ips: fixedIp ? [{ ip_address: fixedIp }] : undefined,
      security_groups: groupIds,
      admin_state_up: !isDown,
    })
    .catch((cause: unknown) => {
      if (
        !macAddress ||
        !hasCode(cause, 'CONFLICT', 'FORBIDDEN', 'BAD_REQUEST') ||
        !/\bmac/i.test(String(cause))
      )
        throw cause;
      const { code, message } = cause as ShoalError;
      throw new ShoalError(
        code,
        `Cannot keep the MAC address ${macAddress}: ${message} Choose another --network, or add --new-macs`,
        { cause },
      );
    });

/** Resolves with their ids. A port of an earlier run is kept if it is what this run would make. */
export const ensurePorts = async (
  api: Client,
  server: string,
  plans: readonly NicPlan[],
): Promise<string[]> => {
  const fallback = plans.some(({ network }) => !network)
    ? (await ensureDefaultNetwork(api, sayCreated)).id
    : '';
  const earlier = await freePorts(api, server);
  const kept = plans.map(({ network, macAddress, fixedIp, groupIds }, index) =>
    earlier.find(
      (port) =>
        port.name === prefixOf(server) + index &&
        port.network_id === (network?.id ?? fallback) &&
        port.mac_address === (macAddress ?? port.mac_address) &&
        (!fixedIp || port.fixed_ips.some(({ ip_address }) => ip_address === fixedIp)) &&
        (!groupIds || groupIds.toSorted().join() === port.security_groups.toSorted().join()),
    ),
  );
  for (const port of earlier) if (!kept.includes(port)) await neutron.port.remove(api, port);
  const ids: string[] = [];
  for (const [index, plan] of plans.entries())
    ids.push(
      (kept[index] ?? (await createPort(api, prefixOf(server) + index, plan.network?.id ?? fallback, plan)))
        .id,
    );
  return ids;
};
