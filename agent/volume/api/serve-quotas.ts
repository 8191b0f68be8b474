/** Quotas and limits. */
import { volumeRoutes as routes } from '../../../proto/rest/volume.ts';
import type { Reader, Transaction } from '../../table/transaction/port.ts';
import { quotaUsageOf, usageOf } from '../../table/transaction/usage.ts';
import { invalidInput, notFound } from '../errors.ts';
import { builtInLimits, limitsOf, perTypeResources, resetLimits, setLimits } from '../model/quotas.ts';
import type { Caller } from '../port.ts';
import { allTypes, isOpenTo } from '../resources/types.ts';
import { type Call, flagOf, projectInPath, type Serve } from './call.ts';
import type { Json } from './views.ts';

/** Clients repeat the project in the body. */
const otherFields = ['tenant_id', 'id', 'class_name', 'skip_validation', 'force'];
const limitMax = 2 ** 31 - 1;

/** From the API's names to the stored ones, which stay when a type is renamed. */
const countersOf = async (reader: Reader, viewer?: Caller): Promise<Map<string, string>> =>
  new Map([
    ...Object.keys(builtInLimits).map((name) => [name, name] as const),
    ...(await allTypes(reader))
      .filter((type) => !viewer || viewer.isAdmin || isOpenTo(type, viewer))
      .flatMap(({ id, name }) =>
        perTypeResources.map((each) => [`${each}_${name}`, `${each}/${id}`] as const),
      ),
  ]);

/** With `viewer`, the private types of other projects are left out. */
const quotaView = async <Value = number>(
  reader: Reader,
  projectId: string | null,
  viewer?: Caller,
  show = async (limit: number, _counter: string) => limit as Value,
) => {
  const [counters, limits] = await Promise.all([countersOf(reader, viewer), limitsOf(reader, projectId)]);
  const entries = [...counters].map(async ([name, counter]) => [
    name,
    await show(limits[counter] ?? -1, counter),
  ]);
  return Object.fromEntries(await Promise.all(entries)) as Record<keyof typeof builtInLimits, NoInfer<Value>>;
};

const update = async (tx: Transaction, projectId: string | null, body: Json, mustCoverUsage = false) => {
  const counters = await countersOf(tx);
  const limits: Record<string, number> = {};
  for (const [name, value] of Object.entries(body).filter(([field]) => !otherFields.includes(field))) {
    const counter = counters.get(name);
    if (!counter) throw invalidInput(`Bad key(s) in quota set: ${name}.`);
    if (typeof value === 'object' || !/^(-1|\d+)$/.test(String(value)) || Number(value) > limitMax)
      throw invalidInput(`The quota ${name} must be an integer from -1 to ${limitMax}.`);
    const limit = Number(value);
    if (mustCoverUsage && projectId && limit >= 0 && limit < (await usageOf(tx, projectId, counter)))
      throw invalidInput(`The quota ${name} must not be less than what is in use.`);
    limits[counter] = limit;
  }
  await setLimits(tx, projectId, limits);
  return quotaView(tx, projectId);
};

const requireDefaultClass = ({ id }: Call): void => {
  if (id !== 'default') throw notFound('Quota class', id);
};

const absoluteLimits = [
  ['volumes', 'maxTotalVolumes', 'totalVolumesUsed'],
  ['snapshots', 'maxTotalSnapshots', 'totalSnapshotsUsed'],
  ['gigabytes', 'maxTotalVolumeGigabytes', 'totalGigabytesUsed'],
  ['backups', 'maxTotalBackups', 'totalBackupsUsed'],
  ['backup_gigabytes', 'maxTotalBackupGigabytes', 'totalBackupGigabytesUsed'],
] as const;

export const serveQuotas = (serve: Serve): void => {
  serve(routes.showLimits, async (call) => {
    const { caller, query, reader } = call;
    const projectId = projectInPath({
      ...call,
      id: (caller.isAdmin && query.get('project_id')) || caller.projectId,
    });
    const limits = await limitsOf(reader, projectId);
    const pairs = absoluteLimits.map(async ([counter, limitName, usageName]) => [
      [limitName, limits[counter]],
      [usageName, await quotaUsageOf(reader, projectId, counter)],
    ]);
    return {
      body: { limits: { rate: [], absolute: Object.fromEntries((await Promise.all(pairs)).flat()) } },
    };
  });

  serve(routes.showQuotas, async (call) => {
    const [projectId, withUsage] = [projectInPath(call), flagOf(call.query.get('usage'))];
    const quotas = await quotaView(call.reader, projectId, call.caller, async (limit, counter) =>
      withUsage ? { limit, in_use: await quotaUsageOf(call.reader, projectId, counter), reserved: 0 } : limit,
    );
    return { body: { quota_set: { id: projectId, ...quotas } } };
  });
  serve(routes.showDefaultQuotas, async ({ id, reader, caller }) => ({
    body: { quota_set: { id, ...(await quotaView(reader, null, caller)) } },
  }));
  serve(routes.updateQuotas, async (call) => {
    const mustCoverUsage = !flagOf(call.query.get('skip_validation'), true);
    const quotas = await call.change('volume_quota.update', call.id, (tx) =>
      update(tx, projectInPath(call), call.body.quota_set, mustCoverUsage),
    );
    return { body: { quota_set: quotas } };
  });
  serve(routes.resetQuotas, async (call) => {
    await call.change('volume_quota.delete', call.id, async (tx) => resetLimits(tx, projectInPath(call)));
    return {};
  });

  serve(routes.showQuotaClass, async (call) => {
    requireDefaultClass(call);
    return { body: { quota_class_set: { id: call.id, ...(await quotaView(call.reader, null)) } } };
  });
  serve(routes.updateQuotaClass, async (call) => {
    requireDefaultClass(call);
    return {
      body: {
        quota_class_set: await call.change('volume_quota.update', call.id, (tx) =>
          update(tx, null, call.body.quota_class_set),
        ),
      },
    };
  });
};
