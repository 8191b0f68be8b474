/** Each of shoal's keys in a server's metadata or a flavor's extra specs either means what its value says, or refuses it. */
import { globSync, readFileSync } from 'node:fs';
import test from 'ava';
import { checkExtraSpec } from '../../../agent/compute/api/extra-specs.ts';
import { storageFor } from '../../../agent/compute/create/own-disks.ts';
import { failsOver } from '../../../agent/compute/record/disks.ts';
import { drillCheckOf } from '../../../agent/compute/record/drill.ts';
import { allowsRebalance, checkProperties, priorityOf } from '../../../agent/compute/record/priority.ts';
import type { Server } from '../../../agent/compute/record/server.ts';
import { aFlavor, aServer } from '../samples.ts';

const [yes, no] = ['true t yes y on 1 enable enabled', 'false f no n off 0 disable disabled never none'].map(
  (words) => words.split(' '),
);
const values = [
  ...yes,
  ...no,
  ...'flase 7 100 101 -1 1.5 0x10 high agent local replicated'.split(' '),
  '',
].flatMap((word) => [word, word.toUpperCase(), `${word} `, ` ${word}`, `${word}\n`]);

const flag = (word: string): boolean | undefined =>
  yes.includes(word) || (no.includes(word) ? false : undefined);
const numberOr = (word: string): number | string => (/^\d+$/.test(word) ? Number(word) : word);

interface Property {
  readonly places: readonly ('metadata' | 'flavor')[];
  /** What its user means by a word. */
  meaning(word: string): unknown;
  effect(server: Server): unknown;
}

const properties: Record<string, Property> = {
  'shoal:failover': { places: ['metadata', 'flavor'], meaning: flag, effect: failsOver },
  'shoal:rebalance': { places: ['metadata', 'flavor'], meaning: flag, effect: allowsRebalance },
  'shoal:priority': { places: ['metadata', 'flavor'], meaning: numberOr, effect: priorityOf },
  'shoal:drill': { places: ['metadata'], meaning: numberOr, effect: drillCheckOf },
  'shoal:root_disk': {
    places: ['flavor'],
    meaning: String,
    effect: ({ flavor }) => storageFor(flavor, undefined),
  },
};
const others = {
  'shoal:cpu_model': 'only the hosts know the models, and a server with another finds no host',
  'shoal:firmware': 'a field of a request, which its schema checks',
  'shoal:smbios_uuid': 'the same',
};

test('properties: each key in the source is walked, or has a reason', (t) => {
  const found = globSync('agent/compute/**/*.ts').flatMap(
    (file) => readFileSync(file, 'utf8').match(/(?<=')shoal:\w+(?=')/g) ?? [],
  );
  t.deepEqual([...new Set(found)].sort(), Object.keys({ ...properties, ...others }).sort());
});

for (const [key, { places, meaning, effect }] of Object.entries(properties))
  for (const place of places)
    test(`properties: a value of ${key} in the ${place} takes effect or is refused`, (t) => {
      const accepted = values.filter((value) => {
        const given = { [key]: value };
        // One that was stored earlier may stay.
        checkProperties(given, given);
        try {
          if (place === 'flavor') checkExtraSpec(key, value, 1);
          else checkProperties(given);
        } catch (error) {
          t.like(error, { code: 'BAD_REQUEST' });
          return false;
        }
        const own = place === 'flavor' ? { flavor: { ...aFlavor, extraSpecs: given } } : { metadata: given };
        t.is(
          effect(aServer({ disks: [], ...own })),
          meaning(value.trim().toLowerCase()),
          JSON.stringify(value),
        );
        return true;
      });
      t.true(accepted.length > 1);
      if (key === 'shoal:failover' && place === 'metadata')
        t.true(yes.every((word) => accepted.includes(word)));
    });
