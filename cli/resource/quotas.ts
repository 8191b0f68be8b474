/** The quotas that the commands show, and the options that set them. */
import type { QuotaNames } from '../../proto/client/quotas.ts';

/** By the API's name of the resource: the option that sets it, and its meaning. */
type Resources<Name extends string> = Readonly<
  Partial<Record<Name, readonly [flags: string, meaning: string]>>
>;

export type Quotas = {
  [Api in keyof QuotaNames]: { readonly service: Api; readonly resources: Resources<QuotaNames[Api]> };
}[keyof QuotaNames];

export const allQuotas: readonly Quotas[] = [
  {
    service: 'compute',
    resources: {
      instances: ['--servers <count>', 'servers'],
      cores: ['--cores <count>', 'virtual CPUs of all servers'],
      ram: ['--ram <MiB>', 'memory of all servers in MiB'],
      key_pairs: ['--key-pairs <count>', 'key pairs of each user'],
      server_groups: ['--server-groups <count>', 'server groups'],
    },
  },
  {
    service: 'volume',
    resources: {
      volumes: ['--volumes <count>', 'volumes'],
      snapshots: ['--snapshots <count>', 'snapshots of volumes'],
      gigabytes: ['--gigabytes <GiB>', 'size of all volumes and snapshots in GiB'],
      backups: ['--backups <count>', 'backups of volumes'],
      backup_gigabytes: ['--backup-gigabytes <GiB>', 'size of all backups in GiB'],
    },
  },
  {
    service: 'network',
    resources: {
      network: ['--networks <count>', 'networks'],
      subnet: ['--subnets <count>', 'subnets'],
      port: ['--ports <count>', 'ports'],
      router: ['--routers <count>', 'routers'],
      floatingip: ['--floating-ips <count>', 'floating IPs'],
      security_group: ['--security-groups <count>', 'security groups'],
      security_group_rule: ['--security-group-rules <count>', 'rules of all security groups'],
      rbac_policy: ['--rbac-policies <count>', 'RBAC policies, which share networks'],
      subnetpool: ['--subnet-pools <count>', 'subnet pools'],
    },
  },
  {
    service: 'image',
    resources: {
      image_count_total: ['--images <count>', 'images, with snapshots of servers'],
      image_size_total: ['--image-size <MiB>', 'size of all images in MiB'],
    },
  },
  {
    service: 'cluster',
    resources: {
      restore_point_gigabytes: ['--restore-point-gigabytes <GiB>', 'space that only restore points keep'],
    },
  },
  {
    service: 'object',
    resources: {
      object_bytes: [
        '--object-bytes <size>',
        'bytes of all objects, with unfinished uploads and backups of volumes',
      ],
    },
  },
  { service: 'loadBalancer', resources: { loadbalancer: ['--load-balancers <count>', 'load balancers'] } },
];
