/**
 * The WireGuard link of a namespace: the kernel's, or else wireguard-go's. It is made in the host's namespace, where its
 * UDP socket stays. Both outlive the agent.
 */

import { rm } from 'node:fs/promises';
import { basename } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { run } from '../../base/command.ts';
import { processFile } from '../../base/processes.ts';
import type { WireguardPeer, WireguardPlan } from '../plan/namespace-plan.ts';
import type { Check } from './checks.ts';
import { inside, type Namespace } from './command.ts';
import { allPids, argumentsOf, endProcess, isRootProcess } from './processes.ts';

/**
 * Larger than any VXLAN packet, so what does not fit between the hosts is fragmented after it is encrypted. With the
 * true MTU, VXLAN would refuse a guest's full-size packet that has DF set.
 */
const linkMtu = 9216;
/** wireguard-go looks once a second whether its link in another namespace is up. */
const upPollMs = 200;
const upPollsMax = 50;
/** A wireguard-go that hangs would hold up every other change. */
const wg = 'timeout 10 wg';

interface Device extends Omit<WireguardPlan, 'address' | 'privateKey' | 'peers'> {
  readonly peers: ReadonlyMap<string, WireguardPeer>;
}

/** Why this machine cannot carry VXLAN in WireGuard, if it cannot. */
export const wireguardRefusal = (): Promise<string | undefined> =>
  run(
    ['unshare', '--net', 'sh'],
    [
      'refuse() { echo "$1"; exit; }',
      'wg --version >/dev/null || refuse "the package wireguard-tools is not installed"',
      'ip link add name trial type wireguard || wireguard-go --version >/dev/null ||',
      '  refuse "its kernel has no WireGuard, and the package wireguard-go is not installed"',
      '[ -e /proc/sys/net/ipv6 ] || refuse "its kernel runs without IPv6, which is used inside WireGuard"',
    ],
  ).then(
    (output) => output.trim() || undefined,
    ({ message }: Error) => message,
  );

const parseDump = (dump: string): Device => {
  const [[, ownKey = '', port] = [], ...rows] = dump
    .trim()
    .split('\n')
    .map((line) => line.split('\t'));
  const peers = rows.map(([publicKey = '', , endpoint = '', allowedIps = '']) => ({
    publicKey,
    endpoint,
    allowedIps,
  }));
  return {
    publicKey: ownKey,
    port: Number(port),
    peers: new Map(peers.map((peer) => [peer.publicKey, peer])),
  };
};

const readDevice = async (namespace: Namespace, name: string): Promise<Device> =>
  parseDump(await run(inside(namespace, [...wg.split(' '), 'show', name, 'dump'])));

/** The address goes when the link is deleted or taken down, and when wireguard-go ends. Starts no process. */
export const isWireguardUp = ({ pid }: Namespace, { address }: WireguardPlan): boolean =>
  processFile(pid, 'net/if_inet6').includes(address.replace(/:|\/.*/g, ''));

export const removeWireguard = async (namespace: Namespace, name: string): Promise<void> => {
  for (const pid of allPids()) {
    const [program = '', link] = argumentsOf(pid);
    if (basename(program) === 'wireguard-go' && link === name && isRootProcess(pid)) await endProcess(pid);
  }
  await rm(`/run/wireguard/${name}.sock`, { force: true });
  await run(inside(namespace, ['ip', 'link', 'delete', 'dev', name])).catch(() => {});
};

const create = async (namespace: Namespace, name: string, { address }: WireguardPlan): Promise<Device> => {
  await removeWireguard(namespace, name);
  const refusal = await wireguardRefusal();
  if (refusal) throw new Error(refusal);
  const ip = inside(namespace, ['ip']).join(' ');
  await run(
    ['sh', '-e'],
    [
      `if ! ip link add name ${name} mtu ${linkMtu} netns ${namespace.pid} type wireguard 2>/dev/null; then`,
      // Its errors go to the output, and a banner goes to the error output.
      `  cd /; setsid --wait wireguard-go ${name} </dev/null >&2 2>/dev/null`,
      // Until it answers, it may still set an MTU of its own.
      `  ${wg} show ${name} listen-port`,
      `  ip link set dev ${name} mtu ${linkMtu}`,
      `  ip link set dev ${name} netns ${namespace.pid}`,
      'fi',
      `${ip} link set dev ${name} up`,
      `${ip} address add ${address} dev ${name} nodad`,
    ],
  );
  // It takes some port once it is up. Only then does it report that the planned one is in use.
  for (let polls = 0; polls < upPollsMax; polls++) {
    const device = await readDevice(namespace, name);
    if (device.port > 0) return device;
    await sleep(upPollMs);
  }
  throw new Error('its link does not come up');
};

/** Peers that are right keep their sessions. */
export const applyWireguard = async (
  namespace: Namespace,
  name: string,
  plan: WireguardPlan,
): Promise<void> => {
  const running = isWireguardUp(namespace, plan)
    ? await readDevice(namespace, name).catch(() => {})
    : undefined;
  const found = running?.port ? running : await create(namespace, name, plan);
  const set = async (words: readonly string[], input: readonly string[] = []): Promise<void> => {
    if (words.length > 0)
      await run(inside(namespace, ['sh', '-c', `cat | ${wg} set "$@"`, 'wg', name, ...words]), input);
  };
  const wanted = new Set(plan.peers.map(({ publicKey }) => publicKey));
  await set([...found.peers.keys()].flatMap((key) => (wanted.has(key) ? [] : ['peer', key, 'remove'])));
  if (found.port !== plan.port)
    await set(['listen-port', String(plan.port)]).catch(({ message }: Error) => {
      throw new Error(`port ${plan.port}/udp: ${message}`);
    });
  const isNewKey = found.publicKey !== plan.publicKey;
  if (isNewKey) await set(['private-key', '/dev/stdin'], [plan.privateKey]);
  const changed = plan.peers.filter(({ publicKey, endpoint, allowedIps }) => {
    const peer = found.peers.get(publicKey);
    return isNewKey || peer?.endpoint !== endpoint || peer.allowedIps !== allowedIps;
  });
  // Turning keepalives on starts a handshake. The other end would wait 5 s after a failed one, and 15 s on a dead session.
  await set(
    changed.flatMap(({ publicKey, endpoint, allowedIps }) => [
      'peer',
      publicKey,
      'endpoint',
      endpoint,
      'allowed-ips',
      allowedIps,
      'persistent-keepalive',
      '65535',
    ]),
  );
  await set(changed.flatMap(({ publicKey }) => ['peer', publicKey, 'persistent-keepalive', 'off']));
  await run(inside(namespace, ['ip', 'link', 'set', 'dev', name, 'mtu', String(linkMtu)]));
};

/** Endpoints are left out: WireGuard follows a host that sends from another of its addresses. */
export const wireguardChecks = (name: string, plan: WireguardPlan): Check[] => [
  { command: `ip link show dev ${name}`, isRight: (output) => output.includes(` mtu ${linkMtu} `) },
  {
    command: `${wg} show ${name} dump`,
    isRight(output) {
      const { publicKey: ownKey, port, peers } = parseDump(output);
      return (
        ownKey === plan.publicKey &&
        port === plan.port &&
        peers.size === plan.peers.length &&
        plan.peers.every(({ publicKey, allowedIps }) => peers.get(publicKey)?.allowedIps === allowedIps)
      );
    },
  },
];
