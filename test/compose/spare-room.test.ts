import { existsSync, statSync, truncateSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { spareRoomBytes } from '../../agent/compose/limits.ts';
import { openSpareRoom } from '../../agent/compose/spare-room.ts';
import { systemRuntime } from '../../agent/runtime/system/runtime.ts';
import { diskOf, mountTest } from '../small-disk.ts';
import { until } from '../until.ts';

const { chance, log } = systemRuntime({ level: 'error', destination: { write: () => {} } });

mountTest(
  'spare room: it is given up on a full disk alone, and taken again where there is plenty',
  async (t) => {
    await using disk = await diskOf(64);
    const path = join(disk.path, 'spare-room');
    let later = (): void => {};
    const timers = {
      sleep: async () => {},
      after: (_: number, work: () => void) => {
        later = work;
        return () => {};
      },
    };
    const room = openSpareRoom({ chance, log, timers }, disk.path, spareRoomBytes);
    room.keep();
    const isWhole = () => existsSync(path) && statSync(path).size === spareRoomBytes;
    await until('it is kept', isWhole);
    room.give();
    t.true(existsSync(path), 'there is other room');

    await disk.fill();
    await t.throwsAsync(writeFile(join(disk.path, 'agent.lock'), 'x'), { code: 'ENOSPC' });
    for (let step = 0; step < 5; step++) {
      later();
      await disk.fill();
    }
    t.is(statSync(path).size, spareRoomBytes / 2, 'a running agent frees half');
    room.give();
    await writeFile(join(disk.path, 'agent.lock'), 'x');
    later();
    await disk.fill();
    t.false(existsSync(path), 'what is needed is not taken');
    await disk.makeRoom();
    later();
    await until('it is kept again', isWhole);
    truncateSync(path, 1);
    later();
    await until('a part of it is no room', isWhole);
  },
);
