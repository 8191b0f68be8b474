/** shoal(1), from the definitions that `shoal --help` prints. */
import type { Command } from 'commander';
import { examplesOf } from '../examples.ts';

/** In roff, a backslash starts an escape, and a full stop or an apostrophe at the start of a line a request. */
const text = (words: string): string =>
  words
    .replaceAll('\\', '\\e')
    .replaceAll('-', '\\-')
    .replaceAll("'", '\\(aq')
    .replaceAll('`', '\\(ga')
    .replace(/^\./gm, '\\&.');

const optionsOf = (command: Command): string[] => {
  const help = command.createHelp();
  return [
    ...help.visibleArguments(command).map((each) => [each.name(), help.argumentDescription(each)] as const),
    ...command.options
      .filter(({ hidden }) => !hidden)
      .map((each) => [each.flags, help.optionDescription(each)] as const),
  ].flatMap(([term, meaning]) => ['.TP', `\\fB${text(term)}\\fR`, text(meaning)]);
};

const commandsBelow = (parent: Command): string[] => {
  const help = parent.createHelp();
  return help
    .visibleCommands(parent)
    .filter((command) => command.name() !== 'help')
    .flatMap((command) => [
      `.SS ${text(help.commandUsage(command))}`,
      text(command.description()),
      ...optionsOf(command),
      ...examplesOf(command).flatMap((line) => ['.PP', `Example: \\fB${text(line)}\\fR`]),
      ...commandsBelow(command),
    ]);
};

export const manPage = (program: Command, date: Date): string =>
  [
    `.TH SHOAL 1 ${date.toISOString().slice(0, 10)} "shoal ${program.version()}"`,
    '.ad l',
    '.SH NAME',
    'shoal \\- use and run an OpenStack\\-compatible cloud without a control plane',
    '.SH SYNOPSIS',
    `\\fB${text(program.createHelp().commandUsage(program))}\\fR`,
    '.SH OPTIONS',
    ...optionsOf(program),
    '.SH COMMANDS',
    ...commandsBelow(program),
    '.SH SEE ALSO',
    'The manual starts at \\fI/usr/share/doc/shoal/README.md\\fR.',
    '',
  ].join('\n');
