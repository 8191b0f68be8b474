import test from 'ava';
import { examplesOf, pathOf } from '../../cli/examples.ts';
import { program } from '../../cli/program.ts';
import { runInProcess, wordsOf } from './in-process.ts';

const below = (command) => command.commands.flatMap((each) => [each, ...below(each)]);
const commands = below(program);

// Other files in this process run the same commands.
const actions = new Map(commands.map((command) => [command, command._actionHandler]));
test.after.always(() => {
  for (const [command, action] of actions) command._actionHandler = action;
});

let reached = null;
for (const command of commands.filter((each) => examplesOf(each).length > 0))
  command.action(() => {
    reached = { path: pathOf(command), args: command.args, options: command.opts() };
  });

/** The command that a line would run, with its arguments and options. Nothing is run. */
const parse = (words) => program.parseAsync(words, { from: 'user' }).then(() => reached);

test.serial('help: every command shows an example', async (t) => {
  for (const command of commands) {
    const { out } = await runInProcess([...wordsOf(pathOf(command)).slice(1), '--help']).catch(
      (error) => error,
    );
    t.true(out.includes(`\nExamples:\n  ${pathOf(command)}`), `add "${pathOf(command)}" to cli/examples.ts`);
  }
});

test.serial('help: every example is a valid use of its command', async (t) => {
  for (const command of commands)
    for (const line of examplesOf(command))
      t.is((await parse(wordsOf(line.replace(/ > .*/, '')).slice(1))).path, pathOf(command), line);
});

test.serial('--wait takes a number as its seconds, and leaves a name to the verb', async (t) => {
  const stop = (line) => parse(['server', 'stop', ...wordsOf(line)]);
  t.like(await stop('--wait web'), { args: ['web'], options: { wait: true } });
  t.like(await stop('--wait 5 web'), { args: ['web'], options: { wait: 5 } });
  t.like(await stop('web --wait --output json'), { args: ['web'], options: { wait: true, output: 'json' } });
  t.like(await parse(wordsOf('server create --wait 7 --image i --flavor f')), {
    args: ['7'],
    options: { wait: true },
  });
});
