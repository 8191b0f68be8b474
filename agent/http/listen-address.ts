/** `host:port`, IPv6 in brackets, or `unix:PATH`. */
import { ShoalError } from '../../proto/error.ts';

export type ListenAddress = { readonly host: string; readonly port: number } | { readonly path: string };

export interface Bound {
  readonly url: string;
  readonly port: number;
}

/** Throws BAD_REQUEST. */
export const parseListen = (listen: string): ListenAddress => {
  if (listen.startsWith('unix:')) return { path: listen.slice('unix:'.length) };
  const [, host, port] = /^(.+):(\d{1,5})$/.exec(listen) ?? [];
  if (!host || Number(port) > 65535)
    throw new ShoalError('BAD_REQUEST', `Cannot listen on ${JSON.stringify(listen)}: say host:port`);
  return { host: host.replace(/^\[|\]$/g, ''), port: Number(port) };
};

/** Where a server that was asked for `address` listens. */
export const boundUrl = (address: ListenAddress, bound: { readonly port: number } | string | null): Bound => {
  if ('path' in address) return { url: `unix:${address.path}`, port: 0 };
  const port = typeof bound === 'object' && bound ? bound.port : address.port;
  const host = address.host.includes(':') ? `[${address.host}]` : address.host;
  return { url: `http://${host}:${port}`, port };
};
