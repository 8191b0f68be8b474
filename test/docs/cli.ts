/** docs/reference/cli.md, from the definitions that `shoal --help` prints. */
import type { Command } from 'commander';
import { examplesOf, pathOf } from '../../cli/examples.ts';
import { program } from '../../cli/program.ts';
import { errorTable } from '../../proto/error.ts';
import { code, generatedNote, page, table } from './markdown.ts';

const help = program.createHelp();

const commandsBelow = (command: Command): Command[] =>
  help
    .visibleCommands(command)
    .filter((child) => child.name() !== 'help')
    .flatMap((child) => [child, ...commandsBelow(child)]);

const optionsOf = (command: Command): string[][] => [
  ...help.visibleArguments(command).map((each) => [code(each.name()), help.argumentDescription(each)]),
  ...command.options
    .filter(({ hidden }) => !hidden)
    .map((each) => [code(each.flags), help.optionDescription(each)]),
];

/** Most commands take these, so the page lists them once. */
const common = optionsOf(
  commandsBelow(program).find((command) => pathOf(command) === 'shoal object list'),
).filter(([flags]) => /--(cloud|data|output) /.test(flags));
common.push([code('--wait [seconds]'), 'wait until it is done; fail after this many seconds']);

const section = (command: Command): string[] => [
  `${command.parent === program ? '##' : '###'} ${pathOf(command)}`,
  command
    .description()
    .replace(/^./, (first) => first.toUpperCase())
    .replace(/\.?$/, '.'),
  [...(command.registeredArguments.length > 0 ? [help.commandUsage(command)] : []), ...examplesOf(command)]
    .map((line) => `    ${line}`)
    .join('\n'),
  table(
    ['Option', 'Meaning'],
    optionsOf(command).filter((row) => !common.some((each) => `${each}` === `${row}`)),
  ),
];

const exitStatuses = (): string[][] =>
  Object.entries(Object.groupBy(Object.keys(errorTable), (name) => errorTable[name].exit)).map(
    ([status, names]) => [status, names.map(code).join(', ')],
  );

export const cliReference = (): string =>
  page(
    '# The shoal command',
    generatedNote,
    'In a checkout, run it as `npx shoal`. Commands that call the cluster take these options, and those that change a resource also take `--wait`:',
    table(['Option', 'Meaning'], common),
    ...commandsBelow(program).flatMap(section),
    '## Exit status',
    table(['Status', 'Errors'], [['0', 'None'], ...exitStatuses()]),
  );
