/** Reads the running system's network, and replays the boot's commands in a namespace that has nothing but stand-ins for its cards. */
import { existsSync } from 'node:fs';
import { mkdtempDisposable, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ShoalError } from '../../../../proto/error.ts';
import { run } from '../../../base/command.ts';
import { bootScript } from './clevis.ts';
import type { Link } from './early-links.ts';
import { type EarlyNetwork, gatewayOf, type Lookup, type NetworkFacts, type Route } from './early-network.ts';

const show = async <T>(program: string, ...words: string[]): Promise<T[]> =>
  JSON.parse(await run([program, '-json', ...words]));

/** A host without a route has no line. Any other failure would show as none at all, which refuses the plan. */
const lookUpScript = 'ip -json -force -batch - || true';
const parseRoutes = (lines: string): Route[] =>
  lines.split('\n').flatMap((line): Route[] => (line.startsWith('[{') ? JSON.parse(line) : []));

const lookUp = async (hosts: readonly string[]): Promise<NetworkFacts['lookups']> => {
  // A host's answer is followed by the route that has matched, which has all its hops.
  const questions = hosts.flatMap((host) => [`route get ${host}`, `route get fibmatch ${host}`]);
  const answers = parseRoutes(await run(['sh', '-c', lookUpScript], questions));
  const lookupOf = (host: string): Lookup | undefined => {
    const at = answers.findIndex((answer) => answer.dst === host && 'cache' in answer);
    const [source, route] = [answers[at]?.prefsrc, answers[at + 1]];
    return source && route && !('cache' in route) ? { source, route } : undefined;
  };
  return new Map(hosts.map((host) => [host, lookupOf(host)]));
};

const needsProgram = ({ ifname }: Link): boolean =>
  ['wireless', 'phy80211', 'qmi', 'device/wwan', 'device/physfn'].some((name) =>
    existsSync(join('/sys/class/net', ifname, name)),
  );

export const readNetwork = async (hosts: readonly string[]): Promise<NetworkFacts> => {
  const links = await show<Link>('ip', '-details', 'address');
  // A bond that gets no answer from these takes its cards for dead.
  const monitored = links.flatMap(({ linkinfo }) => linkinfo?.info_data?.arp_ip_target ?? []);
  return {
    links,
    unusable: new Set(links.filter(needsProgram).map(({ ifname }) => ifname)),
    vlans: await show('bridge', 'vlan'),
    routes: await show('ip', '-4', '-details', 'route'),
    lookups: await lookUp([...new Set([...hosts, ...monitored])].sort()),
    neighbors: await show('ip', 'neighbor'),
    forwarding: await show('bridge', 'fdb'),
  };
};

export const networkFiles = ({ up, down }: EarlyNetwork): Record<string, string> => ({
  'network-down': `${down.join('\n')}\n`,
  'network-up': `${up.join('\n')}\n`,
});

const standIn = (at: number): string => `standin${at}`;

/** Resolves with the hosts that the boot would not reach, and why. Throws CONFLICT if a command fails. */
export const replayNetwork = async (plan: EarlyNetwork): Promise<Map<string, string>> => {
  await using folder = await mkdtempDisposable(join(tmpdir(), 'shoal-network-'));
  const cards = plan.cards.flatMap(([, mac], at) => [
    `link add name ${standIn(at)} address ${mac} type veth peer name cable${at}`,
    `link set dev cable${at} up`,
  ]);
  for (const [name, text] of Object.entries({ ...networkFiles(plan), cards: `${cards.join('\n')}\n` }))
    await writeFile(join(folder.path, name), text);
  const script = `ip -batch "$1/cards" && bash "$0" network "$1" >&2 </dev/null || exit; ${lookUpScript}`;
  const output = await run(
    ['unshare', '--net', 'sh', '-c', script, bootScript, folder.path],
    [...plan.ways.keys()].map((host) => `route get ${host}`),
  ).catch((cause: Error) => {
    const why = cause.message.replace(/\s+/g, ' ');
    throw new ShoalError('CONFLICT', `its initramfs cannot set up the network (${why})`, { cause });
  });

  const answers = new Map(parseRoutes(output).map((answer) => [answer.dst, answer]));
  const names = new Map(plan.cards.map(([name], at) => [standIn(at), name]));
  const unreached = new Map<string, string>();
  for (const [host, way] of plan.ways) {
    const { dev = '', prefsrc = '', ...rest } = answers.get(host) ?? {};
    const isSame =
      typeof way !== 'string' &&
      way.sources.includes(prefsrc) &&
      way.hops.some((hop) => hop.dev === (names.get(dev) ?? dev) && gatewayOf(hop) === gatewayOf(rest));
    if (!isSame) unreached.set(host, typeof way === 'string' ? way : 'it would take another route');
  }
  return unreached;
};
