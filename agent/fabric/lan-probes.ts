/**
 * Do frames pass between this host's servers and its physical networks? The interface must have a carrier. And the edge,
 * which sits behind the switch as the servers do, asks the gateway and the other hosts by ARP. A gateway may be down or
 * may never have existed, so silence counts only if the host itself, or another host, gets an answer.
 * ARP passes an IP firewall, so on a bridge of the host an IP packet is tried too.
 */
import { Type } from 'typebox';
import { type CheckResult, hostFinding } from '../../proto/finding.ts';
import { secondMs } from '../../proto/units.ts';
import { checker } from '../peer/check.ts';
import type { Rpc } from '../peer/port.ts';
import { type PathWatch, startPathWatch } from '../runtime/path-watch.ts';
import type { Runtime } from '../runtime/ports.ts';
import { reportUnexpected } from '../runtime/unexpected.ts';
import type { FabricSight } from './fabric-parts.ts';
import type { NetworkSystem } from './network-system.ts';
import { switchNamespace } from './plan/namespace-plan.ts';
import { isLan } from './spec/topology.ts';
import { droppedOnBridge } from './system/bridge-firewall.ts';
import { inside } from './system/command.ts';

const method = 'lan.ask';
const periodMs = 15 * secondMs;
/** Enough that one of them is up. Each silent one takes a second. */
const addressesMax = 3;
const answerMs = 10 * secondMs;

const checkQuestion = checker(
  'question about a LAN',
  Type.Object({
    networkId: Type.String(),
    physicalNetwork: Type.String(),
    addresses: Type.Array(Type.String({ pattern: '^\\d{1,3}(\\.\\d{1,3}){3}$' }), { maxItems: addressesMax }),
  }),
);

export interface LanProbeParts {
  readonly runtime: Runtime;
  readonly rpc: Rpc;
  readonly system: Pick<NetworkSystem, 'firstToAnswer' | 'hasCarrier' | 'isDroppedOnBridge'>;
  sight(): FabricSight;
}

export const startLanProbes = ({ runtime, rpc, system, sight }: LanProbeParts): PathWatch => {
  /** Undefined if this host has no edge on the network. */
  const askFromEdge = (networkId: string, addresses: string[]): Promise<string | undefined> | undefined => {
    const { paths, namespaces } = sight();
    const edge = paths.lans.get(networkId)?.edge;
    const namespace = edge && namespaces.get(edge.namespace);
    return namespace && system.firstToAnswer(edge.link, addresses, (command) => inside(namespace, command));
  };
  const askFromHost = (lan: string, addresses: string[]): Promise<string | undefined> | undefined => {
    const uplink = isLan(lan) ? sight().interfaces.uplinks.get(lan) : undefined;
    return uplink && system.firstToAnswer(uplink.hostInterface, addresses);
  };

  rpc.handle(method, async (_from, body) => {
    const { networkId, physicalNetwork, addresses } = checkQuestion(body);
    const others = addresses.filter((address) => !sight().interfaces.ownAddresses.includes(address));
    const asking = askFromHost(physicalNetwork, others) ?? askFromEdge(networkId, others);
    return (await asking?.catch(reportUnexpected(runtime, 'probe a physical network'))) ?? null;
  });

  const probeFrames = async (networkId: string, signal: AbortSignal): Promise<CheckResult | undefined> => {
    const lan = sight().paths.lans.get(networkId);
    if (!lan) return undefined;
    const { physicalNetwork, hostInterface, hostIds } = lan;
    const found = (text: string): CheckResult => hostFinding('LAN_UNREACHABLE', text);
    if (!(await system.hasCarrier(hostInterface)))
      return found(
        `Interface ${hostInterface} has no carrier, so its servers are cut off from ${physicalNetwork}`,
      );

    const addresses = lan.addresses.slice(0, addressesMax);
    const asking = addresses.length > 0 && askFromEdge(networkId, addresses);
    if (!asking || (await asking) || signal.aborted) return undefined;
    const silence = `Its servers get no answer from ${physicalNetwork} through ${hostInterface}`;
    const heard = await askFromHost(physicalNetwork, addresses);
    if (heard) return found(`${silence}, but the host itself reaches ${heard}`);
    const witness = hostIds[Math.floor(runtime.chance.random() * hostIds.length)];
    const question = { networkId, physicalNetwork, addresses };
    const told = witness && (await rpc.request(witness, method, question, { timeoutMs: answerMs, signal }));
    return typeof told === 'string' ? found(`${silence}, but other hosts reach ${told}`) : undefined;
  };

  const probeFirewall = async (networkId: string): Promise<CheckResult | undefined> => {
    const { paths, namespaces } = sight();
    const [crossing, switched] = [paths.lans.get(networkId)?.crossing, namespaces.get(switchNamespace)];
    return crossing && switched && (await system.isDroppedOnBridge(switched, crossing, 'agent'))
      ? hostFinding('LAN_UNREACHABLE', droppedOnBridge(crossing))
      : undefined;
  };

  /** One that cannot be tried does not hide what the other finds. */
  const probe = async (networkId: string, signal: AbortSignal): Promise<CheckResult | undefined> => {
    const results = await Promise.allSettled([probeFrames(networkId, signal), probeFirewall(networkId)]);
    for (const result of results) if (result.status === 'fulfilled' && result.value) return result.value;
    for (const result of results) if (result.status === 'rejected') throw result.reason;
    return undefined;
  };

  const targets = (): string[] => [...sight().paths.lans.keys()];
  return startPathWatch(runtime, { name: 'physical networks', periodMs, targets, probe });
};
