/** Plants bugs in whole agents, which have no seams for them: the module loader changes the agent's source. Plant before the agent is imported. */
import { registerHooks } from 'node:module';
import type { Scenario } from '../scenario.ts';

/** While its bug is on, `broken` stands for the expression `sound`, which the file has once. */
export interface Edit {
  readonly file: string;
  readonly sound: string;
  readonly broken: string;
}

/** While its bug is on, the exported function `name` is what `wrap` makes of it. */
interface Wrapping {
  readonly file: string;
  readonly name: string;
  readonly wrap: (real) => (...values) => unknown;
}

const changes: (Partial<Edit & Wrapping> & { bug: string })[] = [];
let current: string | undefined;

export const plant = (bug: string, own: (Edit | Wrapping)[]): void => {
  changes.push(...own.map((change) => ({ ...change, bug })));
};

/** `part` is the file below `agent/`, a space, and the export. */
export const wrapping = ([part, wrap]): Wrapping => {
  const [file, name] = part.split(' ');
  return { file: `agent/${file}`, name, wrap };
};

/** For the changed source: the change at this index, if its bug is on. */
globalThis.planted = (at: number) => (changes[at].bug === current ? changes[at] : undefined);

const changed = (source: string, at: number): string => {
  const { bug, file, name, sound = `export const ${name} =`, broken } = changes[at];
  const [before, after, ...more] = source.split(sound);
  if (after === undefined || more.length > 0)
    throw new Error(`${file} must have "${sound}" once, for ${bug}`);
  if (broken) return `${before}(planted(${at}) ? ${broken} : ${sound})${after}`;
  const real = `${name}${at}`;
  return `${before}${sound} (...values) => (planted(${at})?.wrap(${real}) ?? ${real})(...values); const ${real} =${after}`;
};

registerHooks({
  load(url, context, next) {
    const loaded = next(url, context);
    for (const [at, { file }] of changes.entries())
      if (url.endsWith(file)) loaded.source = changed(String(loaded.source), at);
    return loaded;
  },
});

export const withBug = (bug: string, scenario: Scenario): Scenario => ({
  ...scenario,
  run(world) {
    current = bug;
    return scenario.run(world).finally(() => {
      current = undefined;
    });
  },
});
