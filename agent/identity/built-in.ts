/** What each cloud has from the start. Ids are made from names, so that all hosts make the same. */
import { createHash } from 'node:crypto';

export const builtInRoles = ['admin', 'manager', 'member', 'reader', 'ResellerAdmin', 'service'] as const;
export const defaultDomainId = 'default';

export const builtInId = (what: string): string =>
  createHash('sha256').update(`shoal ${what}`).digest('hex').slice(0, 32);

export const builtInServiceId = (type: string): string =>
  createHash('sha256').update(`service ${type}`).digest('hex').slice(0, 32);

/** As in Keystone after its bootstrap: admin implies manager implies member implies reader. */
export const builtInRules = (
  [
    ['admin', 'manager'],
    ['manager', 'member'],
    ['member', 'reader'],
  ] as const
).map(([prior, implied]) => [builtInId(`role ${prior}`), builtInId(`role ${implied}`)] as const);
