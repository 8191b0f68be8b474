/**
 * DIR/clouds.yaml, all as the admin: `shoal` at the first host, one entry for each host, and `shoal-tls`, which is
 * `shoal` over HTTPS. The others use plain HTTP on the loopback address, for programs that ignore `cacert`.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse, stringify } from 'yaml';
import { writeFileAtomicSync } from '../../agent/base/atomic-file.ts';
import type { Rehearsal, RehearsalHost } from './rehearsal.ts';

export const caFileOf = (host: RehearsalHost): string => join(host.dataDir, 'ca.pem');

/** Each port serves both. */
export const httpsUrlOf = (url: string): string => url.replace(/^http:/, 'https:');

/** `shoal init` wrote the credentials into the first host's own file. */
export const writeCloudsFile = (rehearsal: Rehearsal): string => {
  const [first] = rehearsal.hosts;
  if (!first) throw new Error('a rehearsal has at least one host');
  const own = parse(readFileSync(join(first.dataDir, 'clouds.yaml'), 'utf8')) as {
    clouds: { shoal: { auth: object } };
  };
  const entry = (apiUrl: string) => ({
    ...own.clouds.shoal,
    cacert: caFileOf(first),
    shoal_hosts: rehearsal.hosts.map((host) => host.apiUrl).filter((url) => url !== apiUrl),
    auth: { ...own.clouds.shoal.auth, auth_url: `${apiUrl}/identity/v3` },
  });
  const clouds = Object.fromEntries([
    ['shoal', entry(first.apiUrl)],
    ...rehearsal.hosts.map((host) => [host.name, entry(host.apiUrl)] as const),
    ['shoal-tls', entry(httpsUrlOf(first.apiUrl))],
  ]);
  const file = join(rehearsal.directory, 'clouds.yaml');
  writeFileAtomicSync(file, stringify({ clouds }, { aliasDuplicateObjects: false, compat: 'yaml-1.1' }), {
    mode: 0o600,
  });
  return file;
};
