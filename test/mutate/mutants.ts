/** Lists the mutants of a source file and compiles them in, with Stryker's instrumenter. */
import { hash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { Instrumenter } from '@stryker-mutator/instrumenter';

interface Position {
  readonly line: number;
  readonly column: number;
}

export interface Mutant {
  /** `FILE:HASH`. It stays the same when other lines change. */
  readonly name: string;
  readonly file: string;
  /** Counted from 0. */
  readonly location: { readonly start: Position; readonly end: Position };
  readonly original: string;
  readonly replacement: string;
}

const instrumenter = new Instrumenter({ debug() {}, info() {}, warn() {}, isDebugEnabled: () => false });

const isLogCall = (node): boolean => {
  const { object, property } = node.callee ?? {};
  return (object?.property ?? object)?.name === 'log' && /^(debug|info|warn|error)$/.test(property.name);
};
const isErrorMessage = ({ parent, listKey, key }): boolean =>
  listKey === 'arguments' && key === ['Error', 'ShoalError'].indexOf(parent.callee.name);
const wording = {
  shouldIgnore: (path) => (isLogCall(path.node.expression || path.node) || isErrorMessage(path)) && 'wording',
};

const instrument = (file: string, content: string, mutate: true | Mutant['location'][]) =>
  instrumenter.instrument([{ name: file, content, mutate }], {
    plugins: null,
    excludedMutations: [],
    ignorers: [wording],
    noHeader: true,
  });

export const mutantsOf = async (file: string): Promise<Mutant[]> => {
  const source = readFileSync(file, 'utf8');
  const lines = source.split('\n');
  const { mutants } = await instrument(file, source, true);
  const counts = new Map<string, number>();
  return mutants
    .filter(({ status }) => status !== 'Ignored')
    .map(({ location, replacement }) => {
      const { start, end } = location;
      const upToEnd = [...lines.slice(start.line, end.line), lines[end.line].slice(0, end.column)];
      const original = upToEnd.join('\n').slice(start.column);
      const key = [lines[start.line].trim(), original, replacement].join('\0');
      counts.set(key, (counts.get(key) ?? 0) + 1);
      const name = `${file}:${hash('sha256', key + counts.get(key)).slice(0, 8)}`;
      return { name, file, location, original, replacement };
    });
};

/** Ranks by a hash, so that a change to the source leaves most of a sample in place. */
export const sampleOf = (mutants: readonly Mutant[], count: number, seed: string): Mutant[] => {
  const ranks = mutants.map(({ name }) => hash('sha256', `${seed} ${name}`));
  const chosen = new Set(ranks.toSorted().slice(0, count));
  return mutants.filter((_, index) => chosen.has(ranks[index]));
};

/** Runs from its source text in each mutated module. `trial.ts` writes `active` and reads `reached`. */
const openSwitch = (names, scratch) => {
  const fs = globalThis.process.getBuiltinModule('node:fs');
  const active = fs.readFileSync(`${scratch}/active`, 'utf8').split('\n');
  const states = {};
  const reach = (name) => {
    if (name) fs.appendFileSync(`${scratch}/reached`, `${name}\n`);
    return active.includes(name);
  };
  return (id) => (states[id] ??= reach(names[id]));
};

/** The file's source with each of these mutants behind a switch. */
export const withSwitches = async (
  file: string,
  chosen: readonly Mutant[],
  scratch: string,
): Promise<string> => {
  const ranges = chosen.map(({ location }) => location);
  const { files, mutants } = await instrument(file, readFileSync(file, 'utf8'), ranges);
  const keyOf = ({ location, replacement }): string => JSON.stringify([location, replacement]);
  const idOf = (mutant: Mutant): string => mutants.find((each) => keyOf(each) === keyOf(mutant)).id;
  const names = Object.fromEntries(chosen.map((mutant) => [idOf(mutant), mutant.name]));
  // Stryker's own header allows one active mutant, and keeps coverage in the memory of one thread.
  return `const stryMutAct_9fa48 = (${openSwitch})(...${JSON.stringify([names, scratch])});
const stryCov_9fa48 = () => {};
${files[0].content}`;
};
