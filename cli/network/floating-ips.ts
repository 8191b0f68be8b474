/** Floating IPs, which users name by their address. */
import { neutron, targetsOf } from '../../proto/client/network.ts';
import type { FloatingIp } from '../../proto/rest/network/answers.ts';
import { idColumn, type Kind, statusColumn } from '../resource/kind.ts';

export const floatingIps = {
  ...neutron.floatingip,
  noun: 'floating IP',
  nameOf: (row) => row.floating_ip_address,
  columns: [
    idColumn,
    { title: 'ADDRESS', value: (row) => row.floating_ip_address },
    statusColumn,
    { title: 'FIXED IP', value: (row) => targetsOf(row) || null },
    { title: 'DESCRIPTION', value: (row) => row.description },
  ],
} satisfies Kind<FloatingIp>;
