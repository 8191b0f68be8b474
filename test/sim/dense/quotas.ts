/** A service's quotas: the use is what the model counts, nothing rises past its limit, and nothing is refused below it. */
import type { Area } from './action.ts';
import { on } from './action.ts';

/** The most that one request takes. Of all others it is 1. */
const stepsMax = {
  ram: 512,
  cores: 2,
  gigabytes: 12,
  backup_gigabytes: 4,
  security_group_rule: 4,
  snapshots: 4,
  volumes: 4,
  port: 3,
};

export const isNearQuota = ({ model }, { text }): boolean =>
  /quota|limit/i.test(text) &&
  Object.keys(model.kinds)
    .filter((kind) => kind.endsWith('Quota'))
    .flatMap((kind) => model.all(kind))
    .some(({ limits, used }) =>
      Object.keys(used).some(
        (name) => limits[name] >= 0 && used[name] + (stepsMax[name] ?? 1) > limits[name],
      ),
    );

/** `titles` are of the routes that set, reset and, if there is one, change the default. `count` gives a project's use by name, and `read` gives `{ limit, used }` by name. `kinds` says what each name counts. */
export const quotaArea = (
  kind: string,
  titles: string[],
  key: string,
  count,
  read,
  kinds: Record<string, string>,
): Required<Omit<Area, 'probe'>> => {
  const list = async (turn) => {
    const docs = [];
    for (const { id } of turn.cloud.tenants) {
      const shown = await read(turn, id);
      const counted = count((name) => turn.model.where(name, '$project', id), turn.model, id);
      const column = (of) =>
        Object.fromEntries(Object.keys(counted).map((name) => [name, of(shown[name], name)]));
      const limits = column((each) => each.limit ?? each);
      docs.push({
        id,
        project_id: id,
        limits,
        used: column((each, name) => each.in_use ?? each.used ?? counted[name]),
      });
    }
    return docs;
  };
  const used = ({ id }, model) => count((name) => model.where(name, '$project', id), model, id);
  const set = ({ random }, quota) => {
    const name = random.pick(Object.keys(quota.used));
    const limit = random.chance(0.3) ? -1 : quota.used[name] + random.int(2);
    const effect = () => {
      quota.$defaults ??= quota.limits;
      quota.$own = [...(quota.$own ?? []), name];
      quota.limits = { ...quota.limits, [name]: limit };
    };
    return { body: { [key]: { [name]: limit } }, effect, thenMakes: kinds[name] };
  };
  const reset = (_turn, quota) => ({
    effect: () => Object.assign(quota, { limits: quota.$defaults ?? quota.limits, $own: [] }),
  });
  /** A default for all projects. It is never reached. */
  const setClass = ({ model, number }) => {
    const quotas = model.all(kind);
    const [name, limit] = [Object.keys(quotas[0].used)[0], 500 + (number() % 400)];
    const effect = () => {
      for (const quota of quotas) {
        quota.$defaults = { ...(quota.$defaults ?? quota.limits), [name]: limit };
        if (!quota.$own?.includes(name)) quota.limits = { ...quota.limits, [name]: limit };
      }
    };
    return { ids: ['default'], body: { quota_class_set: { [name]: limit } }, effect };
  };
  /** As in Neutron, a router's ports count, but no quota refuses them. */
  const unchecked = (model, id: string, name: string): number =>
    model.all(
      'port',
      (port) => name === 'port' && port.$project === id && /^network:/.test(port.device_owner),
    ).length;
  function* isKept(model) {
    for (const { id, limits, used } of model.all(kind))
      for (const name in used)
        yield limits[name] >= 0 &&
          used[name] - unchecked(model, id, name) > limits[name] &&
          `project ${id} uses ${used[name]} of ${limits[name]} ${name}`;
  }
  return {
    kinds: { [kind]: { list, derived: { used } } },
    actions: {
      [titles[0]]: on(kind, set, { weight: 3 }),
      [titles[1]]: on(kind, reset, { weight: 2 }),
      ...(titles[2] && { [titles[2]]: { plan: setClass, weight: 0.3 } }),
    },
    laws: [isKept],
  };
};
