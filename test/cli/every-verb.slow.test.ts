/** What all verbs promise about their output and their files. The agent is real and its hypervisor is a fake. */
import { once } from 'node:events';
import * as fs from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import test from 'ava';
import { pathOf } from '../../cli/examples.ts';
import { connectImages } from '../../cli/library/image.ts';
import { program } from '../../cli/program.ts';
import { errorTable } from '../../proto/error.ts';
import { bootSector } from '../compute/samples.ts';
import { run, shoalBin, startCloud } from '../e2e/cloud.ts';
import { leftOut, script } from './every-verb.ts';
import { runInProcess, wordsOf } from './in-process.ts';

const below = (command) => command.commands.flatMap((each) => [each, ...below(each)]);
const verbs = below(program).filter((command) => command._actionHandler);
const nameOf = (command) => pathOf(command).slice('shoal '.length);
const verbOf = (line) => verbs.findLast((command) => `${line} `.startsWith(`${nameOf(command)} `));
const namesIn = (text: string): string[] => text.split(/,\s+/);
const sortedNames = (commands): string[] => [...new Set(commands.map(nameOf))].sort();
const takes = (command, flag: string): boolean => command.options.some(({ long }) => long === flag);

const context = {};
const wordsFor = (line: string): string[] => [
  ...['--output', 'json', ...wordsOf(line)],
  ...(takes(verbOf(line), '--data') ? ['--data', context.cloud.directory] : []),
];
const shoal = (line: string) => runInProcess(wordsFor(line));
/** In a process of its own. The status is the command's, whatever follows it. */
const inShell = (words: string[], after: string) =>
  run('bash', [
    '-o',
    'pipefail',
    '-c',
    `timeout 120 "$@" ${after}`,
    'bash',
    process.execPath,
    shoalBin,
    ...words,
  ]);
/** A pipe whose reader has gone before the command starts. */
const unread = '>&"$gone"';
const withoutReader = (words: string[], redirect = unread) =>
  run('bash', [
    '-c',
    `exec {gone}> >(true); wait $!; timeout 120 "$@" ${redirect}`,
    'bash',
    process.execPath,
    shoalBin,
    ...words,
  ]);

test.before(async (t) => {
  t.timeout(600_000);
  const NODE_OPTIONS = `--import=${import.meta.resolve('../bench/fake-compute.ts')}`;
  context.cloud = await startCloud(1, { NODE_OPTIONS });
  const { directory } = context.cloud;
  process.chdir(directory);
  Object.assign(process.env, {
    OS_CLIENT_CONFIG_FILE: join(directory, 'clouds.yaml'),
    XDG_CONFIG_HOME: directory,
    XDG_CACHE_HOME: directory,
  });
  fs.writeFileSync('password', 'anemone');
  fs.writeFileSync('tiny.img', bootSector('A'));
  await (await connectImages({ cloud: 'shoal' })).create({ name: 'queued', disk_format: 'raw' });
});
test.after.always(() => {
  process.chdir('/');
  return context.cloud?.stop();
});

const silent = `backup pin, backup unpin, backup target remove, host rename, invite revoke, layout partitions, layout pause,
  layout replicas, layout resume, project delete, role add, role delete, role remove, server point delete,
  server point unlock, user delete, volume point delete, volume point unlock`;

test.serial('with --output json, each verb prints one JSON value, or warns that it cannot', async (t) => {
  t.timeout(600_000);
  const [ids, used, quiet] = [{}, [], []];
  for (const entry of script) {
    const [, name, text] = /^(?:([A-Z]+)=)?(.*)/.exec(entry);
    const line = text
      .replace(/\$(\w+)/, (_, each) => ids[each])
      .replace('DIRECTORY', context.cloud.directory);
    const { out, err } = await shoal(line).catch((error) => t.fail(`${line}: ${error.message}`));
    used.push(verbOf(line));
    if (out === '') quiet.push(verbOf(line));
    else if (!/^Warning: --output (json )?has no effect/m.test(err)) t.notThrows(() => JSON.parse(out), line);
    if (name) ids[name] = [JSON.parse(out)].flat()[0].id;
  }
  t.deepEqual(sortedNames(quiet), namesIn(silent).sort());
  const unused = sortedNames(verbs.filter((verb) => !used.includes(verb)));
  t.deepEqual(unused, Object.values(leftOut).flatMap(namesIn).sort(), 'add a new verb to every-verb.ts');
});

/** These take `-` for standard output. */
const downloads = ['object get box tiny.img', 'image download tiny --file', 'backup get bucket box tiny.img'];
const writers = [
  ...downloads,
  ...['server export web --file', 'keypair create third', 'admin clouds-yaml --file'],
  ...['server point get', 'backup get server'].map((verb) => `${verb} web /a`),
  ...['volume point get', 'backup get volume'].map((verb) => `${verb} data /a`),
];
const uploads = {
  'object put box FILE proc': 'object get box proc',
  'image create proc --file FILE': 'image download proc --file',
};

test.serial('each verb that names a file is tried as a writer or an upload, or has a reason', (t) => {
  const others = {
    'reads a disk or a small text': 'config check, keypair import, server import',
    'sends as image create does': 'image upload',
    'needs a real guest, and saves as object get does': 'backup drill screenshot',
  };
  const naming = verbs.filter(
    (verb) => takes(verb, '--file') || verb.registeredArguments.some((each) => each.name() === 'file'),
  );
  const tried = sortedNames([...writers, ...Object.keys(uploads)].map(verbOf));
  t.deepEqual(sortedNames(naming), [...tried, ...Object.values(others).flatMap(namesIn)].sort());
});

test.serial(
  "a writer keeps a file's owner and mode, and writes through a descriptor, or refuses",
  async (t) => {
    const data = fs.readFileSync('tiny.img', 'latin1');
    for (const line of writers)
      for (const [mode, isDescriptor] of [[0o600], [0o400], [0o775], [0o600, true]]) {
        const file = crypto.randomUUID();
        fs.writeFileSync(file, 'old');
        const descriptor = fs.openSync(file, 'a');
        fs.chmodSync(file, mode);
        if (process.getuid() === 0) fs.chownSync(file, 1234, 1234);
        const before = fs.statSync(file);
        const expected = await shoal(`${line} ${isDescriptor ? `/proc/self/fd/${descriptor}` : file}`).then(
          () => (isDescriptor ? `old${data}` : data),
          ({ message }) => (/^Cannot (write|export)/.test(message) ? 'old' : message),
        );
        fs.closeSync(descriptor);
        t.is(fs.readFileSync(file, 'latin1'), expected, line);
        t.like(fs.statSync(file), { mode: before.mode, uid: before.uid, gid: before.gid }, line);
      }
  },
);

test.serial('a writer adds nothing to its data on standard output', async (t) => {
  t.timeout(600_000);
  for (const line of writers)
    for (const file of ['/proc/self/fd/1', ...(downloads.includes(line) ? ['-'] : [])]) {
      const { status } = await inShell(wordsFor(`${line} ${file}`), '>piped');
      t.true(status === 0 || file !== '-', line);
      t.deepEqual(
        fs.readFileSync('piped'),
        status === 0 ? fs.readFileSync('tiny.img') : Buffer.alloc(0),
        line,
      );
    }
});

test.serial('an upload of a file that does not tell its size sends all of it, or is refused', async (t) => {
  for (const [upload, download] of Object.entries(uploads)) {
    const { status, err } = await inShell(wordsFor(upload.replace('FILE', '/proc/version')), '');
    if (status === 0) {
      await shoal(`${download} fetched`);
      t.deepEqual(fs.readFileSync('fetched'), fs.readFileSync('/proc/version'), upload);
    } else t.regex(err, /^shoal: .*\/proc\/version/m, upload);
  }
});

test.serial('a verb that only streams ends quietly when its reader has gone', async (t) => {
  t.timeout(600_000);
  const following = verbs.filter((verb) => verb.options.some(({ flags }) => flags.endsWith('--follow')));
  t.true(following.length > 0);
  for (const line of [
    ...following.map((verb) => `${nameOf(verb)} --follow`),
    ...downloads.map((one) => `${one} -`),
  ]) {
    const { status, err } = await withoutReader(wordsFor(line));
    t.deepEqual([status, /^shoal:/m.test(err)], [0, false], line);
  }
  const { status, err } = await withoutReader(wordsFor(`${downloads[0]} /dev/stdout`));
  t.deepEqual([status, /its reader has gone/.test(err)], [1, true], err);
});

test.serial(
  'any other verb goes on without a reader of its output or messages, and its status is true',
  async (t) => {
    // A cluster of one host has nothing to move, so this agent is a stand-in whose only move fails.
    const rebalanceWith = (state) => ({ id: 'r', notes: ['A note'], moves: [{ name: 'web', state }] });
    const agent = createServer(({ method }, response) =>
      response.end(JSON.stringify({ rebalance: rebalanceWith(method === 'POST' ? 'moving' : 'failed') })),
    );
    fs.mkdirSync('stand-in/admin', { recursive: true });
    fs.writeFileSync('stand-in/config.json', '{}');
    await once(agent.listen('stand-in/admin/api.sock'), 'listening');
    t.teardown(() => agent.close());
    for (const redirect of ['', unread, `2${unread}`])
      t.like(
        await withoutReader(wordsOf('rebalance --wait --data stand-in'), redirect),
        { status: errorTable.CONFLICT.exit },
        redirect,
      );
  },
);
