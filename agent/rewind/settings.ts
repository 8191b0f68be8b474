/** Policies and quotas, as users set them. */
import { parsePolicy } from '../../proto/rewind.ts';
import type { Context } from './context.ts';
import type { Subject } from './port.ts';
import { changeTimeline, projectKey, type Settings, settingsKeyOf } from './records.ts';

export interface Policy {
  readonly text: string;
  readonly isDefault: boolean;
  readonly changedAtMs: number;
}

export const policyOf = async ({ records: { settings } }: Context, subject: Subject): Promise<Policy> => {
  const own = await settings.get(subject.projectId, settingsKeyOf(subject));
  const { policy = 'off', changedAtMs = 0 } =
    own ?? (await settings.get(subject.projectId, projectKey)) ?? {};
  return { text: policy, isDefault: !own, changedAtMs };
};

/** Makes sure that some host watches the subject. */
export const ensureTimeline = async ({ records, runtime }: Context, subject: Subject): Promise<void> => {
  const foundAtMs = runtime.clock.wallMs();
  await changeTimeline(records, subject, (timeline) => ({ ...timeline, foundAtMs }));
};

/** Throws BAD_REQUEST. */
const checked = (policy: string): string => {
  parsePolicy(policy);
  return policy.replaceAll(/\s/g, '');
};

/** Null: the project's default. */
export const setPolicy = async (context: Context, subject: Subject, given: string | null): Promise<void> => {
  const row =
    given === null ? undefined : { policy: checked(given), changedAtMs: context.runtime.clock.wallMs() };
  await context.records.settings.change(subject.projectId, settingsKeyOf(subject), () => row);
  await ensureTimeline(context, subject);
};

const changeProject = (
  { records }: Context,
  projectId: string,
  changes: Partial<Settings>,
): Promise<unknown> =>
  records.settings.change(projectId, projectKey, (current) => {
    const next = { changedAtMs: 0, ...current, ...changes };
    return (next.policy ?? 'off') === 'off' && next.quotaGiB === undefined ? undefined : next;
  });

export const setDefaultPolicy = (context: Context, projectId: string, policy: string): Promise<unknown> =>
  changeProject(context, projectId, { policy: checked(policy), changedAtMs: context.runtime.clock.wallMs() });

export const setQuota = (
  context: Context,
  projectId: string,
  quotaGiB: number | undefined,
): Promise<unknown> => changeProject(context, projectId, { quotaGiB });
