/** A backup target in memory that can lie. What it stores stays right. */
import type { SealedStore } from '../../agent/backup/archive/sealed-store.ts';
import { ShoalError } from '../../proto/error.ts';
import type { World } from './world.ts';

export const lies = [
  'omitted manifest',
  'denied manifest',
  'lagging site',
  'truncated listing',
  'empty listing',
  'no folders',
  'denied hold',
  'denied data',
  'refused delete',
  'unanswered delete',
] as const;
export type Lie = (typeof lies)[number];

/** Gives views of one target. A lie about one manifest is about that of the backup `victim`. */
export const backupTarget = (world: World): ((lie?: Lie, victim?: string) => SealedStore) => {
  const objects = new Map<string, { bytes: Uint8Array; modifiedAtMs: number }>();
  return (lie, victim) => {
    const hits = (name: string, kind: Lie): boolean =>
      (lie === kind || lie === 'lagging site') && name.endsWith(`/backups/${victim}`);
    const below = (folder: string) => [...objects].filter(([name]) => name.startsWith(folder));
    return {
      label: 'the simulated target',
      put: async (name, pieces, _signal, before) => {
        const bytes = Buffer.concat(pieces);
        await before?.();
        objects.set(name, { bytes, modifiedAtMs: world.nowMs() });
      },
      async get(name) {
        const isDenied =
          hits(name, 'denied manifest') ||
          (lie === 'denied hold' && name.includes('/holds/')) ||
          (lie === 'denied data' && name.includes('/data/'));
        return isDenied ? undefined : objects.get(name)?.bytes;
      },
      async *list(folder) {
        if (lie === 'empty listing' && folder.endsWith('/backups/')) return;
        for (const [name, { bytes, modifiedAtMs }] of below(folder)) {
          if (lie === 'truncated listing' && hits(name, lie)) return;
          if (!hits(name, 'omitted manifest')) yield { name, bytes: bytes.length, modifiedAtMs };
        }
      },
      folders: async (folder) =>
        lie === 'no folders'
          ? []
          : [...new Set(below(folder).flatMap(([name]) => name.slice(folder.length).split('/', 1)))],
      async delete({ name }) {
        if (lie === 'refused delete') return { state: 'refused', reason: 'It is locked' };
        objects.delete(name);
        if (lie === 'unanswered delete' && name.includes('/backups/'))
          throw new ShoalError('UNREACHABLE', 'The target stopped answering');
        return { state: 'deleted' };
      },
    };
  };
};
