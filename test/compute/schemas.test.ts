import test from 'ava';
import { lacking, skipIf } from '../skip.ts';
import { until } from '../until.ts';
import { boot, clientOf } from './calls.ts';
import { startCloud, untilStatus } from './cloud.ts';
import { judge } from './oracle.ts';

/** Each version in which Tempest 33 has new schemas, up to the last that it knows. */
const versions = [
  1, 2, 3, 9, 11, 13, 16, 19, 26, 28, 33, 36, 39, 41, 45, 47, 48, 50, 51, 53, 54, 55, 57, 58, 61, 62, 63, 64,
  70, 71, 73, 75, 79,
];

skipIf(test, lacking('python3-tempest'))(
  "microversions: the answers of each pass Tempest's strict schemas",
  async (t) => {
    const cloud = await startCloud(t);
    const host = await cloud.addHost('one');
    const admin = clientOf(host, 93, 'admin');
    const { server_group } = await admin.ok('POST', '/os-server-groups', {
      server_group: { name: 'g', policy: 'affinity' },
    });
    await admin.ok('POST', '/os-aggregates', { aggregate: { name: 'a', availability_zone: 'z' } });
    const volume = { source_type: 'blank', destination_type: 'volume', volume_size: 1 };
    const fields = { networks: 'auto', block_device_mapping_v2: [volume] };
    const { id } = await boot(host, cloud, fields, { token: 'admin', hints: { group: server_group.id } });
    const server = `/servers/${id}`;
    const [created] = await until(
      'an action',
      async () => (await admin.get(`${server}/os-instance-actions`)).instanceActions,
    );
    const usage = '?detailed=1&start=2020-01-01T00:00:00';
    const reads = [
      ['servers.get_server', server],
      ['servers.list_servers_detail', '/servers/detail'],
      ['servers.list_volume_attachments', `${server}/os-volume_attachments`],
      ['servers.show_instance_action', `${server}/os-instance-actions/${created.request_id}`],
      ['servers.show_server_diagnostics', `${server}/diagnostics`],
      ['interfaces.list_interfaces', `${server}/os-interface`],
      ['flavors.list_flavors', '/flavors'],
      ['flavors.list_flavors_details', '/flavors/detail'],
      ['server_groups.list_server_groups', '/os-server-groups'],
      ['aggregates.list_aggregates', '/os-aggregates'],
      ['hypervisors.list_hypervisors_detail', '/os-hypervisors/detail'],
      ['services.list_services', '/os-services'],
      ['limits.get_limit', '/limits'],
      ['quotas.get_quota_set', '/os-quota-sets/p1'],
      ['quotas.get_quota_set_details', '/os-quota-sets/p1/detail'],
      ['quota_classes.get_quota_class_set', '/os-quota-class-sets/default'],
      ['tenant_usages.list_tenant_usage', `/os-simple-tenant-usage${usage}`],
      ['images.list_images_details', '/images/detail', 35],
      ['hosts.get_host_detail', '/os-hosts/one', 42],
    ];
    const answers = [];
    for (const minor of versions) {
      const ask = async (schema, ...request) => {
        const { status, body } = await clientOf(host, minor, 'admin').call(...request);
        answers.push({ schema: `v2_${minor}.${schema}`, status, body });
      };
      await Promise.all(
        reads.map(([schema, path, last = minor]) => minor <= last && ask(schema, 'GET', path)),
      );
      await ask('servers.update_server', 'PUT', server, { server: {} });
      await ask('servers.rebuild_server_with_admin_pass', 'POST', `${server}/action`, {
        rebuild: { imageRef: cloud.image.id },
      });
      await untilStatus(host, id, 'ACTIVE', 'admin');
    }
    t.deepEqual(judge(answers), []);
  },
);
