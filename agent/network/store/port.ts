/** The tables of the Network service. See docs/design/network-records.md. */
import type * as generic from '../../table/transaction/port.ts';

export const tableNames = [
  'network',
  'subnet',
  'subnetpool',
  'rbac_policy',
  'port',
  'router',
  'floatingip',
  'security_group',
  'security_group_rule',
  'address-block',
  'mac',
  'segment',
  'quota',
  'usage',
  'default-group',
  'auto-topology',
  'host',
  'loadbalancer',
  'listener',
  'pool',
  'healthmonitor',
  'balancer-report',
  'balancer-placement',
  'balancer-quota',
  'balancer-totals',
  'rebuilt-index',
] as const;

type TableName = (typeof tableNames)[number];
export type Key = generic.Key<TableName>;
export type Reader = generic.Reader<TableName>;
export type Transaction = generic.Transaction<TableName>;
export type Store = generic.Store<TableName>;
