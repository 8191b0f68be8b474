/**
 * Host names that give a tenant's static site an origin of its own, where it needs no sandbox:
 *
 *     CONTAINER-PROJECTID.sites.example.org/page     /v1/AUTH_PROJECTID/CONTAINER/page
 *     PROJECTID.sites.example.org/CONTAINER/page     the same, for a container whose name does not fit a host name
 *
 * Both are one label, so that one wildcard certificate covers all sites. Every path on such a host is an object's:
 * neither the panel nor another project is served there.
 */
import type { IncomingMessage } from 'node:http';

const sitePattern = /^(?:([a-z\d][a-z\d-]*)-)?([\da-f]{32})\.([^:]+?)\.?(?::\d+)?$/;

/**
 * The Swift path that the request's host stands for, or '' if it is not a site. Only `Host` counts: a cache would
 * store the answer to a forged `X-Forwarded-Host` under the panel's origin.
 */
export const sitePrefixOf = (raw: IncomingMessage, siteDomain: string | undefined): string => {
  if (siteDomain === undefined) return '';
  const [, container, project, domain] = sitePattern.exec(raw.headers.host?.toLowerCase() ?? '') ?? [];
  if (domain !== siteDomain) return '';
  return container === undefined ? `/v1/AUTH_${project}` : `/v1/AUTH_${project}/${container}`;
};
