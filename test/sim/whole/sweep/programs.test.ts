/** A program that the agent starts is a seam of the sweep, or is listed with the reason why not. */
import { globSync, readFileSync } from 'node:fs';
import { basename } from 'node:path';
import test from 'ava';
import { findProgram } from '../../../../agent/hypervisor/program.ts';
import { systemPackages } from '../../../../cli/system-packages.ts';
import { programsFor, sweptAs, unswept } from '../programs.ts';

const startsPrograms = /child_process|\/(command|program|run-confined|backend|unprivileged)\.ts'/;
const name = String.raw`[a-z][\w.+-]*`;
const matchesOf = (text: string, pattern: string): string[] =>
  [...text.matchAll(new RegExp(pattern, 'gm'))].map((match) => match[1]);

/** The words in a command's place. */
const commandsIn = (script: string): string[] =>
  matchesOf(
    script.replace(/^\s*#.*/gm, ''),
    String.raw`(?:^|[|;&{]|\$\(|(?<=\b(?:exec|if|then|do|type -P) ))\s*(?=(${name}) )`,
  );

/** `sure` are programs. `likely` are the first words of lists and of scripts' commands, and many are no programs. */
const wordsIn = (source: string) => {
  const code = source.replace(/\/\*[\s\S]*?\*\/|^\s*\/\/.*/gm, '');
  const scripts = matchesOf(code, '`([^`]*)`').filter((text) => text.includes('\n') || / --?\w/.test(text));
  return {
    sure: matchesOf(
      code,
      String.raw`\b(?:spawn|spawnSync|execFile|runProgram|findProgram|run)\(\s*\[?\s*'(${name})'`,
    ),
    likely: [
      ...matchesOf(code, String.raw`\[\s*'(${name})['\s]`),
      ...matchesOf(code, String.raw`'(${name}) --?\w`),
      ...matchesOf(code, String.raw`[' ]((?:lxc-|uml_)\w+|linux\.uml|true)[')]`),
      ...scripts.flatMap(commandsIn),
    ],
  };
};

const listed = [
  ...Object.values(programsFor).flat(),
  'ip',
  'true',
  ...Object.keys(sweptAs),
  ...Object.values(unswept).flat(),
];

/** A likely word counts if it is listed or installed: whoever adds a program has it. */
const programsIn = async (sources: { sure?: string[]; likely: string[] }[]): Promise<Set<string>> => {
  const found = new Set(sources.flatMap(({ sure = [] }) => sure));
  for (const word of new Set(sources.flatMap(({ likely }) => likely)))
    if (listed.includes(word) || (await findProgram(word, '/sbin'))) found.add(word);
  return found;
};

test('programs: each that the agent starts is swept, or listed with a reason', async (t) => {
  const read = (pattern) =>
    globSync(pattern, { exclude: ['agent/panel/**'] }).map((file) => readFileSync(file, 'utf8'));
  const found = await programsIn([
    ...read('agent/**/*.ts')
      .filter((source) => startsPrograms.test(source))
      .map(wordsIn),
    { likely: Object.values(systemPackages.runtime).map((path) => basename(path)) },
  ]);
  t.deepEqual([...found.difference(new Set(listed))], [], 'add them to test/sim/whole/programs.ts');
  t.deepEqual(
    Object.values(unswept)
      .flat()
      .filter((program) => !found.has(program)),
    [],
    'these are started no more',
  );
});

test('programs: one is found in a call, in a list and in a script', async (t) => {
  const source =
    "spawn('new-tool', []); const a = ['cat', 'file']; const b = `\nif sort -u; then tail -n 1; fi`; f(['no-program']);";
  t.deepEqual([...(await programsIn([wordsIn(source)]))].sort(), ['cat', 'new-tool', 'sort', 'tail']);
});
