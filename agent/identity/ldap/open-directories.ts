/**
 * Domains that take their users and groups from an LDAP directory. Passes copy them into the ordinary records, so only
 * a login with a password waits for the directory.
 */

import { ShoalError } from '../../../proto/error.ts';
import type { LdapTest } from '../../../proto/rest/identity/ldap-test.ts';
import type { Journal } from '../../journal/port.ts';
import type { DutyMembers } from '../../membership/duty.ts';
import type { Formats } from '../../membership/formats.ts';
import type { openLdap } from '../../outbound/ldap.ts';
import type { Runtime } from '../../runtime/ports.ts';
import type { Tables } from '../../table/port.ts';
import { removeEndedCredentials } from '../credential-removal.ts';
import type { Departures } from '../departures.ts';
import type { Directory, DomainConfig } from '../directory.ts';
import { badRequest, notFound } from '../error.ts';
import { ldapReadMs, ldapSlowPassMs } from '../limits.ts';
import { type DirectoryLogins, openDirectoryLogins } from './logins.ts';
import { recordsOf } from './pass.ts';
import { isFromDirectory } from './plan.ts';
import { openServers } from './servers.ts';
import { hasDirectory, type LdapSettings, ldapDefaults, ldapSettingsOf } from './settings.ts';
import { openSync, type Sync } from './sync.ts';
import { type TrialUser, tryDirectory } from './trial.ts';

export interface Directories extends Pick<Sync, 'reconcile' | 'start' | 'findings'>, DirectoryLogins {
  /**
   * Stores what `next` makes of a domain's configuration. Throws what it throws, and CONFLICT during an upgrade.
   * `isAccepted`: the admin has seen what it changes, so the next pass believes the directory.
   */
  configure(
    domainId: string,
    next: (stored: DomainConfig) => DomainConfig,
    isAccepted?: boolean,
  ): Promise<DomainConfig>;
  /** Of the options that all hosts know. */
  defaults(): Partial<LdapSettings>;
  /** Stores nothing. Throws BAD_REQUEST with what failed, and NOT_FOUND. */
  test(settings: LdapSettings, user?: TrialUser, domainId?: string): Promise<LdapTest>;
}

export const openDirectories = ({
  runtime,
  tables,
  directory,
  departures,
  journal,
  formats,
  members,
  connect,
}: {
  readonly runtime: Runtime;
  readonly tables: Tables;
  readonly directory: Directory;
  readonly departures: Departures;
  readonly journal: Pick<Journal, 'append'>;
  readonly formats: Formats;
  readonly members?: DutyMembers | undefined;
  readonly connect?: typeof openLdap | undefined;
}): Directories => {
  const { clock } = runtime;
  const onServer = openServers(runtime, ldapSlowPassMs, connect);
  const onTriedServer = openServers(runtime, Infinity, connect);
  const parts = { clock, directory, departures, onServer, journal, formats };
  const { configuring, ...sync } = openSync(runtime, tables, parts, members);

  const configure: Directories['configure'] = async (domainId, next, isAccepted = false) => {
    const concernsDirectory = (config: DomainConfig): boolean =>
      hasDirectory(config) || config.ldap?.password !== undefined;
    const before = (await directory.configs.get(domainId, '')) ?? {};
    const isConcerned = concernsDirectory(before) || concernsDirectory(next(before));
    const write = async (): Promise<DomainConfig> =>
      (await directory.changing('config', domainId, () =>
        directory.configs.change(domainId, '', (stored) => {
          const config = next(stored ?? {});
          if (!isConcerned && concernsDirectory(config))
            throw new ShoalError('CONTENDED', 'The configuration has changed meanwhile. Try again');
          return Object.keys(config).length > 0 ? config : undefined;
        }),
      )) ?? {};
    if (!isConcerned) return write();
    formats.require('directories', 'use a directory');
    if (ldapSettingsOf(next(before))?.group_standard_classes)
      formats.require('groupClasses', 'use the ldap option group_standard_classes');
    if (!hasDirectory(before) && hasDirectory(next(before)))
      await removeEndedCredentials(
        directory,
        await directory.users.list(domainId, { rowsMax: Infinity, matches: isFromDirectory }),
      );
    return configuring(domainId, write, isAccepted);
  };

  const test: Directories['test'] = async (settings, user, domainId) => {
    const domain = domainId === undefined ? undefined : await directory.domain(domainId);
    if (domainId !== undefined && !domain) throw notFound('domain', domainId);
    const reading = {
      domainId: domain?.id ?? '',
      domainName: domain?.name ?? '',
      records: domain
        ? await recordsOf({ directory, formats }, domain.id)
        : { users: [], groups: [], tombstones: [] },
      nowMs: clock.wallMs(),
      tellsNamesakesApart: formats.has('leavers'),
    };
    return onTriedServer(
      settings,
      (connection) => tryDirectory(connection, directory, settings, reading, user),
      { workMs: ldapReadMs },
    ).catch((error: Error) => {
      throw badRequest(`Cannot use the directory at ${error.message}`);
    });
  };

  const { group_standard_classes: _, ...olderDefaults } = ldapDefaults;
  return {
    ...sync,
    ...openDirectoryLogins(runtime, directory, connect),
    configure,
    defaults: () => (formats.has('groupClasses') ? ldapDefaults : olderDefaults),
    test,
  };
};
