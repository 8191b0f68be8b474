import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { waitForMounts } from '../../agent/chunk/disk/late-mounts.ts';

test('the start waits for a late disk, a bounded time for dead ones, and not for a new directory', async (t) => {
  const root = mkdtempSync(join(tmpdir(), 'shoal-mounts-'));
  t.teardown(() => rmSync(root, { recursive: true }));
  const [late, dead, fresh] = ['late', 'dead', 'fresh'].map((name) => join(root, name));
  const known = new Map([
    [late, 'folder'],
    [dead, 'folder'],
    [root, 'mount'],
  ]);
  let nowMs = 0;
  const sleep = async (ms) => {
    nowMs += ms;
    if (nowMs === 2000) mkdirSync(late);
  };
  const runtime = { clock: { monotonicMs: () => nowMs }, log: { warn() {} }, timers: { sleep } };
  await waitForMounts(runtime, [fresh, late], known, 5000);
  t.is(nowMs, 2000);
  await waitForMounts(runtime, [root, dead], known, 5000);
  t.is(nowMs, 7000);
});
