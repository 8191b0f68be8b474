/** What surrounds the volumes: messages, zones, extensions, and the cluster as Cinder's services and pool. */

import { listFields } from '../../../proto/rest/volume/queries.ts';
import { absentRoutes, volumeRoutes as routes } from '../../../proto/rest/volume.ts';
import { hideHostPaths } from '../../http/host-paths.ts';
import type { Reader } from '../../table/transaction/port.ts';
import { notFound, unsupported } from '../errors.ts';
import { gibBytes } from '../limits.ts';
import { isPossibleId, mayUse, messages } from '../model/collections.ts';
import type { MessageRecord } from '../records.ts';
import { zoneFor } from '../resources/create-volume.ts';
import { capabilities } from '../resources/types.ts';
import { type Call, flagOf, type Serve } from './call.ts';
import { inScope, listAnswer } from './list-dialect.ts';
import { backendName, linksOf, poolName, timeOf } from './views.ts';

/** Clients decide by these names and aliases which calls to use. */
const extensions = Object.entries({
  'os-admin-actions': 'AdminActions',
  'os-availability-zone': 'AvailabilityZones',
  backups: 'Backups',
  'os-extended-snapshot-attributes': 'ExtendedSnapshotAttributes',
  'os-hosts': 'Hosts',
  'qos-specs': 'Qos_specs_manage',
  'os-quota-class-sets': 'QuotaClasses',
  'os-quota-sets': 'Quotas',
  'scheduler-stats': 'SchedulerStats',
  'os-services': 'Services',
  'os-types-extra-specs': 'TypesExtraSpecs',
  'os-types-manage': 'TypesManage',
  'os-used-limits': 'UsedLimits',
  'os-volume-actions': 'VolumeActions',
  'os-vol-host-attr': 'VolumeHostAttribute',
  'os-vol-image-meta': 'VolumeImageMetadata',
  'os-vol-tenant-attr': 'VolumeTenantAttribute',
  'os-volume-transfer': 'VolumeTransfer',
  'os-volume-type-access': 'VolumeTypeAccess',
}).map(([alias, name]) => ({
  alias,
  name,
  description: name,
  updated: '2026-12-25T00:00:00+00:00',
  links: [],
}));

const messageView = (call: Call, message: MessageRecord) => ({
  id: message.id,
  resource_type: message.resourceType,
  resource_uuid: message.resourceId,
  request_id: message.requestId,
  user_message: hideHostPaths(message.text),
  message_level: 'ERROR',
  event_id: `VOLUME_${message.resourceType}_001_001`,
  created_at: timeOf(message.createdAtMs),
  links: linksOf(call, 'messages', message.id),
});

const requireMessage = async (reader: Reader, { caller, id }: Call): Promise<MessageRecord> => {
  const message = isPossibleId(id) ? await messages.get(reader, id) : undefined;
  if (!message || !mayUse(caller, message)) throw notFound('Message', id);
  return message;
};

const serveMessages = (serve: Serve): void => {
  serve(routes.listMessages, async (call) => {
    const views = (await inScope(call, messages)).map((message) => messageView(call, message));
    return listAnswer(call, views, { collection: 'messages', fields: listFields.message });
  });
  serve(routes.showMessage, async (call) => ({
    body: { message: messageView(call, await requireMessage(call.reader, call)) },
  }));
  serve(routes.deleteMessage, async (call) => {
    await call.change('volume_message.delete', call.id, async (tx) =>
      messages.set(tx, (await requireMessage(tx, call)).id, undefined),
    );
    return {};
  });
};

/** Every host runs all of the service, so it is up whenever it answers. */
const servicesOf = async ({ zones, runtime }: Call) => {
  const zone = await zoneFor(zones);
  return ['cinder-volume', 'cinder-backup'].map((binary) => ({
    binary,
    host: backendName,
    zone,
    status: 'enabled',
    state: 'up',
    disabled_reason: null,
    updated_at: timeOf(runtime.clock.wallMs()),
  }));
};

const poolCapabilities = ({ storage }: Call) => {
  const { totalBytes, freeBytes } = storage();
  return {
    ...capabilities,
    volume_backend_name: 'shoal',
    total_capacity_gb: Math.floor(totalBytes / gibBytes),
    free_capacity_gb: Math.floor(freeBytes / gibBytes),
  };
};

export const serveCloud = (serve: Serve): void => {
  serveMessages(serve);
  serve(routes.listExtensions, async () => ({ body: { extensions } }));
  serve(routes.listZones, async ({ zones }) => ({
    body: {
      availabilityZoneInfo: (await zones()).names().map((zoneName) => ({
        zoneName,
        zoneState: { available: true },
      })),
    },
  }));
  serve(routes.listResourceFilters, async ({ query }) => {
    const lists = Object.entries(listFields).filter(
      ([resource]) => resource === (query.get('resource') ?? resource),
    );
    return {
      body: {
        resource_filters: lists.map(([resource, fields]) => ({ resource, filters: Object.keys(fields) })),
      },
    };
  });
  serve(routes.listServices, async (call) => {
    const [binary, host] = [call.query.get('binary'), call.query.get('host')];
    const services = (await servicesOf(call)).filter(
      (each) => (!binary || each.binary === binary) && (!host || `${each.host}@`.startsWith(`${host}@`)),
    );
    return { body: { services } };
  });
  serve(routes.listHosts, async (call) => ({
    body: {
      hosts: (await servicesOf(call)).map(({ host, binary, zone, status, updated_at }) => ({
        host_name: host,
        service: binary,
        zone,
        'service-status': 'available',
        'service-state': status,
        'last-update': updated_at,
      })),
    },
  }));
  serve(routes.showCapabilities, async ({ id }) => {
    if (id !== poolName && id !== backendName) throw notFound('Backend', id);
    const { vendor_name, storage_protocol } = capabilities;
    const names = {
      volume_backend_name: 'shoal',
      pool_name: 'shoal',
      display_name: 'Replicated volumes',
      description: null,
    };
    const namespace = `OS::Storage::Capabilities::${id}`;
    return {
      body: {
        ...names,
        namespace,
        vendor_name,
        storage_protocol,
        driver_version: '1',
        visibility: null,
        replication_targets: [],
        properties: {},
      },
    };
  });
  serve(routes.listPools, async (call) => ({
    body: {
      pools: [
        { name: poolName, ...(flagOf(call.query.get('detail')) && { capabilities: poolCapabilities(call) }) },
      ],
    },
  }));

  for (const collection of ['groups', 'group_types', 'group_snapshots', 'consistencygroups', 'cgsnapshots']) {
    const { lists, create } = absentRoutes(collection);
    for (const route of lists) serve(route, async () => ({ body: { [collection]: [] } }));
    serve(create, () => Promise.reject(unsupported(`Creating ${collection}`)));
  }
};
