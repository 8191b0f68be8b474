/** The acceptance test is meant for physical hosts, so this checks only that its commands are well formed. */
import { spawnSync } from 'node:child_process';
import test from 'ava';
import { program } from '../../cli/program.ts';
import { proceduresOf } from '../install/manual.ts';

const script = [...proceduresOf('before-production').values()].join('');

/** The deepest command that the words name, and the words after it. */
const resolve = (command, [word, ...rest]) => {
  const child = command.commands.find((each) => each.name() === word);
  return child ? resolve(child, rest) : { command, words: word ? [word, ...rest] : [] };
};

test('docs: the acceptance test is valid shell', (t) =>
  t.like(spawnSync('bash', ['-n'], { input: script, encoding: 'utf8' }), { status: 0, stderr: '' }));

test('docs: the acceptance test uses only commands and options that exist', (t) => {
  for (const [line, own] of script.matchAll(/\bshoal (.*?)(?= -- | \||$)/gm)) {
    const { command, words } = resolve(program, own.split(' '));
    const known = command.options.map(({ long }) => long);
    t.is(command.commands.length, 0, line);
    t.deepEqual(
      words.filter((word) => word.startsWith('--') && !known.includes(word)),
      [],
      line,
    );
  }
});
