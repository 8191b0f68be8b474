import test from 'ava';
import { backupsScenario, type PruneBug } from '../scenario/backups.ts';
import { isCaught } from './search.ts';

const withCatalog =
  (changes): PruneBug =>
  (parts) => ({ ...parts, catalog: { ...parts.catalog, ...changes(parts.catalog) } });

const bugs: Record<string, PruneBug> = {
  'a prune that takes a listing for complete': withCatalog(() => ({ all: async () => [] })),
  'a prune that overlooks pins': withCatalog(() => ({ pins: async () => [] })),
  'a retention that orders backups by time': withCatalog(({ all }) => ({
    all: async () => (await all()).map((known) => ({ ...known, sequence: 0 })),
  })),
  'a prune that skips what is listed but cannot be fetched': ({ store, ...parts }) => ({
    ...parts,
    store: {
      ...store,
      async *list(folder, signal) {
        for await (const object of store.list(folder, signal))
          if (await store.get(object.name, signal)) yield object;
      },
    },
  }),
};

for (const [bug, plant] of Object.entries(bugs))
  test.serial(bug, isCaught, {
    broken: backupsScenario(plant),
    sound: backupsScenario(),
    seen: /is lost after a prune/,
  });
