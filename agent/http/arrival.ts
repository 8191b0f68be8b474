/** Where a request came from, and how. `X-Forwarded-*` headers count only on a connection from a trusted proxy. */

import type { IncomingMessage } from 'node:http';
import { BlockList, isIP } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { ShoalError } from '../../proto/error.ts';
import type { FrontendSettings } from './frontend.ts';

export interface Arrival {
  /** The client's. */
  readonly address: string;
  /** Did the client use TLS? */
  readonly isSecure: boolean;
  /** `1.3`. Absent without TLS, and behind a proxy, which does not tell the client's. */
  readonly tlsVersion?: string | undefined;
  /** As the client wrote it, unchecked. */
  readonly host: string | undefined;
}

const familyOf = (address: string): 'ipv4' | 'ipv6' => (address.includes(':') ? 'ipv6' : 'ipv4');

/** An IP address, or a range in CIDR notation. */
export const isAddressRange = (text: string): boolean => {
  const [, address = '', bits = '0'] = /^([^/%]+)(?:\/(\d{1,3}))?$/.exec(text) ?? [];
  return isIP(address) !== 0 && Number(bits) <= (isIP(address) === 4 ? 32 : 128);
};

/** What counts as one client: an IPv4 address, or the /64 of an IPv6 address, because one machine has all of that. */
export const networkOf = (address: string): string => {
  const bare = address.replace(/%.*/, '').replace(/^::ffff:(?=[\d.]+$)/i, '');
  if (isIP(bare) !== 6) return bare;
  const [head = [], tail = []] = new URL(`http://[${bare}]`).hostname
    .slice(1, -1)
    .split('::')
    .map((half) => (half ? half.split(':') : []));
  const groups = [...head, ...Array<string>(8 - head.length - tail.length).fill('0'), ...tail];
  return `${groups.slice(0, 4).join(':')}::/64`;
};

const compiled = new WeakMap<readonly string[], BlockList>();

const isWithin = (ranges: readonly string[], address: string): boolean => {
  let list = compiled.get(ranges);
  if (!list) {
    list = new BlockList();
    for (const [start = '', bits] of ranges.map((range) => range.split('/')))
      if (bits === undefined) list.addAddress(start, familyOf(start));
      else list.addSubnet(start, Number(bits), familyOf(start));
    compiled.set(ranges, list);
  }
  return list.check(address, familyOf(address));
};

const valuesOf = (raw: IncomingMessage, name: string): string[] =>
  String(raw.headers[name] ?? '')
    .split(',')
    .flatMap((value) => value.trim() || []);

/** Each proxy appends the address that it saw. Entries left of the first untrusted one are the client's own claims. */
const clientAddress = (raw: IncomingMessage, proxy: string, trusted: readonly string[]): string => {
  let address = proxy;
  for (const entry of valuesOf(raw, 'x-forwarded-for').reverse()) {
    // Some proxies add the client's port.
    const hop = entry.replace(/^\[(.*)\](:\d+)?$/, '$1').replace(/^([\d.]+):\d+$/, '$1');
    if (isIP(hop) === 0) break;
    address = hop;
    if (!isWithin(trusted, hop)) break;
  }
  return address;
};

export const arrivalOf = (raw: IncomingMessage, { trustedProxies }: FrontendSettings): Arrival => {
  const address = raw.socket.remoteAddress ?? '';
  const isSecure = 'encrypted' in raw.socket;
  const { host } = raw.headers;
  if (!trustedProxies || !isWithin(trustedProxies, address)) {
    if (!isSecure) return { address, isSecure, host };
    return {
      address,
      isSecure,
      host,
      tlsVersion: (raw.socket as TLSSocket).getProtocol()?.replace('TLSv', ''),
    };
  }
  const scheme = valuesOf(raw, 'x-forwarded-proto').at(-1);
  return {
    address: clientAddress(raw, address, trustedProxies),
    isSecure: scheme === undefined ? isSecure : /^(https|wss)$/i.test(scheme),
    host: valuesOf(raw, 'x-forwarded-host').at(-1) ?? host,
  };
};

const hostPattern = /^[\w.-]+(:\d{1,5})?$|^\[[\da-fA-F:.]+\](:\d{1,5})?$/;

/** Links are built on it, so a Host header that is no host is refused. HTTP/1.0 without one gets the address it reached. */
export const originOf = (raw: IncomingMessage, { host, isSecure }: Arrival): string => {
  const scheme = isSecure ? 'https' : 'http';
  if (host === undefined && raw.httpVersion === '1.1')
    throw new ShoalError('BAD_REQUEST', 'Cannot take a request of HTTP/1.1 without a Host header');
  if (!host) return `${scheme}://${raw.socket.localAddress}:${raw.socket.localPort}`;
  if (!hostPattern.test(host))
    throw new ShoalError(
      'BAD_REQUEST',
      `Cannot take the Host header ${JSON.stringify(host)}: send host:port`,
    );
  return `${scheme}://${host}`;
};
