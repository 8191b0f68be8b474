/** Whom a bucket or an account lets in beside the project's members, in words. Pure. */

import type { Metadata } from '../metadata.ts';
import type { AclGrant } from '../model/acl-grant.ts';
import type { AccountRow, ContainerRow } from '../records.ts';

export interface Opening {
  readonly text: string;
  /** What tells it from another with the same text. It may be a secret. */
  readonly value?: unknown;
}

const keysIn = (metadata: Metadata): Opening[] =>
  Object.entries(metadata).flatMap(([name, value]) =>
    name.startsWith('temp-url-key') && value ? { text: `the TempURL key in ${name}`, value } : [],
  );

export const grantText = ({ to, permission }: AclGrant): string =>
  `${permission} for ${'group' in to ? to.group : `project ${to.project}`}`;

const entriesOf = (kind: string, list: string): Opening[] =>
  list.split(',').flatMap((entry) => (entry ? { text: `${kind} access for ${entry}` } : []));

const principalsOf = (policy: string): string[] => {
  const statements: { Effect?: string; Principal?: string | object }[] = [
    JSON.parse(policy).Statement ?? [],
  ].flat();
  const allowed = statements.filter(({ Effect }) => Effect === 'Allow');
  // A statement without one has a NotPrincipal.
  return [
    ...new Set(
      allowed.flatMap(({ Principal = '*' }) =>
        typeof Principal === 'string' ? Principal : Object.values(Principal).flat(),
      ),
    ),
  ];
};

export const bucketOpenings = ({ metadata, readList, writeList, bucket }: ContainerRow): Opening[] => [
  ...keysIn(metadata),
  ...entriesOf('read', readList),
  ...entriesOf('write', writeList),
  ...(bucket?.grants ?? []).map((grant) => ({ text: `the ACL grant ${grantText(grant)}` })),
  ...(bucket?.policy
    ? [
        {
          text: `the bucket policy for ${principalsOf(bucket.policy).join(' and ') || 'nobody else'}`,
          value: bucket.policy,
        },
      ]
    : []),
];

export const accountOpenings = ({ metadata, accessList = {} }: AccountRow): Opening[] => [
  ...keysIn(metadata),
  ...Object.entries(accessList).flatMap(([level, entries]) => entriesOf(level, entries.join(','))),
];
