/** Text that becomes NaN reaches the API as null, which may mean "never". */
import test from 'ava';
import type { Command } from 'commander';
import { program } from '../../cli/program.ts';

test('each option for a number refuses a word, and one that offers 7d takes it', (t) => {
  const below = (command: Command): Command[] => command.commands.flatMap((each) => [each, ...below(each)]);
  const unparsed: string[] = [];
  for (const command of below(program))
    for (const { flags, long, description, parseArg } of command.options) {
      if (!/<(seconds|duration|hours|count|size|[MG]iB)>/.test(flags)) continue;
      const where = `${command.name()} ${long}`;
      if (!parseArg) unparsed.push(where);
      else t.throws(() => parseArg('soon', undefined), undefined, where);
      if (flags.includes('<seconds>') && description.includes('7d'))
        t.is(parseArg?.('7d', undefined), 604_800, where);
    }
  // These are checked when the command runs.
  t.deepEqual(unparsed.sort(), ['list --limit', 'oidc --membership-hours', 'up --hosts']);
});
