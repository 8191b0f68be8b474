/** The hosts as Nova shows them: zones, hypervisors and services. */
import { Type } from 'typebox';
import { call, Flag, Name, Since, Strict } from './schema.ts';
import { Versioned } from './versions.ts';

/** Up to 2.52 the path names an action and the body a host. Since then the path names the service. */
const UpdateService = Type.Object(
  {
    host: Type.Optional(Versioned({ until: 52, requiredSince: 1 }, Name)),
    binary: Type.Optional(Versioned({ until: 52, requiredSince: 1 }, Name)),
    status: Since(53, Type.Enum(['enabled', 'disabled'])),
    disabled_reason: Type.Optional(Type.String({ minLength: 1, maxLength: 255 })),
    forced_down: Since(11, Flag),
  },
  Strict,
);

const Switch = Type.Optional(Type.String({ pattern: '^([Ee]nable|ENABLE|[Dd]isable|DISABLE)$' }));
const UpdateHost = Type.Object({ status: Switch, maintenance_mode: Switch }, { ...Strict, minProperties: 1 });

export const fleetRoutes = {
  listZones: call('listZones', 'GET /os-availability-zone', 'token'),
  listZonesDetail: call('listZonesDetail', 'GET /os-availability-zone/detail', 'admin'),
  listHypervisors: call('listHypervisors', 'GET /os-hypervisors', 'admin'),
  listHypervisorsDetail: call('listHypervisorsDetail', 'GET /os-hypervisors/detail', 'admin'),
  showHypervisorStatistics: call('showHypervisorStatistics', 'GET /os-hypervisors/statistics', 'admin', {
    until: 87,
  }),
  showHypervisor: call('showHypervisor', 'GET /os-hypervisors/:hypervisorId', 'admin'),
  showHypervisorUptime: call('showHypervisorUptime', 'GET /os-hypervisors/:hypervisorId/uptime', 'admin', {
    until: 87,
  }),
  searchHypervisors: call('searchHypervisors', 'GET /os-hypervisors/:pattern/search', 'admin', { until: 52 }),
  listHypervisorServers: call('listHypervisorServers', 'GET /os-hypervisors/:pattern/servers', 'admin', {
    until: 52,
  }),
  listServices: call('listServices', 'GET /os-services', 'admin'),
  updateService: call('updateService', 'PUT /os-services/:serviceId', 'admin', { body: UpdateService }),
  deleteService: call('deleteService', 'DELETE /os-services/:serviceId', 'admin'),
  listHosts: call('listHosts', 'GET /os-hosts', 'admin', { until: 42 }),
  showHost: call('showHost', 'GET /os-hosts/:host', 'admin', { until: 42 }),
  updateHost: call('updateHost', 'PUT /os-hosts/:host', 'admin', {
    until: 42,
    body: UpdateHost,
    status: 501,
  }),
  powerHost: call('powerHost', 'GET /os-hosts/:host/:action', 'admin', { until: 42, status: 501 }),
} as const;
