/** Reads the cloud until it is what the model wants. Only what may have changed is read, unless all is asked for. */
import { secondMs } from '../../../proto/units.ts';
import { check } from '../whole/cloud.ts';
import { difference } from './compare.ts';
import type { Doc, Model } from './model.ts';

/** The slowest effect, a failover, takes about a minute. */
const settleMsMax = 120 * secondMs;

/** Yields what is wrong. A law has the name that docs/design/simulator.md gives it. */
export type Law = (model: Model, turn) => Iterable<string | undefined | false>;

export const keyOf = ({ path, key }) => key ?? path.split('/').at(-1).replaceAll('-', '_');
const firstOf = (problems) => Iterator.from(problems).find(Boolean);

/** Repeats `look` until it has no complaint. */
export const eventually = async ({ cloud, title }, look): Promise<void> => {
  const endMs = cloud.world.nowMs() + settleMsMax;
  for (let waitMs = 100; ; waitMs = Math.min(1.6 * waitMs, 8 * secondMs)) {
    const problem = await look();
    if (!problem) return;
    check(cloud.world.nowMs() < endMs, 'Model', `after ${title}: ${problem}`);
    await cloud.sleep(waitMs);
  }
};

export const newObserver = (model: Model, laws: Law[]) => {
  const names = Object.keys(model.kinds);
  const adopted = new WeakMap<Doc, string>();
  const isStale = (doc: Doc): boolean => adopted.get(doc) !== JSON.stringify(doc);

  const refresh = async (turn, name: string, isForced = false) => {
    const kind = model.kinds[name];
    const listed = await (kind.list?.(turn) ??
      turn.read(kind.path + (kind.all ?? '')).then((all) => all[keyOf(kind)]));
    const found = listed.filter((doc) => !kind.omits?.(doc)).map((doc) => kind.normalize?.(doc) ?? doc);
    for (const doc of kind.details ? found : []) {
      const known = model.get(name, doc.id);
      const isRead = !known || isStale(known);
      for (const [field, read] of Object.entries(kind.details))
        doc[field] = isRead ? await read({ ...known, ...doc }, turn) : known[field];
    }
    const problem = model.adopt(name, found, isForced);
    if (!problem) for (const doc of model.all(name)) adopted.set(doc, JSON.stringify(doc));
    return problem;
  };

  function* underived(stale: Set<string>) {
    for (const name of names)
      for (const [field, derive] of Object.entries(model.kinds[name].derived ?? {}))
        for (const doc of model.all(name)) {
          const text = difference(derive(doc, model), doc[field], true);
          if (!text) continue;
          stale.add(name);
          adopted.delete(doc);
          yield `${name} ${doc.id}.${field}${text}`;
        }
  }

  return {
    /** Takes these kinds as they are. */
    async accept(turn, kinds = names): Promise<void> {
      for (const name of kinds) {
        for (const doc of model.all(name)) adopted.delete(doc);
        await refresh(turn, name, true);
      }
    },
    /** `touched` are read again, even if the model says that they are as before. */
    async settle(turn, touched: Doc[] | 'all'): Promise<void> {
      for (const doc of touched === 'all' ? names.flatMap((name) => model.all(name)) : touched)
        adopted.delete(doc);
      const isChanged = (name) =>
        touched === 'all' ||
        turn.action?.makes === name ||
        model.shrunk.has(name) ||
        model.open.has(name) ||
        model.all(name).some(isStale);
      const stale = new Set(names.filter(isChanged));
      const look = async (isRepeated = false) => {
        for (const name of stale) {
          const problem = await refresh(turn, name);
          if (problem) return problem;
          stale.delete(name);
        }
        const [first] = [...underived(stale)];
        if (first) return isRepeated ? first : look(true);
        const broken =
          firstOf([model.dangling()]) ?? firstOf(laws.values().flatMap((law) => law(model, turn)));
        if (broken) for (const name of names) if (model.kinds[name].drifts) stale.add(name);
        return broken && (isRepeated ? broken : look(true));
      };
      await eventually(turn, look);
      model.open.clear();
    },
  };
};
