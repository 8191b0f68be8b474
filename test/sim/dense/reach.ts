/** Which actions a seed uses, which one comes next, and what has been reached. */
import type { Prng } from '../prng.ts';
import type { Reach } from '../scenario.ts';
import type { Action, Area } from './action.ts';
import type { Doc, Kind } from './model.ts';

const [areaShare, actionShare] = [0.6, 0.85];

export const newReach = (areas: Area[], kinds: Record<string, Kind>, random: Prng, only?: RegExp) => {
  const all = areas.flatMap((area) =>
    Object.entries(area.actions).map(([title, action]) => ({
      ...action,
      title,
      area,
      sent: 0,
      succeeded: 0,
      shapes: new Set<string>(),
    })),
  );
  const usedAreas = areas.filter(() => random.chance(areaShare));
  const used = all.filter(({ title, area, makes }) =>
    only
      ? only.test(title)
      : (usedAreas.length === 0 || usedAreas.includes(area)) && (makes || random.chance(actionShare)),
  );
  /** The actions that have succeeded on each resource. */
  const histories = new WeakMap<Doc, Set<string>>();
  const met = new Set<string>();
  const pairOf = (first: string, second: string): string => `${first} > ${second}`;

  /** An action stays likely while its requests keep taking new shapes. */
  const weightOf = ({ on, makes, weight = 1, sent, succeeded, shapes }): number =>
    weight * (kinds[on ?? makes]?.weight ?? 1) * ((2 + shapes.size) / (2 + succeeded + sent)) ** 2;

  return {
    /** What has been rare comes more often. With `doc` it is an action on that, best one that has not yet followed those before. */
    draw(random: Prng, doc?: Doc): Action | undefined {
      const history = [...(histories.get(doc) ?? [])];
      const actions = doc ? used.filter(({ on }) => on === doc.$kind) : used;
      const newPairs = ({ title, ends }) =>
        ends ? 0 : history.filter((first) => !met.has(pairOf(first, title))).length;
      const weights = actions.map((action) => weightOf(action) * (1 + Math.sqrt(newPairs(action))));
      let left = random.between(
        0,
        weights.reduce((total, weight) => total + weight, 0),
      );
      return actions.find((_action, at) => {
        left -= weights[at];
        return left < 0;
      });
    },
    named: (title: string): Action => all.find((action) => action.title === title),
    makersOf: (kind: string): Action[] => all.filter(({ makes }) => makes === kind),
    /** The makers of what belongs to a resource of this kind, or refers to it. */
    usersOf: (kind: string): Action[] =>
      all.filter(
        ({ on, makes }) =>
          makes && (on === kind || Object.values(kinds[makes].refs ?? {}).some(([to]) => to === kind)),
      ),
    count(action, doc: Doc | undefined, hasSucceeded: boolean, request: string): void {
      action.sent++;
      if (hasSucceeded) {
        action.succeeded++;
        // Names, ids and numbers all have a digit.
        action.shapes.add(
          request
            .replace(/[\w.:/-]*\d[\w.:/-]*/g, '')
            .split(/\W+/)
            .sort()
            .join(),
        );
      }
      if (!doc) return;
      const history = histories.get(doc) ?? new Set();
      for (const first of history) met.add(pairOf(first, action.title));
      if (hasSucceeded && !action.ends && !action.isUnsupported)
        histories.set(doc, history.add(action.title));
    },
    /** A pair is possible if both work on one kind, and the first can succeed and leave the resource. */
    report: (): Record<string, Reach> => ({
      actions: {
        possible: all.map(({ title }) => title),
        reached: all.flatMap(({ title, succeeded }) => (succeeded ? title : [])),
      },
      pairs: {
        possible: all
          .filter(({ on, ends, isUnsupported }) => on && !ends && !isUnsupported)
          .flatMap((first) =>
            all.flatMap(({ on, title }) => (on === first.on ? pairOf(first.title, title) : [])),
          ),
        reached: [...met],
      },
    }),
  };
};
