/** Bounds of temporary keys, AWS's own where it has one. */
import { KiB } from '../../../../proto/units.ts';

/** A form: the longest has a policy, of which each character may take nine. */
export const formBytesMax = 32 * KiB;

/** It travels with each request, in its session token: AWS's. */
export const sessionPolicyCharactersMax = 2048;

/** In seconds. */
export interface Lifetime {
  readonly least: number;
  readonly most: number;
  readonly usual: number;
}
/** How long a temporary key is good for: AWS's. */
export const roleSeconds: Lifetime = { least: 900, most: 43_200, usual: 3600 };
export const sessionSeconds: Lifetime = { least: 900, most: 129_600, usual: 43_200 };
