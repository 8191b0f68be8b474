import test from 'ava';
import { examplesOf, pathOf } from '../../cli/examples.ts';
import { pairs } from '../../cli/option-values.ts';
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

const verbs = commands.filter((command) => command.commands.length === 0);

/** What parsing these options alone says: its error, or else its warning. */
const verdictOn = (command, words) => {
  const parsers = command.options.map((option) => [option, option.parseArg]);
  const values = { ...command._optionValues };
  const sources = { ...command._optionValueSources };
  let said = '';
  for (const [option] of parsers) option.parseArg = undefined;
  process.stderr.write = (text) => {
    said += text;
    return true;
  };
  try {
    command.parseOptions(words);
    return said;
  } catch (error) {
    return error.message;
  } finally {
    delete process.stderr.write;
    for (const [option, parseArg] of parsers) option.parseArg = parseArg;
    Object.assign(command, { _optionValues: values, _optionValueSources: sources });
  }
};

test.serial(
  'an empty value gets a warning or a refusal, except from the options of texts and filters',
  (t) => {
    const accepting = new Set();
    for (const command of verbs)
      for (const { long, required } of command.options)
        if (required && !verdictOn(command, [long, '']).includes('empty'))
          accepting.add(long === '--name' ? `${command.name()} ${long}` : long);
    t.deepEqual(
      [...accepting].sort().join(' '),
      '--base --bind-user --description --email --grep --label --prefix --scope --user-filter set --name',
    );
  },
);

test.serial('no repeated option is dropped without a word', (t) => {
  for (const command of verbs)
    for (const { long, required, negate, description, parseArg } of command.options) {
      const where = `${pathOf(command)} ${long}`;
      const opposite = negate && command.options.find((each) => each.long === long.replace('no-', ''));
      if (opposite)
        t.regex(
          verdictOn(command, [opposite.long, ...(opposite.required ? ['a'] : []), long]),
          /overrides/,
          where,
        );
      if (!required || ['--data', '--cloud', '--output'].includes(long)) continue;
      const isRepeatable = description.includes('repeatable');
      t.is(verdictOn(command, [long, 'a', long, 'b']) === '', isRepeatable, where);
      if (!isRepeatable) t.false(['repeatable', 'pairs', 'collect'].includes(parseArg?.name), where);
    }
});

test.serial('of two options that name one key, the last counts, with a warning', async (t) => {
  const keyed = verbs.flatMap((command) =>
    command.options.filter(({ parseArg }) => parseArg === pairs).map(({ long }) => [command, long]),
  );
  t.true(keyed.length > 0);
  for (const [command, long] of keyed) {
    const where = `${pathOf(command)} ${long}`;
    t.regex(verdictOn(command, [long, 'a=1', long, 'a=2']), /"a" .* last counts/, where);
    t.is(verdictOn(command, [long, 'a=1', long, 'b=2', long, 'a=1']), '', where);
    if (!command.options.some((each) => each.long === '--unset')) continue;
    const said = [];
    process.stderr.write = (text) => said.push(text) > 0;
    t.teardown(() => delete process.stderr.write);
    const optionsOf = async (line) => (await parse(wordsOf(`${pathOf(command)} x ${line}`).slice(1))).options;
    t.like(await optionsOf(`--unset a --unset b ${long} a=1`), { [long.slice(2)]: { a: '1' }, unset: ['b'] });
    t.like(await optionsOf(`${long} a=1 --unset a`), { unset: ['a'] }, where);
    t.regex(said.join(''), /^(.*"a" .* last counts\n){2}$/, where);
  }
});

test.serial('a rule gets all that its command says, or is refused', async (t) => {
  const rule = (...words) => parse(['security-group', 'add-rule', 'web', '--port', '22', ...words]);
  await t.throwsAsync(rule('--remote-ip', ''), { code: 'BAD_REQUEST', message: /--remote-ip .* empty/ });
  await t.throwsAsync(rule('--port', '80'), { code: 'BAD_REQUEST', message: /--port .* only once/ });
  t.like(await rule('--description', ''), { options: { description: '' } });
});

test.serial(
  'a script that passes an unset variable or overrides an alias still runs, with a warning',
  async (t) => {
    const said = [];
    process.stderr.write = (text) => said.push(text) > 0;
    t.teardown(() => delete process.stderr.write);
    t.like(await parse(['host', 'disk', 'list', '']), { args: [''] });
    t.like(await parse(['server', 'create', 'web', '--image', 'a', '--cpus', '1', '--zone', '']), {
      options: { zone: '' },
    });
    t.like(await parse(['backup', 'contents', '--project', 'a', '--project', 'b']), {
      options: { project: 'b' },
    });
    t.like(await parse(['server', 'ssh', 'web', '--', 'echo', '']), { args: ['web', 'echo', ''] });
    t.regex(said.join(''), /^.*"host" is empty\n.*--zone is empty\n.*--project .* last counts\n$/);
  },
);

test.serial(
  'an option of a command gets a warning in front of a subcommand that does not use it',
  async (t) => {
    const said = [];
    process.stderr.write = (text) => said.push(text) > 0;
    t.teardown(() => delete process.stderr.write);
    const expected = [];
    for (const verb of verbs.filter(({ parent }) => parent !== program))
      for (const { long, required } of verb.parent.options) {
        const words = wordsOf(examplesOf(verb)[0]).slice(1);
        const at = wordsOf(pathOf(verb.parent)).length - 1;
        await parse(words.toSpliced(at, 0, long, ...(required ? ['1'] : [])));
        if (!['--data', '--cloud', '--output'].includes(long))
          expected.push(`Warning: ${long} has no effect on "${verb.parent.name()} ${verb.name()}"\n`);
      }
    t.true(expected.length > 0);
    t.deepEqual(said, expected);
  },
);

test.serial(
  "the program's own options get a warning in front of a verb that does not take them",
  async (t) => {
    const said = [];
    process.stderr.write = (text) => said.push(text) > 0;
    t.teardown(() => delete process.stderr.write);
    for (const verb of verbs.filter((each) => each.name() !== 'logs'))
      for (const words of [
        ['--cloud', 'far'],
        ['--output', 'json'],
      ]) {
        if (verb.options.some(({ long }) => long === words[0])) continue;
        await parse([...words, ...wordsOf(examplesOf(verb)[0].replace(/ > .*/, '')).slice(1)]);
        t.regex(
          said.splice(0).join(''),
          new RegExp(`^Warning: ${words[0]} has no effect on "${pathOf(verb)}".*\n$`),
        );
      }
    await parse(wordsOf('--cloud far --output json server list'));
    t.deepEqual(said, []);
  },
);
