/** What a guest with `recordWriter` has said on its consoles: each boot must find what earlier boots have synced. */
export const openRecords = () => {
  const boots = new Map<string, { found?: number; synced: number }>();
  const list = () => [...boots.values()];
  const syncedIn = (some: { synced: number }[]): number => Math.max(0, ...some.map(({ synced }) => synced));
  return {
    boots: list,
    synced: (): number => syncedIn(list()),
    /** The text may repeat what was read before. */
    read(text: string): void {
      for (const [, id, what, count] of text.matchAll(/records ([\da-f-]{36}) (found|synced) (\d+)\./g)) {
        const boot = boots.get(id) ?? { synced: 0 };
        boots.set(id, boot);
        // If a kernel message has torn the line with `found`, the first record tells the same.
        boot.found ??= what === 'found' ? Number(count) : Number(count) - 1;
        if (what === 'synced') boot.synced = Math.max(boot.synced, Number(count));
      }
    },
    losses: (): string[] =>
      list().flatMap(({ found }, index, all) => {
        const synced = syncedIn(all.slice(0, index));
        return found < synced ? [`boot ${index + 1} found ${found} of ${synced} synced records`] : [];
      }),
  };
};
