import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import test from 'ava';
import { cutPower, killAgent, pidOf } from '../../cli/dev/agent-process.ts';
import { ensureRehearsal, openRehearsal } from '../../cli/dev/rehearsal.ts';
import { holdsUpStart } from '../../cli/dev/watch.ts';
import { errorTable } from '../../proto/error.ts';
import { takePorts } from '../ports.ts';

const bin = fileURLToPath(new URL('../../cli/bin.js', import.meta.url));

test('dev up waits for its hosts and their data, and for no outside server or leaver', (t) => {
  const own = ['HOST_DEAD', 'REBALANCING'];
  const outside = ['LEAVER_KNOWS_KEY', 'LOGIN_SOURCE_DOWN', 'JOURNAL_UNSENT', 'ALERTS_UNDELIVERED'];
  const forAdmins = ['DEVICE_UNUSABLE', 'PROJECT_LEFTOVERS', 'HOST_IN_MAINTENANCE', 'LAYOUT_PAUSED'];
  t.deepEqual([...own, ...outside, ...forAdmins].filter(holdsUpStart), own);
});

test('dev up: a place where an agent of another cluster serves is refused, and no host is started or added', async (t) => {
  const port = await takePorts(10);
  const foreign = createServer((_request, response) => response.end(JSON.stringify({ ready: true })));
  foreign.listen(port, '127.0.0.1');
  await once(foreign, 'listening');
  t.teardown(() => foreign.close());
  const data = await mkdtemp(join(tmpdir(), 'shoal-dev-'));
  t.teardown(() => rm(data, { recursive: true, force: true }));

  ensureRehearsal(data, { hosts: 1, port });
  const { code, stderr } = await new Promise<{ code: unknown; stderr: string }>((resolve) => {
    const words = ['dev', 'up', '--data', data, '--detach'];
    execFile(process.execPath, [bin, ...words], (error, _stdout, text) =>
      resolve({ code: error?.code ?? 0, stderr: text }),
    );
  });

  t.is(code, errorTable.CONFLICT.exit);
  t.regex(stderr, /^shoal: Cannot start shoal-1: an agent of another cluster serves http:/m);
  t.false((await readdir(join(data, 'shoal-1'))).includes('rehearsal.pid'));
  t.is(openRehearsal(data).hosts.length, 1);
});

test('dev: an agent that another copy of shoal started is found, and another program with its pid is not', async (t) => {
  const dataDir = await mkdtemp(join(tmpdir(), 'shoal-dev-'));
  t.teardown(() => rm(dataDir, { recursive: true, force: true }));
  const isFound = async (...words) => {
    const child = spawn(process.execPath, ['-e', 'console.log(); process.stdin.resume()', ...words]);
    t.teardown(() => child.kill());
    await once(child.stdout, 'data');
    await writeFile(join(dataDir, 'rehearsal.pid'), String(child.pid));
    return pidOf({ dataDir }) === child.pid;
  };
  t.true(await isFound('/opt/shoal/agent/main.js', 'run', '--data', dataDir));
  t.false(await isFound('/opt/shoal/agent/main.js', 'run', '--data', '/elsewhere'));
  t.false(await isFound('editor', dataDir));
});

test('dev kill: a disk process outlives its agent, but not a power cut', async (t) => {
  const dataDir = await mkdtemp(join(tmpdir(), 'shoal-dev-'));
  t.teardown(() => rm(dataDir, { recursive: true, force: true }));
  await mkdir(join(dataDir, 'disk-run'));
  const start = async (pidFile, ...words) => {
    const child = spawn('sh', ['-c', 'echo; while read -r line; do echo "$line"; done', ...words]);
    t.teardown(() => child.kill());
    // A new process has no command line for a moment.
    await once(child.stdout, 'data');
    await writeFile(join(dataDir, pidFile), String(child.pid));
    return { child, signal: once(child, 'exit').then(([, signal]) => signal) };
  };
  const agent = await start('rehearsal.pid', '/opt/shoal/agent/main.js', 'run', '--data', dataDir);
  const disk = await start('disk-run/0.lock', '/opt/shoal/agent/disk/process/main.js', dataDir, '0');

  await killAgent({ dataDir });
  t.is(await agent.signal, 'SIGKILL');
  disk.child.stdin.on('error', () => {}).write('alive\n');
  t.is(String(await Promise.race([once(disk.child.stdout, 'data'), disk.signal])), 'alive\n');

  // The halt that follows finds no host in this directory.
  await cutPower({ dataDir }).catch(() => {});
  t.is(await disk.signal, 'SIGKILL');
});
