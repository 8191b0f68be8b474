/**
 * The bridge that stands for the outside world in a dev cluster. All hosts use it as the physical network `public`,
 * and its address is that network's gateway, so floating IPs are reachable from where the cluster was started.
 */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, realpathSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import ipaddr from 'ipaddr.js';
import { writeFileAtomicSync } from '../../agent/base/atomic-file.ts';
import type { Rehearsal } from './rehearsal.ts';

const forwardingFile = '/proc/sys/net/ipv4/ip_forward';
/** The second range, set aside for benchmarks by RFC 2544, is for machines that route all of the first. */
const ranges = ['172.24', '198.18'];

export interface PublicBridge {
  readonly name: string;
  /** The first three bytes of its /24. */
  readonly prefix: string;
  /** Whether guests may reach beyond this machine. */
  readonly hasNat: boolean;
  /** IP forwarding was off before, and is turned off again with the bridge. */
  readonly enabledForwarding: boolean;
}

/** Under npm, PATH starts with a folder in which `nft` is an unrelated program. */
const system = (program: string, ...args: string[]): string =>
  execFileSync(program, args, {
    env: { PATH: '/usr/sbin:/usr/bin:/sbin:/bin' },
    encoding: 'utf8',
    stdio: 'pipe',
  });

const fileOf = ({ directory }: Rehearsal): string => join(directory, 'public-network.json');

const load = (rehearsal: Rehearsal): PublicBridge | undefined =>
  existsSync(fileOf(rehearsal)) ? JSON.parse(readFileSync(fileOf(rehearsal), 'utf8')) : undefined;

export const writeJson = (file: string, value: unknown): void => {
  writeFileAtomicSync(file, JSON.stringify(value, null, 2), { mode: 0o600 });
};

const exists = (name: string): boolean => system('ip', '-json', 'link').includes(`"ifname":"${name}"`);

/** Tells whether this machine has no route to the /24 that starts with three given bytes. */
const unroutedPrefixes = (): ((prefix: string) => boolean) => {
  const routes: { dst: string }[] = JSON.parse(system('ip', '-json', '-4', 'route', 'show', 'table', 'all'));
  const taken = routes.filter(({ dst }) => dst.includes('/')).map(({ dst }) => ipaddr.parseCIDR(dst));
  // Routes shorter than /8 are the halves of a VPN's default route.
  return (prefix) =>
    !taken.some(([net, bits]) => bits >= 8 && ipaddr.parse(`${prefix}.0`).match(net, Math.min(bits, 24)));
};

/** The choice starts from the folder's name, so that dev clusters on one machine rarely pick the same range. */
const choose = ({ directory }: Rehearsal): PublicBridge => {
  const hash = createHash('sha256').update(realpathSync(directory)).digest();
  const prefix = ranges
    .flatMap((range) =>
      Array.from({ length: 256 }, (_, step) => `${range}.${(hash.readUInt8() + step) % 256}`),
    )
    .find(unroutedPrefixes());
  if (!prefix) throw new Error(`this machine has routes to all of ${ranges.join(' and ')}`);
  return { name: `shoal${hash.toString('hex', 0, 4)}`, prefix, hasNat: false, enabledForwarding: false };
};

const dropTable = (name: string): string => `add table inet ${name}; delete table inet ${name}\n`;

const rules = ({ name, prefix, hasNat, enabledForwarding }: PublicBridge): string => `table inet ${name} {
  chain forwarding {
    type filter hook forward priority 0
    iifname ${name} oifname ${name} accept
    ${hasNat ? `iifname ${name} accept; oifname ${name} ct state established,related accept` : ''}
    ${enabledForwarding ? 'meta nfproto ipv4 meta iifkind != "bridge" oifname != "shoal*" drop' : ''}
    iifname ${name} drop
    oifname ${name} drop
  }
  ${hasNat ? `chain outbound { type nat hook postrouting priority 100; ip saddr ${prefix}.0/24 ip daddr != ${prefix}.0/24 masquerade; }` : ''}
}`;

/** Idempotent. Without `nat` the last choice holds. Throws where links cannot be created. */
export const openPublicBridge = (rehearsal: Rehearsal, nat?: boolean): PublicBridge => {
  const known = load(rehearsal) ?? choose(rehearsal);
  const { name, prefix } = known;
  const hasNat = nat ?? known.hasNat;
  const wasOff = known.enabledForwarding || readFileSync(forwardingFile, 'utf8').trim() === '0';
  const bridge = { name, prefix, hasNat, enabledForwarding: hasNat && wasOff };
  system('nft', dropTable(name) + rules(bridge));
  writeJson(fileOf(rehearsal), bridge);
  if (!exists(name)) {
    // Without a MAC address of its own, a bridge takes that of a port, and changes it when that host leaves.
    system(
      'ip',
      'link',
      'add',
      name,
      'address',
      `02:00${name.slice(-8).replace(/../g, ':$&')}`,
      'type',
      'bridge',
    );
    const acceptRa = `/proc/sys/net/ipv6/conf/${name}/accept_ra`;
    if (existsSync(acceptRa)) writeFileSync(acceptRa, '0');
  }
  system('ip', 'address', 'replace', `${prefix}.1/24`, 'dev', name);
  system('ip', 'link', 'set', name, 'up');
  if (bridge.enabledForwarding || known.enabledForwarding) writeFileSync(forwardingFile, hasNat ? '1' : '0');
  return bridge;
};

/** Takes over the range of another dev cluster. False if it is no such range, or if this machine routes it elsewhere. */
export const movePublicBridge = (rehearsal: Rehearsal, bridge: PublicBridge, cidr: string): boolean => {
  const [, prefix = '', range = ''] = /^((\d+\.\d+)\.\d+)\.0\/24$/.exec(cidr) ?? [];
  if (!ranges.includes(range) || !unroutedPrefixes()(prefix)) return false;
  system('ip', 'address', 'delete', `${bridge.prefix}.1/24`, 'dev', bridge.name);
  writeJson(fileOf(rehearsal), { ...bridge, prefix });
  openPublicBridge(rehearsal);
  return true;
};

export const closePublicBridge = (rehearsal: Rehearsal): void => {
  const bridge = load(rehearsal);
  if (!bridge || process.getuid?.() !== 0) return;
  if (bridge.enabledForwarding) {
    writeFileSync(forwardingFile, '0');
    writeJson(fileOf(rehearsal), { ...bridge, enabledForwarding: false });
  }
  if (exists(bridge.name)) system('ip', 'link', 'delete', bridge.name);
  system('nft', dropTable(bridge.name));
};
