/** What this API is: versions, extensions. */
import { ShoalError } from '../../../proto/error.ts';
import { param, type Serve } from './context.ts';
import { microversions } from './microversion.ts';

const self = (origin: string, path: string) => ({ rel: 'self', href: `${origin}/compute/${path}/` });

const legacy = (origin: string) => ({
  id: 'v2.0',
  status: 'SUPPORTED',
  version: '',
  min_version: '',
  updated: '2011-01-21T11:33:21Z',
  links: [self(origin, 'v2')],
});

const current = (origin: string) => ({
  id: 'v2.1',
  status: 'CURRENT',
  version: `2.${microversions.newest}`,
  min_version: `2.${microversions.oldest}`,
  updated: '2013-07-23T11:33:21Z',
  links: [self(origin, 'v2.1')],
});

export const listVersions: Serve<'listVersions'> = async (_context, { origin }) => ({
  body: { versions: [legacy(origin), current(origin)] },
});

/** `/v2.1/` and `/v2/`: whichever the route stands for. */
export const showVersion: Serve<'showVersion'> = async (_context, { origin, route }) => {
  const version = route.path === '/v2' ? legacy(origin) : current(origin);
  return {
    body: {
      version: {
        ...version,
        links: [
          ...version.links,
          { rel: 'describedby', type: 'text/html', href: 'http://docs.openstack.org/' },
        ],
        'media-types': [
          {
            base: 'application/json',
            type: `application/vnd.openstack.compute+json;version=${version.id.slice(1).replace('.0', '')}`,
          },
        ],
      },
    },
  };
};

/** Parts of Nova's API that once were extensions, as far as they are served. */
const extensions = [
  ['os-availability-zone', 'AvailabilityZone', 'Zones and the hosts in them.'],
  ['os-config-drive', 'ConfigDrive', 'Metadata on a read-only disk.'],
  ['os-attach-interfaces', 'AttachInterfaces', 'Attach and detach ports.'],
  ['os-floating-ips', 'FloatingIps', 'Floating IPs of the Network service.'],
  ['os-floating-ip-pools', 'FloatingIpPools', 'External networks.'],
  ['os-networks', 'Networks', 'Networks, read only.'],
  ['os-tenant-networks', 'OSTenantNetworks', 'Networks, read only.'],
  ['os-security-groups', 'SecurityGroups', 'Security groups of the Network service.'],
  ['os-server-password', 'ServerPassword', 'The password that a guest has posted.'],
  ['os-console-output', 'ConsoleOutput', 'The log of the serial console.'],
  ['OS-EXT-AZ', 'ExtendedAvailabilityZone', "The zone of a server's host."],
  ['OS-EXT-SRV-ATTR', 'ExtendedServerAttributes', "A server's host, for admins."],
  ['os-extended-status', 'ExtendedStatus', 'Task, vm and power states.'],
  ['os-flavor-extra-specs', 'FlavorExtraSpecs', 'Extra specs of flavors.'],
  ['os-flavor-access', 'FlavorAccess', 'Which projects may use a private flavor.'],
  ['OS-FLV-EXT-DATA', 'FlavorExtraData', 'Ephemeral disks of flavors.'],
  ['os-aggregates', 'Aggregates', 'Sets of hosts.'],
  ['os-block-device-mapping-v2-boot', 'BlockDeviceMappingV2Boot', 'Boot from volumes.'],
  ['os-volumes', 'Volumes', 'Attach and detach volumes.'],
  ['os-instance-actions', 'InstanceActions', 'What was done to a server.'],
  ['os-rescue', 'Rescue', 'Boot from another image.'],
  ['os-shelve', 'Shelve', 'Stop a server and free its host.'],
  ['os-suspend-server', 'SuspendServer', 'Suspend and resume.'],
  ['os-create-backup', 'CreateBackup', 'Snapshots with rotation.'],
  ['os-server-diagnostics', 'ServerDiagnostics', 'What a machine has used.'],
  ['os-lock-server', 'LockServer', 'Lock and unlock.'],
  ['os-admin-actions', 'AdminActions', "Reset a server's state."],
  ['os-quota-sets', 'Quotas', 'Quotas of projects and users.'],
  ['os-quota-class-sets', 'QuotaClasses', 'The default quotas.'],
  ['OS-SCH-HNT', 'SchedulerHints', 'Hints for the placement of a server.'],
  ['OS-DCF', 'DiskConfig', "A server's disk configuration."],
  ['os-server-groups', 'ServerGroups', 'Affinity and anti-affinity.'],
  ['os-simple-tenant-usage', 'SimpleTenantUsage', 'Hours of use by project.'],
  ['os-hypervisors', 'Hypervisors', 'Hosts and their room, for admins.'],
  ['os-keypairs', 'Keypairs', 'SSH keys.'],
  ['os-multiple-create', 'MultipleCreate', 'Several servers in one request.'],
  ['os-pause-server', 'PauseServer', 'Pause and unpause.'],
  ['os-server-start-stop', 'ServerStartStop', 'Start and stop.'],
  ['os-services', 'Services', 'The compute service of each host, for admins.'],
  ['os-hosts', 'Hosts', 'Hosts, read only.'],
  ['os-consoles', 'Consoles', 'Graphical and serial consoles.'],
  ['os-evacuate', 'Evacuate', 'Restart a server of a dead host elsewhere.'],
  ['os-migrate-server', 'MigrateServer', 'Cold and live migration.'],
  ['os-migrations', 'Migrations', 'The list of migrations, for admins.'],
  ['os-flavor-manage', 'FlavorManage', 'Create and delete flavors.'],
  ['os-flavor-swap', 'FlavorSwap', 'Swap disks of flavors.'],
  ['os-extended-volumes', 'ExtendedVolumes', "A server's volumes."],
  ['os-used-limits', 'UsedLimits', 'How much of the quotas is used.'],
  ['os-user-quotas', 'UserQuotas', 'Quotas of one user in a project.'],
  ['os-server-external-events', 'ServerExternalEvents', 'Notices from other services.'],
  ['OS-SRV-USG', 'ServerUsage', 'When a server was launched and deleted.'],
  ['os-user-data', 'UserData', 'Data for the first boot.'],
].map(([alias = '', name = '', description = '']) => ({
  alias,
  name,
  description,
  links: [],
  namespace: 'http://docs.openstack.org/compute/ext/fake_xml',
  updated: '2014-12-03T00:00:00Z',
}));

export const listExtensions: Serve<'listExtensions'> = async () => ({ body: { extensions } });

export const showExtension: Serve<'showExtension'> = async (_context, request) => {
  const alias = param(request, 'alias');
  const extension = extensions.find((one) => one.alias === alias);
  if (!extension) throw new ShoalError('NOT_FOUND', `Extension ${alias} could not be found.`);
  return { body: { extension } };
};
