/** Security groups and their rules. */

import { neutron } from '../../proto/client/network.ts';
import type { Rule, SecurityGroup } from '../../proto/rest/network/answers.ts';
import type { Column } from '../output.ts';
import { idColumn, type Kind, nameColumn } from '../resource/kind.ts';

/** For ICMP, the two numbers are a type and a code. */
const portsOf = ({ protocol, port_range_min: min, port_range_max: max }: Rule): string => {
  if (min === null) return 'any';
  if (protocol?.includes('icmp')) return `type ${min}${max === null ? '' : ` code ${max}`}`;
  return min === max ? `${min}` : `${min}-${max}`;
};

export const ruleColumns = (groups: readonly SecurityGroup[]): Column<Rule>[] => [
  idColumn,
  { title: 'DIRECTION', value: (row) => row.direction },
  { title: 'IP', value: (row) => row.ethertype },
  { title: 'PROTOCOL', value: (row) => row.protocol ?? 'any' },
  { title: 'PORTS', value: portsOf },
  {
    title: 'REMOTE',
    value: ({ remote_group_id: id, remote_ip_prefix: cidr }) =>
      id ? `group ${groups.find((group) => group.id === id)?.name ?? id}` : (cidr ?? 'any'),
  },
];

export const securityGroups = {
  ...neutron.security_group,
  noun: 'security group',
  columns: [
    idColumn,
    nameColumn,
    { title: 'RULES', value: (row) => row.security_group_rules.length, right: true },
    { title: 'DESCRIPTION', value: (row) => row.description },
  ],
  async describe(api, { security_group_rules: rules }) {
    const columns = ruleColumns(await neutron.security_group.list(api));
    const lines = rules.map((rule) => columns.map(({ value }) => value(rule)).join(' '));
    return { security_group_rules: Object.fromEntries(lines.map((line, at) => [at + 1, line])) };
  },
} satisfies Kind<SecurityGroup>;
