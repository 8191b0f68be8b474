/**
 * Finds the hosts of a cluster on the LAN, with the records of libp2p's mDNS specification.
 *
 * libp2p's own module sends on the default route only and announces private addresses only. Clusters often have a
 * network of their own without a gateway, so this one chooses its interfaces.
 *
 * Every host receives every packet. So a host asks only while it misses another, and only a few answer: they tell
 * the asker where the others are.
 */
import { networkInterfaces } from 'node:os';
import multicastDns from 'multicast-dns';
import type { Runtime } from '../../runtime/ports.ts';

const queryEveryMs = 10_000;
/** A host answers after a random time up to this ... */
export const mdnsAnswerDelayMs = 500;
/** ... unless this many hosts have answered by then. */
const answersWanted = 3;
const recordTtlSeconds = 120;
const addressPrefix = 'dnsaddr=';

export interface MdnsSettings {
  /** The cluster's discovery topic. */
  readonly topic: string;
  /** Multiaddrs to announce, each ending in `/p2p/HOSTID`. Empty for a host that only searches. */
  readonly own: readonly string[];
  /** Receives each multiaddr that is announced. Anybody on the LAN may have sent it. */
  found(address: string): void;
  /** Queries are sent only while this is true. */
  isSearching(): boolean;
}

/** The interfaces that this host listens on, or else all that have an IPv4 address. */
const interfacesFor = (own: readonly string[]): string[] => {
  const all = Object.values(networkInterfaces())
    .flatMap((addresses) => addresses ?? [])
    .filter(({ family }) => family === 'IPv4')
    .map(({ address }) => address);
  const listening = all.filter((ip) => own.some((address) => address.startsWith(`/ip4/${ip}/`)));
  return listening.length > 0 ? listening : all;
};

const startOnInterface = (
  { chance, log, timers }: Runtime,
  ip: string,
  settings: MdnsSettings,
): (() => void) => {
  const service = `shoal-${settings.topic.replaceAll(/[^A-Za-z0-9]/g, '').slice(0, 24)}.local`;
  const instance = `${Buffer.from(chance.bytes(16)).toString('hex')}.${service}`;
  const socket = multicastDns({ interface: ip, bind: '0.0.0.0' });
  let cancelQuery: (() => void) | undefined;
  let cancelAnswer: (() => void) | undefined;
  let answersHeard = 0;

  const scheduleQuery = (delayMs: number): void => {
    cancelQuery?.();
    cancelQuery = timers.after(delayMs, () => {
      if (settings.isSearching()) socket.query({ questions: [{ name: service, type: 'PTR' }] });
      scheduleQuery(queryEveryMs);
    });
  };
  const answer = (): void => {
    cancelAnswer = undefined;
    if (answersHeard >= answersWanted) return;
    const ttl = recordTtlSeconds;
    socket.respond([
      { name: service, type: 'PTR', ttl, data: instance },
      ...settings.own.map((address) => ({
        name: instance,
        type: 'TXT' as const,
        ttl,
        data: addressPrefix + address,
      })),
    ]);
  };

  socket.on('error', (error) => log.warn('mDNS is unavailable', { ip, error }));
  socket.on('query', ({ questions = [] }) => {
    if (!questions.some(({ name }) => name === service)) return;
    // Answers are multicast, so one host's query serves all (RFC 6762, 7.3).
    scheduleQuery(queryEveryMs * (1 + chance.random()));
    answersHeard = 0;
    if (settings.own.length > 0) cancelAnswer ??= timers.after(mdnsAnswerDelayMs * chance.random(), answer);
  });
  socket.on('response', ({ answers = [] }) => {
    if (answers.some(({ name }) => name === service)) answersHeard++;
    for (const record of answers) {
      if (record.type !== 'TXT' || record.name === instance || !record.name.endsWith(service)) continue;
      for (const text of [record.data].flat().map(String))
        if (text.startsWith(addressPrefix)) settings.found(text.slice(addressPrefix.length));
    }
  });
  scheduleQuery(0);

  return () => {
    cancelQuery?.();
    cancelAnswer?.();
    socket.destroy();
  };
};

export const startMdns = (runtime: Runtime, settings: MdnsSettings): Disposable => {
  const sockets = new DisposableStack();
  for (const ip of interfacesFor(settings.own)) sockets.defer(startOnInterface(runtime, ip, settings));
  return sockets;
};
