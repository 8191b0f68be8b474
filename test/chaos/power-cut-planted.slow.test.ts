/** The rig must fail when a sync is taken out of the product. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { copyCurrent } from '../upgrade/agents.ts';
import { lightWork, powerTest, runCuts } from './power-test.ts';
import { openGuests } from './workloads/guests.ts';

const sync = 'dataSync(fd)';

powerTest()("a power cut shows that a disk's log is not synced", async (t) => {
  const release = copyCurrent(t);
  const file = join(release, 'agent/disk/log/files.ts');
  const source = readFileSync(file, 'utf8');
  t.true(source.includes(sync), 'the sync to take out has moved');
  writeFileSync(file, source.replace(sync, 'Promise.resolve()'));
  const { violations, directory } = await runCuts(t, ['power cut of all'], {
    release,
    work: lightWork,
    async workloads(rig) {
      // Records come faster than a compaction can save them.
      const guests = await openGuests(rig, { recordMs: 100 });
      // The guest must keep its writer, which reports the loss.
      for (const host of rig.town.hosts) await host.syncDisk();
      return [guests];
    },
  });
  t.regex(violations.map(({ what }) => what).join('\n'), /found \d+ of \d+ synced records/);
  rmSync(directory, { recursive: true });
});
