/** The rig must fail when a sync is taken out of the product. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { copyCurrent } from '../upgrade/agents.ts';
import { powerTest, runCuts } from './power-test.ts';
import { openGuests } from './workloads/guests.ts';

const planted = {
  "the store's log": {
    file: 'agent/store/write-ahead-log.ts',
    change: ['| O_DSYNC', ''],
    finding: /explained is only/,
  },
  "a disk's log": {
    file: 'agent/disk/log/files.ts',
    change: ['dataSync(fd)', 'Promise.resolve()'],
    finding: /found \d+ of \d+ synced records/,
    workloads: async (rig) => [await openGuests(rig)],
  },
};

for (const [name, { file, change, finding, workloads }] of Object.entries(planted))
  powerTest()(`a power cut shows that ${name} is not synced`, async (t) => {
    const release = copyCurrent(t);
    const source = readFileSync(join(release, file), 'utf8');
    t.true(source.includes(change[0]), `${file} no longer has this sync`);
    writeFileSync(join(release, file), source.replace(...change));
    const { violations, directory } = await runCuts(t, ['power cut of all'], { release, workloads });
    t.regex(violations.map(({ what }) => what).join('\n'), finding);
    rmSync(directory, { recursive: true });
  });
