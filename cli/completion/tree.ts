/** The command tree, flattened to what a shell needs to complete a line. */
import type { Command, Option } from 'commander';

export interface Word {
  readonly text: string;
  readonly description: string;
}

export interface Place {
  /** The words that lead here, such as `shoal server create`. */
  readonly path: string;
  readonly commands: readonly Word[];
  readonly options: readonly Word[];
  /** What an argument may be. */
  readonly operand: Value;
  /** The options that must be followed by a value. */
  readonly values: readonly (readonly [flag: string, value: Value])[];
}

/** A file name, or one of some words. With no words, nothing is offered. */
export type Value = 'file' | readonly string[];

const namesFile = (placeholder: string): boolean => /\b(file|dir|path)\b/.test(placeholder);

const valueAfter = (option: Option): Value => {
  if (option.long === '--output') return ['table', 'json'];
  return namesFile(option.flags.replace(/.* /, '')) ? 'file' : (option.argChoices ?? []);
};

const flagsOf = ({ short, long }: Option): string[] => [short, long].filter((flag) => flag !== undefined);

export const placesOf = (command: Command, path = command.name()): Place[] => {
  const help = command.createHelp();
  const [commands, options] = [help.visibleCommands(command), help.visibleOptions(command)];
  const operands = command.registeredArguments;
  const place: Place = {
    path,
    commands: commands.map((each) => ({ text: each.name(), description: each.description() })),
    options: options.flatMap((each) =>
      flagsOf(each).map((text) => ({ text, description: each.description })),
    ),
    operand: operands.some((each) => namesFile(each.name()))
      ? 'file'
      : operands.flatMap((each) => each.argChoices ?? []),
    values: options
      .filter(({ required }) => required)
      .flatMap((each) => flagsOf(each).map((flag) => [flag, valueAfter(each)] as const)),
  };
  return [place, ...command.commands.flatMap((each) => placesOf(each, `${path} ${each.name()}`))];
};
