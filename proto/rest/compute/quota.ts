/** Quotas of projects and of their users, the defaults, and a project's view of them (`limits`). */
import { Type } from 'typebox';
import { call, Flag, lastProxyVersion, Wrapped } from './schema.ts';
import { Versioned } from './versions.ts';

/** -1: no limit. */
const Limit = Type.Union([
  Type.Integer({ minimum: -1, maximum: 2 ** 31 - 1 }),
  Type.String({ pattern: '^(-1|[0-9]{1,9})$' }),
]);
const Until = (until: number) => Type.Optional(Versioned({ until }, Limit));

const limitFields = (lastNetworkVersion: number) => ({
  instances: Type.Optional(Limit),
  cores: Type.Optional(Limit),
  ram: Type.Optional(Limit),
  key_pairs: Type.Optional(Limit),
  metadata_items: Type.Optional(Limit),
  server_groups: Type.Optional(Limit),
  server_group_members: Type.Optional(Limit),
  injected_files: Until(56),
  injected_file_content_bytes: Until(56),
  injected_file_path_bytes: Until(56),
  fixed_ips: Until(lastNetworkVersion),
  floating_ips: Until(lastNetworkVersion),
  security_groups: Until(lastNetworkVersion),
  security_group_rules: Until(lastNetworkVersion),
});

export const quotaRoutes = {
  showLimits: call('showLimits', 'GET /limits', 'project'),
  showQuotas: call('showQuotas', 'GET /os-quota-sets/:projectId', 'project'),
  showQuotasDetail: call('showQuotasDetail', 'GET /os-quota-sets/:projectId/detail', 'project'),
  showDefaultQuotas: call('showDefaultQuotas', 'GET /os-quota-sets/:projectId/defaults', 'project'),
  updateQuotas: call('updateQuotas', 'PUT /os-quota-sets/:projectId', 'admin', {
    body: Wrapped('quota_set', { ...limitFields(lastProxyVersion), force: Type.Optional(Flag) }),
  }),
  resetQuotas: call('resetQuotas', 'DELETE /os-quota-sets/:projectId', 'admin', { status: 202 }),
  showQuotaClass: call('showQuotaClass', 'GET /os-quota-class-sets/:className', 'admin'),
  updateQuotaClass: call('updateQuotaClass', 'PUT /os-quota-class-sets/:className', 'admin', {
    body: Wrapped('quota_class_set', limitFields(49)),
  }),
} as const;
