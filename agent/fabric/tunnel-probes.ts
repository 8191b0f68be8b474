/**
 * Do tunnelled packets reach the other hosts? A host sends a burst of small and of full-sized packets to the other's
 * VXLAN port, and then asks by rpc how many have arrived. So each direction is measured by itself, and a slow host loses nothing.
 * Where the tunnel is encrypted, the burst goes through WireGuard.
 */
import { Type } from 'typebox';
import { type CheckResult, hostFinding } from '../../proto/finding.ts';
import type { HostId } from '../../proto/ids.ts';
import { secondMs } from '../../proto/units.ts';
import type { Members } from '../membership/port.ts';
import { checker } from '../peer/check.ts';
import type { Rpc } from '../peer/port.ts';
import { type PathWatch, startPathWatch } from '../runtime/path-watch.ts';
import type { Runtime } from '../runtime/ports.ts';
import type { Knocks } from './encryption/knocks.ts';
import { explainSilence } from './encryption/port-watch.ts';
import type { RunningFabric } from './fabric-parts.ts';
import type { NetworkSystem } from './network-system.ts';
import { innerProbePort, innerTunnelOf } from './plan/encryption.ts';
import type { Tunnel } from './plan/host-view.ts';
import type { Paths, TunnelPath } from './plan/paths.ts';
import { encryptedBytesOf, tunnelOverhead } from './spec/mtu.ts';

const method = 'tunnel.arrived';
const periodMs = 10 * secondMs;
/** Of each size. A burst of jumbo frames must fit into a socket's default buffer. */
const packetsSent = 10;
const lostMin = 2;
/** For packets that the question has overtaken. */
const arrivalMs = 200;
/** Bursts that nobody has asked about yet. */
const burstsMax = 256;

/** VXLAN's header with VNI 0, which no network has. The burst's token follows. */
const header = Buffer.from('0800000000000000', 'hex');
const tokenBytes = 8;
const smallBytes = header.length + tokenBytes;
const ethernetHeaderBytes = 14;

interface Arrived {
  small: number;
  full: number;
}

const checkToken = checker('token of a probe', Type.String({ maxLength: 2 * tokenBytes }));
const checkArrived = checker('arrived probes', Type.Object({ small: Type.Integer(), full: Type.Integer() }));

export interface TunnelProbeParts {
  readonly runtime: Runtime;
  readonly rpc: Rpc;
  readonly members: Pick<Members, 'self' | 'get' | 'isReachable'>;
  readonly openDatagrams: NetworkSystem['openDatagrams'];
  readonly innerSocket: RunningFabric['innerSocket'];
  readonly knocks?: Pick<Knocks, 'receive'>;
  paths(): Paths;
}

const packetOf = (token: string, bytes: number): Buffer =>
  Buffer.concat([header, Buffer.from(token, 'hex')], bytes);

const describe = ({ port, wireguard }: TunnelPath, name: string): string => {
  if (!wireguard) return `the VXLAN port ${port}/udp of ${name}`;
  return wireguard.port
    ? `the WireGuard port ${wireguard.port}/udp of ${name}`
    : `the guests of ${name}, because only one of the two hosts has encryptOverlay in effect`;
};

const isSilent = ({ small, full }: Arrived): boolean => small + full === 0;

const judge = ({ small, full }: Arrived, to: string, packetBytes: number): CheckResult | undefined => {
  if (small + full === 0) return hostFinding('LINK_BROKEN', `None of its packets reach ${to}`);
  if (full === 0 && packetsSent - small < lostMin)
    return hostFinding(
      'LINK_DROPS_LARGE_PACKETS',
      `Its small packets reach ${to}, but those of ${packetBytes} bytes do not`,
    );
  const lost = 2 * packetsSent - small - full;
  return lost >= lostMin
    ? hostFinding('LINK_LOSSY', `${lost} of its last ${2 * packetsSent} packets to ${to} were lost`)
    : undefined;
};

/** Throws the system's own error if `probePort` cannot be bound. */
export const startTunnelProbes = async (
  { runtime, rpc, members, openDatagrams, innerSocket, knocks, paths }: TunnelProbeParts,
  { tunnel, probePort }: { readonly tunnel: Tunnel; readonly probePort: number },
): Promise<PathWatch> => {
  const bursts = new Map<string, Arrived>();
  const count = (bytes: Buffer): void => {
    if (knocks?.receive(bytes)) return;
    const token = bytes.toString('hex', header.length, smallBytes);
    const arrived = bursts.get(token) ?? { small: 0, full: 0 };
    arrived[bytes.length > smallBytes ? 'full' : 'small']++;
    bursts.set(token, arrived);
    if (bursts.size > burstsMax) bursts.delete(bursts.keys().next().value as string);
  };
  const socket = await openDatagrams({ address: tunnel.address, port: probePort }, count);
  innerSocket.listen(count);
  const newToken = (): string => Buffer.from(runtime.chance.bytes(tokenBytes)).toString('hex');
  const take = (token: string): Arrived | undefined => {
    const arrived = bursts.get(token);
    bursts.delete(token);
    return arrived;
  };

  // A host whose own probe does not arrive cannot tell: it has no data plane now, or its rules were flushed.
  rpc.handle(method, async (_from, body, signal) => {
    const [token, own] = [checkToken(body), newToken()];
    socket.send(tunnel, packetOf(own, smallBytes));
    await runtime.timers.sleep(arrivalMs, signal);
    const arrived = take(token) ?? { small: 0, full: 0 };
    return take(own) ? arrived : null;
  });

  const measure = async (
    host: HostId,
    path: TunnelPath,
    signal: AbortSignal,
  ): Promise<Arrived | undefined> => {
    const token = newToken();
    const inner = path.wireguard && { ...innerTunnelOf(host), port: innerProbePort };
    for (let sent = 0; sent < packetsSent; sent++)
      for (const bytes of [smallBytes, header.length + ethernetHeaderBytes + path.mtu])
        (inner ? innerSocket : socket).send(inner ?? path, packetOf(token, bytes));
    const answer = await rpc.request(host, method, token, { signal });
    return answer ? checkArrived(answer) : undefined;
  };

  const probe = async (host: HostId, signal: AbortSignal): Promise<CheckResult | undefined> => {
    const path = paths().tunnels.get(host);
    const arrived = path && (await measure(host, path, signal));
    if (!path || !arrived) return undefined;
    if (path.wireguard?.port && isSilent(arrived)) {
      const found = await explainSilence({ runtime, rpc, members }, host, signal);
      // A port that has just been opened would be cleared of blame.
      const again = await measure(host, path, signal);
      return again && isSilent(again) ? found : undefined;
    }
    const packetBytes = path.wireguard
      ? encryptedBytesOf(path.mtu, path.address)
      : path.mtu + tunnelOverhead(path.address);
    return judge(arrived, describe(path, members.get(host)?.name ?? host), packetBytes);
  };

  const targets = (): HostId[] => [...paths().tunnels.keys()].filter(members.isReachable).sort();
  const watch = startPathWatch(runtime, { name: 'tunnels', periodMs, targets, probe });
  return { findings: watch.findings, stop: () => watch.stop().finally(socket.close) };
};
