/** What every command makes of an empty value and of a repeated option. Commander would drop both without a word. */
import type { Command, Option, ParseOptionsResult } from 'commander';
import { ShoalError } from '../proto/error.ts';
import { pathOf } from './examples.ts';
import { say } from './output.ts';
import { WaitingCommand } from './wait.ts';

/** Here an empty value clears a text, or matches everything. Elsewhere it may be a script's unset variable. */
const emptyOptions = new Set([
  '--description',
  '--email',
  '--label',
  '--prefix',
  '--grep',
  '--base',
  '--bind-user',
  '--user-filter',
  '--scope',
  '--wait',
]);
const emptyArguments = new Set(['command', 'name', 'path']);

/** Without its value, a command would open more, skip a check, or overwrite other data than was meant. */
const riskyOptions = new Set([
  '--port <range>',
  '--protocol',
  '--remote-ip',
  '--remote-group',
  '--allow',
  '--checksum',
  '--backup',
  '--to',
  '--as',
  '--into',
]);

/** Whoever gives two of these means both. Of any other option the last counts, so that an alias can be overridden. */
const countable = new Set([
  '--port <range>',
  '--protocol',
  '--remote-ip',
  '--remote-group',
  '--network',
  '--subnet',
  '--router',
  '--fixed-ip',
  '--server',
  '--volume',
  '--cdrom',
  '--public-key',
  '--user-data',
  '--user',
  '--group',
  '--target',
]);

/** Wrappers give these to every command. */
const connectionOptions = new Set(['--data', '--cloud', '--output']);

interface Use {
  readonly option: Option;
  readonly value: string | null | undefined;
}

const refusal = (why: string): ShoalError => new ShoalError('BAD_REQUEST', why);

const checkUse = (verb: string, { option, value }: Use, earlier: Use | undefined): void => {
  const flag = option.long ?? option.flags;
  const isIn = (flags: ReadonlySet<string>): boolean => flags.has(flag) || flags.has(option.flags);
  if (value === '' && isIn(riskyOptions)) throw refusal(`${flag} takes a value, and was given an empty one`);
  if (value === '' && !isIn(emptyOptions) && !(flag === '--name' && verb === 'set'))
    say(`Warning: the value of ${flag} is empty`);
  if (!earlier) return;
  const isOpposite = earlier.option !== option;
  const mayRepeat = /\brepeatable\b/.test(option.description) || isIn(connectionOptions);
  if (!isOpposite && (earlier.value === value || mayRepeat)) return;
  if (isOpposite) say(`Warning: ${flag} overrides ${earlier.option.long}`);
  else if (isIn(countable)) throw refusal(`${flag} can be given only once`);
  else say(`Warning: ${flag} is given more than once, and only the last counts`);
};

/** The key that a use of `--unset` or of a KEY=VALUE option names. */
const keyOf = ({ option, value }: Use): string | undefined => {
  if (option.long === '--unset') return value ?? undefined;
  return /<\w+=(value|path)>/.test(option.flags) ? value?.split('=')[0] : undefined;
};

/** Commands remove keys after they set them, so an `--unset` that a later value overrides must go. */
const overrideKey = (command: Command, key: string, use: Use, earlier: Use | undefined): void => {
  if (!earlier || earlier.value === use.value) return;
  say(`Warning: "${key}" is given more than once, and only the last counts`);
  if (earlier.option.long !== '--unset') return;
  const unset: readonly string[] = command.getOptionValue('unset') ?? [];
  command.setOptionValue(
    'unset',
    unset.filter((each) => each !== key),
  );
};

/** The program takes these in front of any verb, also one that works only on its host or prints only text. */
const warnOfUnused = (verb: Command): void => {
  const { cloud, output } = verb.parent?.optsWithGlobals() ?? {};
  const lacks = (flag: string): boolean => !verb.options.some(({ long }) => long === flag);
  // `logs` refuses it.
  if (cloud !== undefined && lacks('--cloud') && verb.name() !== 'logs')
    say(`Warning: --cloud has no effect on "${pathOf(verb)}", which works on this machine`);
  if (output === 'json' && lacks('--output')) say(`Warning: --output has no effect on "${pathOf(verb)}"`);
};

export class StrictCommand extends WaitingCommand {
  override createCommand(name?: string): Command {
    return new StrictCommand(name).hook('preAction', (command, action) => {
      if (command === action) warnOfUnused(action);
      else
        for (const option of command.options)
          if (
            command.getOptionValueSource(option.attributeName()) === 'cli' &&
            !connectionOptions.has(option.long ?? '')
          )
            say(`Warning: ${option.long} has no effect on "${command.name()} ${action.name()}"`);
      for (const [at, argument] of command.registeredArguments.entries()) {
        const values = command.args.slice(at, argument.variadic ? undefined : at + 1);
        if (!argument.required && !emptyArguments.has(argument.name()) && values.includes(''))
          say(`Warning: the argument "${argument.name()}" is empty`);
      }
    });
  }

  override parseOptions(args: string[]): ParseOptionsResult {
    const uses = new Map<string, Use>();
    const keys = new Map<string, Use>();
    const listeners = this.options.map((option) => {
      const listener = (value: Use['value']): void => {
        checkUse(this.name(), { option, value }, uses.get(option.attributeName()));
        uses.set(option.attributeName(), { option, value });
        const key = keyOf({ option, value });
        if (key === undefined) return;
        overrideKey(this, key, { option, value }, keys.get(key));
        keys.set(key, { option, value });
      };
      return [`option:${option.name()}`, listener] as const;
    });
    const events = this as unknown as NodeJS.EventEmitter;
    for (const [event, listener] of listeners) events.on(event, listener);
    try {
      return super.parseOptions(args);
    } finally {
      for (const [event, listener] of listeners) events.off(event, listener);
    }
  }
}
