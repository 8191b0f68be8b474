/** Which saved rows let somebody in. `test/backup/restored-access.test.ts` fails for a saved table that is not decided. */
import { listeners } from '../../../balancer/collections.ts';
import type { ListenerRecord } from '../../../balancer/records.ts';
import type { DraftRow } from '../../../flow/restore-draft.ts';
import { grantAt, parseActorKey } from '../../../identity/grants.ts';
import type {
  ApplicationCredentialRow,
  CredentialRow,
  DomainRow,
  MappingRow,
  ProviderRow,
  TrustRow,
  UserRow,
} from '../../../identity/records.ts';
import type { ImageRow } from '../../../image/records.ts';
import {
  floatingIps,
  networks,
  ports,
  rbacPolicies,
  rules,
  securityGroups,
} from '../../../network/model/collections.ts';
import { forwardingsOf } from '../../../network/model/forwardings.ts';
import type {
  FloatingIpRecord,
  NetworkRecord,
  PortRecord,
  RbacPolicyRecord,
  RuleRecord,
} from '../../../network/records.ts';
import { formatRange } from '../../../network/resources/port-forwardings.ts';
import { policyText, publicUses, ruleText } from '../../../network/restore/access-text.ts';
import type { AccountRow, ContainerRow } from '../../../object/records.ts';
import { accountOpenings, bucketOpenings } from '../../../object/restore/bucket-access.ts';

export interface Right {
  readonly text: string;
  /** With the row's key, this tells whether another backup has the same. It may be a secret. Default: the text. */
  readonly value?: unknown;
  /** Nearly every row has one, so it is named only when it is known to have changed. */
  readonly isCommon?: true;
}

/** Of a record in this table, or else the id. */
export type NameOf = (table: string, id: string) => string;

export interface AccessRule {
  /** Its rights, in the plural. */
  readonly title: string;
  rightsOf(saved: DraftRow<unknown>, nameOf: NameOf): Right[];
}

const rule = <Row>(
  title: string,
  rightsOf: (saved: DraftRow<Row>, nameOf: NameOf) => Right[],
): AccessRule => ({
  title,
  rightsOf,
});

/** For a named record of Identity, which is stored in a slot. */
const slotRule = <Row>(title: string, rightsOf: (row: Row, nameOf: NameOf) => Right[]): AccessRule =>
  rule<{ readonly row: Row | null }>(title, ({ row: { row } }, nameOf) => (row ? rightsOf(row, nameOf) : []));

const enabledRule = (noun: string): AccessRule =>
  slotRule<DomainRow>(`${noun}s`, ({ name, enabled }) =>
    enabled ? [{ text: `logins to ${noun} ${name}`, value: true, isCommon: true }] : [],
  );

const grantRights = ({ partitionKey, sortKey }: DraftRow<unknown>, nameOf: NameOf): Right[] => {
  const actor = parseActorKey(partitionKey);
  const who = `${actor.kind} ${nameOf(`identity.${actor.kind}`, actor.id)}`;
  const grant = grantAt(actor, sortKey);
  if (!grant)
    return [
      { text: `${who} in group ${nameOf('identity.group', sortKey.split('/')[1] ?? '')}`, value: true },
    ];
  const { target, roleId, inherited } = grant;
  const place =
    target.kind === 'system'
      ? 'the system'
      : `${target.kind} ${nameOf(`identity.${target.kind}`, target.id)}`;
  return [
    {
      text: `${who} as ${nameOf('identity.role', roleId)} ${inherited ? 'below' : 'on'} ${place}`,
      value: true,
    },
  ];
};

const userTable = 'identity.user';

/** For a flavor or a volume type. */
const privateRule = (noun: string): AccessRule =>
  rule<{ readonly name: string; readonly isPublic: boolean; readonly projectIds?: readonly string[] }>(
    `${noun} permissions`,
    ({ row: { name, isPublic, projectIds = [] } }, nameOf) =>
      isPublic
        ? [{ text: `${noun} ${name} for all projects`, value: true, isCommon: true }]
        : projectIds.map((id) => ({
            text: `${noun} ${name} for project ${nameOf('identity.project', id)}`,
            value: id,
          })),
  );

export const accessRules: Readonly<Record<string, AccessRule>> = {
  [userTable]: slotRule<UserRow>('Users', ({ name, enabled, password }) => [
    ...(enabled ? [{ text: `user ${name}`, value: true }] : []),
    ...(enabled && password
      ? [{ text: `a password of user ${name}`, value: password, isCommon: true } as const]
      : []),
  ]),
  'identity.domain': enabledRule('domain'),
  'identity.project': enabledRule('project'),
  'identity.grant': rule('Roles and group members', grantRights),
  'identity.implied': rule('Implied roles', ({ sortKey }, nameOf) => {
    const [prior, implied] = sortKey.split('/').map((id) => nameOf('identity.role', id));
    return [{ text: `role ${implied} as a part of ${prior}`, value: true, isCommon: true }];
  }),
  'identity.application_credential': slotRule<ApplicationCredentialRow>(
    'Application credentials',
    ({ name, userId }, nameOf) => [
      { text: `application credential ${name} of user ${nameOf(userTable, userId)}`, value: true },
    ],
  ),
  'identity.credential': rule<CredentialRow>(
    'EC2 and other credentials',
    ({ row: { id, type, userId, blob } }, nameOf) => [
      { text: `${type} credential ${id} of user ${nameOf(userTable, userId)}`, value: blob },
    ],
  ),
  'identity.trust': rule<TrustRow>('Trusts', ({ row: { id, trustorId, trusteeId } }, nameOf) => [
    {
      text: `trust ${id} of user ${nameOf(userTable, trustorId)} in ${nameOf(userTable, trusteeId)}`,
      value: true,
    },
  ]),
  'identity.identity_provider': rule<ProviderRow>('Identity providers', ({ row }) =>
    row.enabled ? [{ text: `the settings of identity provider ${row.id}`, value: row }] : [],
  ),
  'identity.mapping': rule<MappingRow>('Mappings', ({ row }) => [
    { text: `the rules of mapping ${row.id}`, value: row.rules },
  ]),
  'identity.domain-config': rule('Directories', ({ partitionKey, sortKey, row }, nameOf) => [
    {
      text: `the directory settings of domain ${nameOf('identity.domain', sortKey || partitionKey)}`,
      value: row,
    },
  ]),
  'key-pair': rule<{ readonly name: string; readonly publicKey: string }>(
    'Key pairs',
    ({ partitionKey, row }, nameOf) => [
      { text: `key pair ${row.name} of user ${nameOf(userTable, partitionKey)}`, value: row.publicKey },
    ],
  ),
  flavor: privateRule('flavor'),
  'block-storage.type': privateRule('volume type'),
  image: rule<ImageRow>(
    'Shared images',
    ({ row: { id, name, status, visibility, members = [] } }, nameOf) => {
      if (status === 'deleted' || status === 'deactivated' || visibility === 'private') return [];
      const image = `image ${name ?? id}`;
      return visibility === 'shared'
        ? members.map(({ project }) => ({
            text: `${image} for project ${nameOf('identity.project', project)}`,
            value: project,
          }))
        : [{ text: `${image} for all projects`, value: true }];
    },
  ),
  [networks.table]: rule<NetworkRecord>('Shared networks', ({ row }) =>
    publicUses(row).map((use) => ({ text: `network ${row.name || row.id}: ${use}`, value: use })),
  ),
  [rbacPolicies.table]: rule<RbacPolicyRecord>('RBAC policies', ({ row }, nameOf) => [
    { text: `network ${nameOf(networks.table, row.networkId)}: ${policyText(row)}`, value: policyText(row) },
  ]),
  [rules.table]: rule<RuleRecord>('Security group rules', ({ row }, nameOf) => [
    {
      text: `security group ${nameOf(securityGroups.table, row.groupId)}: ${ruleText(row)}`,
      value: true,
      ...((row.direction === 'egress' || row.remoteGroupId === row.groupId) && { isCommon: true }),
    },
  ]),
  [ports.table]: rule<PortRecord>(
    'Ports',
    ({ row: { id, adminStateUp, portSecurity, securityGroupIds } }, nameOf) => {
      const filters = portSecurity ? securityGroupIds : [null];
      return (adminStateUp ? filters : []).map((groupId) => ({
        text: `port ${id} ${groupId ? `in security group ${nameOf(securityGroups.table, groupId)}` : 'without port security'}`,
        value: [groupId],
        isCommon: true,
      }));
    },
  ),
  [floatingIps.table]: rule<FloatingIpRecord>('Floating IPs', ({ row }) => [
    ...(row.association ? [{ text: `floating IP ${row.address} to ${row.association.fixedAddress}` }] : []),
    ...forwardingsOf(row).map(({ protocol, external, fixedAddress }) => ({
      text: `${protocol} ports ${formatRange(external)} of ${row.address} to ${fixedAddress}`,
    })),
  ]),
  [listeners.table]: rule<ListenerRecord>('Listeners', ({ row: { id, name, allowedCidrs } }) =>
    (allowedCidrs ?? ['any address']).map((cidr) => ({
      text: `listener ${name || id} for ${cidr}`,
      value: cidr,
    })),
  ),
  'object-account': rule<AccountRow>('Access to accounts', ({ partitionKey, row }, nameOf) =>
    accountOpenings(row).map(({ text, value = text }) => ({
      text: `the account of project ${nameOf('identity.project', partitionKey)}: ${text}`,
      value,
    })),
  ),
  'object-container': rule<ContainerRow>('Access to buckets', ({ partitionKey, sortKey, row }, nameOf) =>
    bucketOpenings(row).map(({ text, value = text }) => ({
      text: `bucket ${nameOf('identity.project', partitionKey)}/${sortKey}: ${text}`,
      value,
    })),
  ),
};
