/** The options of `shoal login-source add ldap`, and the `ldap` options of Keystone that they stand for. */
import { readFileSync } from 'node:fs';
import { type Command, Option } from 'commander';
import { ShoalError } from '../../proto/error.ts';
import { onlyCertificates } from '../../proto/secret.ts';
import { type Pairs, pairs, repeatable } from '../option-values.ts';
import { say } from '../output.ts';
import { readPassword } from '../user-file.ts';

const common = { query_scope: 'sub', page_size: 500, group_ad_nesting: true };

const presets = {
  'active-directory': {
    ...common,
    user_objectclass: 'user',
    // Computers are of the class `user` too.
    user_filter: '(objectCategory=person)',
    user_id_attribute: 'objectGUID',
    user_name_attribute: 'sAMAccountName',
    user_enabled_attribute: 'userAccountControl',
    user_enabled_mask: 2,
    group_objectclass: 'group',
    group_id_attribute: 'objectGUID',
    group_name_attribute: 'sAMAccountName',
  },
  openldap: {
    ...common,
    user_filter: '',
    user_id_attribute: 'entryUUID',
    user_name_attribute: 'uid',
    user_enabled_attribute: 'pwdAccountLockedTime',
    user_enabled_invert: true,
    user_enabled_default: 'False',
    group_id_attribute: 'entryUUID',
    group_name_attribute: 'cn',
  },
};

export interface LdapOptions {
  readonly preset: keyof typeof presets;
  readonly url: readonly string[];
  readonly base: string;
  readonly bindUser?: string;
  readonly bindPasswordFile?: string;
  readonly caFile?: string;
  readonly tls: boolean;
  readonly userFilter?: string;
  readonly option?: Pairs;
  readonly testUser?: string;
  readonly testPasswordFile?: string;
  readonly yes?: true;
}

export const withLdapOptions = (command: Command): Command =>
  command
    .addOption(
      new Option('--preset <kind>', 'the kind of directory')
        .choices(Object.keys(presets))
        .makeOptionMandatory(),
    )
    .requiredOption('--url <url>', 'ldaps://HOST, or ldap://HOST for StartTLS (repeatable)', repeatable)
    .requiredOption('--base <dn>', 'where users and groups are, such as dc=example,dc=com')
    .option('--bind-user <dn>', 'the account that reads the directory (default: anonymous)')
    .option('--bind-password-file <file>', 'read its password from a file, or from standard input with -')
    .option('--ca-file <file>', "the authority of the servers' certificates, in PEM")
    .option('--no-tls', 'send passwords to ldap:// servers unencrypted')
    .option('--user-filter <filter>', 'take only the users that match this LDAP filter')
    .option('--option <key=value>', 'any ldap option, in place of that of the preset (repeatable)', pairs)
    .option('--test-user <name>', 'the user to look up (default: the first one)')
    .option('--test-password-file <file>', "also try this user's password")
    .option('--yes', 'do not ask before people gain or lose access');

const readAuthority = (file: string): string => {
  let text: string;
  try {
    text = readFileSync(file, 'latin1');
  } catch (cause) {
    throw new ShoalError('NOT_FOUND', `Cannot read the certificate from "${file}"`, { cause });
  }
  const certificates = onlyCertificates(text);
  if (!certificates)
    throw new ShoalError('BAD_REQUEST', `Cannot use "${file}": expected a certificate in PEM`);
  return certificates.trim();
};

/**
 * A preset says how to read its own attribute. Read that way, another one could let in just those whom it should keep out.
 * One that is named for a lock, such as `nsAccountLock`, reads like that of `openldap`. Throws BAD_REQUEST.
 */
const checkEnabledAttribute = ({ preset, option = {} }: LdapOptions): void => {
  const attribute = option.user_enabled_attribute;
  const isPresets = attribute?.toLowerCase() === presets[preset].user_enabled_attribute.toLowerCase();
  if (!attribute || isPresets || 'user_enabled_mask' in option) return;
  // An attribute with Active Directory's flags works, whatever its name.
  if (preset === 'active-directory')
    say(
      `Warning: ${attribute} is read as the flags of userAccountControl, in which 0 and 1 both let a user in. If it is true or false, add --option user_enabled_mask=0, and user_enabled_invert=true if true keeps a user out`,
    );
  if (preset !== 'openldap' || 'user_enabled_invert' in option || /lock|disable/i.test(attribute)) return;
  throw new ShoalError(
    'BAD_REQUEST',
    `Cannot tell what ${attribute} means. If TRUE keeps a user out, add --option user_enabled_invert=true. If TRUE lets a user in, add --option user_enabled_invert=false, and user_enabled_default=True to let in those without it`,
  );
};

/** `hasGroupClasses`: every host knows the option `group_standard_classes`. Throws BAD_REQUEST, NOT_FOUND. */
export const readLdapOptions = async (options: LdapOptions, hasGroupClasses = true) => {
  const { base, bindUser, bindPasswordFile, caFile, testUser, testPasswordFile } = options;
  const userFilter = options.userFilter?.trim();
  if ((bindUser === undefined) !== (bindPasswordFile === undefined))
    throw new ShoalError('BAD_REQUEST', 'Give --bind-user and --bind-password-file together');
  if (testPasswordFile !== undefined && testUser === undefined)
    throw new ShoalError('BAD_REQUEST', 'Give --test-user with --test-password-file');
  if (testPasswordFile === '-' && bindPasswordFile === '-')
    throw new ShoalError('BAD_REQUEST', 'Only one of the two passwords can come from standard input');
  checkEnabledAttribute(options);
  const preset = presets[options.preset];
  const namesClass = Object.keys(options.option ?? {}).some((name) =>
    /^group_(objectclass|member)/.test(name),
  );
  const ldap = {
    ...preset,
    ...(options.preset === 'openldap' && hasGroupClasses && !namesClass && { group_standard_classes: true }),
    url: options.url.join(','),
    use_tls: options.tls,
    user_tree_dn: base,
    group_tree_dn: base,
    ...(bindPasswordFile !== undefined && { user: bindUser, password: await readPassword(bindPasswordFile) }),
    ...(caFile !== undefined && { tls_cacert: readAuthority(caFile) }),
    ...(userFilter !== undefined && {
      user_filter: `(&${preset.user_filter}${userFilter.startsWith('(') ? userFilter : `(${userFilter})`})`,
    }),
    ...options.option,
  };
  const password = testPasswordFile === undefined ? undefined : await readPassword(testPasswordFile);
  return { ldap, user: testUser === undefined ? undefined : { name: testUser, password } };
};
