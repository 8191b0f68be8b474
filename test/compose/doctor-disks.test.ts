import { mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { checkChunkDirectory, checkDisk } from '../../agent/compose/doctor/system-checks.ts';

const folder = (t): string => {
  const path = mkdtempSync(join(tmpdir(), 'doctor-'));
  t.teardown(() => rmSync(path, { recursive: true }));
  return path;
};

test('doctor: a sound disk passes, and keeps no file of the test', async (t) => {
  const path = folder(t);
  t.not((await checkDisk(path)).status, 'fail');
  t.deepEqual(readdirSync(path), []);
});

test('doctor: an empty mount point does not pass for a chunk disk of a running agent', async (t) => {
  const path = folder(t);
  const isNamed = async (isRunning: boolean) =>
    (await checkChunkDirectory(path, isRunning)).detail.includes('mounted');
  t.deepEqual([await isNamed(true), await isNamed(false)], [true, false]);
  mkdirSync(join(path, 'v1'));
  t.false(await isNamed(true));
});
