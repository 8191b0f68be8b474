/** What was done to a server, and what projects have used. */
import { call } from './schema.ts';

export const historyRoutes = {
  listInstanceActions: call('listInstanceActions', 'GET /servers/:serverId/os-instance-actions', 'project'),
  showInstanceAction: call(
    'showInstanceAction',
    'GET /servers/:serverId/os-instance-actions/:requestId',
    'project',
  ),
  showServerUsage: call('showServerUsage', 'GET /servers/:serverId/shoal-usage', 'project'),
  listUsage: call('listUsage', 'GET /os-simple-tenant-usage', 'admin', { exact: true }),
  showUsage: call('showUsage', 'GET /os-simple-tenant-usage/:projectId', 'project'),
  listAuditLogs: call('listAuditLogs', 'GET /os-instance_usage_audit_log', 'admin'),
  showAuditLog: call('showAuditLog', 'GET /os-instance_usage_audit_log/:before', 'admin'),
} as const;
