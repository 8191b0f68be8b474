/** Whom restored network records let in, in words. Pure. */

import { isForAll } from '../model/grants.ts';
import type { NetworkRecord, RbacPolicyRecord, RuleRecord } from '../records.ts';

export const ruleText = (rule: RuleRecord): string => {
  const { direction, protocolName, portMin, portMax, remoteCidr, remoteGroupId, groupId, ipVersion } = rule;
  const range =
    portMin === null ? '' : ` ${portMin}${portMax === null || portMax === portMin ? '' : `-${portMax}`}`;
  const group = remoteGroupId && (remoteGroupId === groupId ? 'its own group' : `group ${remoteGroupId}`);
  const remote = group ?? remoteCidr ?? `any IPv${ipVersion} address`;
  return `${protocolName ?? 'anything'}${range} ${direction === 'ingress' ? 'from' : 'to'} ${remote}`;
};

export const policyText = ({ action, target }: RbacPolicyRecord): string => `${action} for project ${target}`;

export const publicUses = (network: NetworkRecord): string[] =>
  (['access_as_shared', 'access_as_external'] as const).flatMap((action) =>
    isForAll(network, action) ? `${action} for all projects` : [],
  );
