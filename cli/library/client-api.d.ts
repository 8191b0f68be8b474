/**
 * The public interface of `shoal/client`. The implementation is checked against it.
 *
 * Calls reject with an Error that has a `code`, such as `NOT_FOUND`, `FORBIDDEN` or `CONFLICT`.
 */
import type { ProjectServices, Services, Transport } from '../../proto/client/port.ts';
import type { ConnectOptions } from './api.d.ts';

export type * from '../../proto/client/port.ts';

export interface Cloud extends ProjectServices {
  readonly userId: string;
  /** Of the host in use, which changes when that host fails. */
  readonly origin: string;
}

/** Logs in, and renews the token in time. Calls use Compute 2.93 and Block Storage 3.66. */
export declare const connect: (options?: ConnectOptions) => Promise<Cloud>;

/** For a program that has its own token and transport. Without a microversion, calls use the oldest. */
export declare const openServices: (
  transport: Transport,
  microversions?: { readonly compute?: string; readonly volume?: string },
) => Services;
