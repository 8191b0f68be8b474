/**
 * `os-instance_usage_audit_log`: which hosts sent their monthly usage notifications. shoal sends none, so it answers
 * like a Nova with `instance_usage_audit` off, which is the default.
 */
import { ShoalError } from '../../../proto/error.ts';
import { type Context, param, type Serve } from './context.ts';
import { hostsOf } from './hosts.ts';

/** Of the last month that had ended at that time. */
const viewAuditLog = async (context: Context, atMs: number) => {
  const [names, at] = [(await hostsOf(context)).map(({ name }) => name), new Date(atMs)];
  const monthStart = (offset: number): string =>
    `${new Date(Date.UTC(at.getUTCFullYear(), at.getUTCMonth() + offset)).toISOString().slice(0, 10)} 00:00:00`;
  return {
    period_beginning: monthStart(-1),
    period_ending: monthStart(0),
    num_hosts: names.length,
    num_hosts_done: 0,
    num_hosts_running: 0,
    num_hosts_not_run: names.length,
    hosts_not_run: names,
    total_instances: 0,
    total_errors: 0,
    overall_status: `0 of ${names.length} hosts done. 0 errors.`,
    log: {},
  };
};

const listAuditLogs: Serve<'listAuditLogs'> = async (context) => ({
  body: { instance_usage_audit_logs: await viewAuditLog(context, context.runtime.clock.wallMs()) },
});

const showAuditLog: Serve<'showAuditLog'> = async (context, request) => {
  const text = param(request, 'before');
  const atMs = Date.parse(`${text.replace(' ', 'T')}Z`);
  if (!/^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d(\.\d+)?$/.test(text) || Number.isNaN(atMs))
    throw new ShoalError('BAD_REQUEST', `Invalid timestamp for date ${text}`);
  return { body: { instance_usage_audit_log: await viewAuditLog(context, atMs) } };
};

export const auditLogHandlers = { listAuditLogs, showAuditLog };
