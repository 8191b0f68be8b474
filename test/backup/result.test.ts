/** The one result of restores, and what a backup's warnings say is missing. */
import test from 'ava';
import { savedTables } from '../../agent/backup/records/saved-tables.ts';
import { accessRules } from '../../agent/backup/restore/empty/access-rules.ts';
import { gapTexts, parseGap } from '../../agent/backup/restore/source/gaps.ts';
import { describeResource } from '../../agent/backup/run/units.ts';
import { eventBytesMax } from '../../agent/journal/limits.ts';
import { accessNote, briefResult, missingNote, resultLines, resultOf } from '../../proto/copy-result.ts';
import { reportResult, restoreResult } from '../../proto/restore-result.ts';
import { prng } from '../sim/prng.ts';

const item = (name, status, ...notes) => ({ kind: 'server', id: name, name, status, notes });

test("a restore's result sorts its notes, and counts only what is whole", (t) => {
  const items = [
    item('a', 'restored', 'Moved.', accessNote('Open.')),
    item('b', 'restored', missingNote('Old.')),
    item('c', 'failed', 'No room.'),
    item('d', 'exists'),
  ];
  t.deepEqual(restoreResult({ items, status: 'incomplete', error: null }), {
    isComplete: false,
    whole: { server: 1 },
    missing: ['server b: Old.', 'server c: No room.'],
    changed: ['server a: Moved.'],
    access: ['server a: Open.'],
  });
  for (const status of ['running', 'cancelled']) t.false(restoreResult({ status, error: null }).isComplete);
  t.like(restoreResult({ status: 'failed', error: { message: 'Away.' } }), { missing: ['Away.'] });
});

test("a cloud's restore is incomplete for what is lost, and not for what no backup holds", (t) => {
  const resultFor = (note) =>
    reportResult(
      { counts: { servers: 2 }, notes: [{ type: 'server', id: 's', name: null, text: 'x', ...note }] },
      [],
    );
  for (const note of [{ kind: 'missing' }, { kind: 'damaged' }])
    t.like(resultFor(note), { isComplete: false, whole: { server: 1 }, missing: ['server s: x'] });
  for (const note of [{ kind: 'missing', isLeftOut: true }, { kind: 'repaired' }, { kind: 'unavailable' }])
    t.like(resultFor(note), { isComplete: true, whole: { server: 2 }, changed: ['server s: x'] });
});

test('a name is no label, writes no line of its own, and does not overflow an event of the journal', (t) => {
  const result = resultOf([{ subject: 'Missing: a\nb', notes: ['Moved.'] }]);
  t.deepEqual(resultLines(result), ['Changed or left out:', '  Missing: a?b: Moved.']);
  const many = Array.from({ length: 500 }, () => '語'.repeat(100));
  const brief = briefResult(
    resultOf([{ notes: [...many, ...many.map(missingNote), ...many.map(accessNote)] }]),
  );
  t.true(Buffer.byteLength(JSON.stringify(brief)) < eventBytesMax - 1_024);
  t.is(brief.missing.at(-1), `and ${501 - brief.missing.length} more`);
});

test('a warning gives its resource back, whatever the names say', (t) => {
  const random = prng(1);
  const pieces = [
    '"',
    '\\',
    ' of project p2',
    ' (id)',
    ': ',
    '\n',
    '\x85',
    '\ud800',
    '語',
    'a',
    ' in server ',
  ];
  const draw = () => Array.from({ length: 1 + random.int(6) }, () => random.pick(pieces)).join('');
  for (let round = 0; round < 500; round++) {
    const kind = random.pick(['server', 'volume', 'snapshot', 'bucket']);
    const name = kind === 'bucket' || random.chance(0.8) ? draw() : '';
    const resource = { kind, id: kind === 'bucket' ? name : 'the-id', name, projectId: 'p1' };
    const object = kind === 'bucket' && random.chance(0.5) ? `object ${JSON.stringify(draw())} in ` : '';
    const text = `Cannot back up ${object}${describeResource(resource)}${random.pick(['', ' (the backup has its copy from b1)'])}`;
    t.deepEqual(parseGap(text + random.pick(['', `: ${draw()}`])), { ...resource, text });
  }
});

test('a member learns the gaps of the own project without their reasons, and that others may be its own', (t) => {
  const gap = `Cannot back up ${describeResource({ kind: 'server', id: 's', name: 'web', projectId: 'p1' })}`;
  const warnings = [`${gap}: /srv is away`];
  t.deepEqual(gapTexts({ warnings }, 'p1', false), [gap]);
  t.deepEqual(gapTexts({ warnings }, 'p2', false), []);
  t.deepEqual(gapTexts({ warnings }, undefined, true), warnings);
  t.regex(
    gapTexts({ warnings: [...warnings, 'and 3 more'] }, 'p2', false).join(),
    /^The backup lacks something else/,
  );
});

const prefixed = (prefix, names) => names.split(' ').map((name) => prefix + name);
/** Their rows let nobody in, or only through a row that has a rule. The ACLs of objects are too many to name. */
const withoutAccess = [
  ...prefixed(
    '',
    'server server-group server-boot server-base server-event server-deleted server-deleted-index',
  ),
  ...prefixed('', 'compute-fleet compute-quota compute-quota-class rewind-policy backup-target'),
  ...prefixed('block-storage.', 'backup snapshot volume default-type qos quota'),
  ...prefixed('network.', 'auto-topology quota balancer-quota healthmonitor pool loadbalancer router subnet'),
  ...prefixed('network.', 'subnetpool security_group'),
  ...prefixed('image-', 'id metadefs manifest'),
  'object',
  ...prefixed('object', '-bucket -lifecycle -lock /version -post -part -expiry'),
  ...prefixed(
    'identity.',
    'oauth-given catalog-share catalog-share-on access-rule consumer limit registered-limit',
  ),
  ...prefixed(
    'identity.',
    'policy endpoint_group endpoint service region bootstrap role group deleted-project',
  ),
  ...prefixed('identity.', 'directory departure expiry tombstone'),
];

test('it is decided for each saved table whether its rows give access', (t) => {
  const saved = [...savedTables].flatMap(([table, { isDerived }]) => (isDerived ? [] : table));
  t.deepEqual([...Object.keys(accessRules), ...withoutAccess].sort(), saved.sort());
});
