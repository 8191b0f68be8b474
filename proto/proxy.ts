/** Which proxy a request to the outside takes, by the usual variables. The agent and the CLI both ask here. */
import ipaddr from 'ipaddr.js';
import { ShoalError } from './error.ts';

type Environment = Readonly<Record<string, string | undefined>>;

const isInRange = (host: string, range: string): boolean => {
  if (!ipaddr.isValid(host) || !ipaddr.isValidCIDR(range)) return false;
  const [address, network] = [ipaddr.process(host), ipaddr.parseCIDR(range)];
  return address.kind() === network[0].kind() && address.match(network);
};

/** A domain with its subdomains, an address or a CIDR range. The first two may have a port. */
const matches = (entry: string, host: string, port: string): boolean => {
  if (entry === '*') return true;
  if (entry.includes('/')) return isInRange(host, entry);
  const [, name = entry, only = port] =
    /^\[(.+)\](?::(\d+))?$/.exec(entry) ?? /^([^:]+):(\d+)$/.exec(entry) ?? [];
  const domain = name.replace(/^\*?\./, '');
  if (only !== port || domain === '') return false;
  if (ipaddr.isValid(host)) return isInRange(host, `${domain}/${domain.includes(':') ? 128 : 32}`);
  return host === domain || host.endsWith(`.${domain}`);
};

/** Through a proxy, these would name the proxy's own host. */
const alwaysDirect = ['localhost', '127.0.0.0/8', '::1'];

/**
 * The proxy's URL, or undefined to connect directly. It reads `http_proxy` or `https_proxy`, by the scheme of `url`,
 * and `no_proxy`, each also in upper case. Throws BAD_REQUEST for a proxy that cannot be used.
 */
export const proxyFor = (url: URL, environment: Environment): string | undefined => {
  const read = (name: string): string => (environment[name] || environment[name.toUpperCase()] || '').trim();
  const isSecure = url.protocol === 'https:';
  const variable = isSecure ? 'https_proxy' : 'http_proxy';
  const text = read(variable);
  if (text === '') return undefined;
  const [host, port] = [url.hostname.replace(/^\[|\]$|\.$/g, ''), url.port || (isSecure ? '443' : '80')];
  const direct = [
    ...alwaysDirect,
    ...read('no_proxy')
      .toLowerCase()
      .split(/[\s,]+/),
  ];
  if (direct.some((entry) => matches(entry, host, port))) return undefined;
  const proxy = URL.parse(text.includes('://') ? text : `http://${text}`);
  if (proxy && /^https?:$/.test(proxy.protocol)) return proxy.href;
  // The value is not shown, because it may hold a password.
  throw new ShoalError('BAD_REQUEST', `Cannot use the proxy in ${variable}: it is not an http or https URL`);
};
