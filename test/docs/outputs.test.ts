/** How the manual's output is compared and recorded, and that all of it is recorded. */
import { execFileSync } from 'node:child_process';
import { existsSync, globSync } from 'node:fs';
import test from 'ava';
import { sourcesOf } from '../runner/sources.ts';
import { blocksIn, readPage } from './blocks.ts';
import { recorded } from './record.ts';
import { faultsOf, scriptsOf, takeOutputs, unrecordedIn } from './scripts.ts';
import { shapeOf, stabilised } from './shape.ts';

const pages = globSync(['README.md', 'docs/{guides,operate}/**/*.md']);

test('outputs: every output block of the manual is as a test has recorded it', (t) =>
  t.deepEqual(
    pages.flatMap((page) => unrecordedIn(readPage(page)).map((fault) => `${page}: ${fault}`)),
    [],
  ));

test('outputs: the test that has recorded a block is still there, and compares output', (t) => {
  const named = pages.flatMap((page) =>
    blocksIn(readPage(page)).flatMap(({ recordedBy }) => recordedBy ?? []),
  );
  t.true(named.length > 0);
  for (const file of new Set(named))
    t.true(existsSync(file) && sourcesOf(file).has('test/docs/outputs.ts'), file);
});

const hostId = `12D3KooW${'a'.repeat(44)}`;
const listed = `NAME   STATE   STORED  HOST ID
node1  alive  8.0 MiB  ${hostId}
Backup 20270301-235958-5f3157 of 2027-03-01T23:59:58Z took 5 s
Server 9b831fc1-4a43-49c2-8fa7-96dbf6d95966 booted at 2027-03-02T00:00:08.801Z
`;

const sameShape = {
  'another host': ['node1', 'node3'],
  'another host id': [hostId, `12D3KooW${'Z9'.repeat(22)}`],
  'another uuid': ['9b831fc1-4a43-49c2-8fa7-96dbf6d95966', 'aaaaaaaa-1111-4bbb-accc-123456789012'],
  'another backup': ['20270301-235958-5f3157', '20280101-000000-123456'],
  'another time': ['2027-03-01T23:59:58Z', '2031-11-11T01:02:03Z'],
  'another size, in a wider column': ['8.0 MiB', '    512 B'],
  'a longer duration': ['5 s', '12 min'],
  'more waiting': ['Backup', 'Waiting: queued\noffsite: sending the records (0 B sent)\nBackup'],
  'a busy machine': [
    'Backup',
    '  Host node2: Its guests wait for CPU 40% of the time\n  1 chunk to copy on node1\nBackup',
  ],
};
for (const [what, [from, to]] of Object.entries(sameShape))
  test(`shape: it is the same with ${what}`, (t) => {
    t.true(listed.includes(from));
    t.is(shapeOf(listed.replace(from, to)), shapeOf(listed));
  });

const otherShape = {
  'another word': ['alive', 'dead'],
  'a renamed column': ['STORED', 'USED'],
  'a new column': ['8.0 MiB', '8.0 MiB  256'],
  'a missing value': ['8.0 MiB', '-'],
  'one more row': ['Backup', `node2  alive  8.0 MiB  ${hostId}\nBackup`],
  'a line less': [/^Server.*\n/m, ''],
};
for (const [what, [from, to]] of Object.entries(otherShape))
  test(`shape: it changes with ${what}`, (t) => t.not(shapeOf(listed.replace(from, to)), shapeOf(listed)));

test('shape: a history may repeat an event', (t) => {
  const history = (...actions) => shapeOf(actions.map((each) => `2027-03-01T23:59:58Z  ${each}\n`).join(''));
  t.is(history('migrate', 'migrate', 'create'), history('migrate', 'create'));
  t.not(history('migrate', 'create'), history('create'));
});

test('example: ids and times are those of no run, and keep their form, width and distances', (t) => {
  const example = stabilised(listed, listed);
  const later = listed.replaceAll('2027', '2029').replace('9b831fc1', 'ffffffff').replace('aaaa', 'bbbb');
  t.is(stabilised(later, later), example);
  t.is(example.length, listed.length);
  t.is(shapeOf(example), shapeOf(listed));
  t.regex(
    example,
    /^Backup 20270104-093000-\w{6} of 2027-01-04T09:30:00Z took 5 s\n.* at 2027-01-04T09:30:10\.801Z$/m,
  );
});

test('example: an id is the same in all outputs of a page, and differs from the others', (t) => {
  const [one, other] = ['a', 'b'].map((digit) => `${digit.repeat(32)}\n`);
  const all = one + other;
  t.is(stabilised(other, all) + stabilised(one, all), stabilised(other + one, all));
  t.not(stabilised(one, all), stabilised(other, all));
});

const fenced = (language, text) => `\`\`\`${language}\n${text}\n\`\`\`\n\n`;
const greeting = 'echo "$word" >&2';
const draft = `# Greet\n\n${fenced('sh', `# On node1\necho hidden\n${greeting}  # loudly`)}${fenced('console', `$ ${greeting}`)}## Count\n\n${fenced('console', '$ echo "$count hosts"')}`;

const follow = (page, env = { word: 'hello', count: '3' }) => {
  const printed = [];
  const script = scriptsOf(page).map(({ commands }) => commands);
  const out = takeOutputs(
    execFileSync('sh', ['-ec', script.join('')], { env: { ...process.env, ...env }, encoding: 'utf8' }),
    printed,
  );
  return { printed, out };
};
const record = (page, env?) => recorded(page, 'a.test.ts', follow(page, env).printed);
const faults = (page, env?) => faultsOf(page, 'a.test.ts', follow(page, env).printed);

test('record: a page gets the output of the commands that it shows, and each runs once', (t) => {
  t.is(follow(draft).out, 'hidden\nhello\n3 hosts');
  t.is(faults(draft).length, 2);
  const page = record(draft);
  t.deepEqual(
    blocksIn(page).flatMap(({ recordedBy, text }) => (recordedBy ? text : [])),
    [`$ ${greeting}\nhello\n`, '$ echo "$count hosts"\n3 hosts\n'],
  );
  t.deepEqual([...faults(page), ...unrecordedIn(page)], []);
});

test('record: only another shape fails the test, and is written anew', (t) => {
  const page = record(draft);
  const [more, rude] = [
    { word: 'hello', count: '12' },
    { word: 'go away', count: '12' },
  ];
  t.deepEqual(faults(page, more), []);
  t.is(record(page, more), page);
  t.regex(faults(page, rude).join(), /under "Greet" printed\ngo away\nbut the page shows\nhello\n$/);
  t.regex(record(page, rude), /^go away$.*^3 hosts$/ms);
});

test('record: a test answers for its own blocks, and fails if it leaves one out', (t) => {
  const page = record(draft);
  t.regex(faultsOf(page, 'a.test.ts', []).join(), /"Greet" has not run.*"Count" has not run/);
  t.deepEqual(faultsOf(page, 'b.test.ts', follow(page, { word: 'other' }).printed), []);
});

test('record: a shown command that fails ends the script', (t) =>
  void t.throws(() => follow(fenced('console', '$ false && true\n$ echo after'))));

test('outputs: a block that was typed, edited or left behind by its command is found', (t) => {
  const page = record(draft);
  t.is(unrecordedIn(draft).length, 2);
  t.regex(unrecordedIn(page.replace('3 hosts', '4 hosts')).join(), /"Count" .*not recorded/);
  t.regex(unrecordedIn(page.replace('>&2  #', ' #')).join(), /"Greet" .*the shell block lacks/);
  t.is(unrecordedIn(fenced('sh', 'date') + fenced('text', 'Monday')).length, 1);
});
