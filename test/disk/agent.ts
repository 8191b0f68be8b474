/** `agent.ts DIRECTORY`: an agent with its disks but no APIs, which takes calls from its parent process. */

import { createReadStream, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ifPresent } from '../../agent/base/absent.ts';
import { openContext } from '../../agent/compose/context.ts';
import { openCore } from '../../agent/compose/core.ts';
import { openVolumeDisks } from '../../agent/compose/disks.ts';
import { openNode } from '../../agent/compose/node.ts';
import { systemMachine } from '../../agent/compose/system-machine.ts';
import { diskProcessIds } from '../../agent/disk/process/run-directory.ts';
import { fixedFormats } from '../../agent/membership/formats.ts';
import { systemRuntime } from '../../agent/runtime/system/runtime.ts';
import { serveCalls } from '../agents/calls.ts';

const runtime = systemRuntime({ level: process.env.SHOAL_LOG ?? 'error' });
const { cores, memoryBytes, format } =
  ifPresent(() => JSON.parse(readFileSync(join(process.argv[2], '../pretended.json'), 'utf8'))) ?? {};
const size = cores && {
  cpuCount: () => cores,
  memoryBytes: () => memoryBytes,
  memoryLimitBytes: () => Infinity,
};
const machine = {
  ...systemMachine,
  gauges: { ...systemMachine.gauges, ...size },
  store: { ...systemMachine.store, mountWaitMs: () => 0 },
};
const context = openContext(
  { runtime, machine, directory: process.argv[2], stopping: new AbortController().signal },
  new AsyncDisposableStack(),
);
const core = await openCore(await openNode(context));
const disks = await openVolumeDisks(format ? { ...core, formats: fixedFormats(format) } : core);
const { ring, tables, chunks, peer, formats } = core;
for (const part of [ring, tables, chunks]) part.start();
peer.invites.serve({ consume: async () => ({ expiresAtMs: null }), welcome: async () => null });

const calls = {
  ...disks,
  processIds: () => diskProcessIds(process.argv[2]),
  /** Stores a file as the image service does. */
  async storeImage(path) {
    const options = { user: path, bytesMax: Infinity, digests: [], wholeChunks: true, wantsEveryCopy: true };
    return (await chunks.content.write(createReadStream(path, { highWaterMark: 2 ** 22 }), options)).content;
  },
  invite: () => peer.invites.issue().token,
  drain: (host) => ring.drain(host, true, 'test'),
  findings: () => [...core.findings(), ...disks.problems()].map(({ text }) => text),
  usedBytes: () => chunks.status().usedBytes,
  repair: () => chunks.run('repair'),
  usage: () => ({
    cpuMs: (process.cpuUsage().user + process.cpuUsage().system) / 1000,
    residentBytes: process.memoryUsage.rss(),
  }),
  /** In slices, between which the agent still answers its peers. */
  async keepBusy(forMs) {
    for (const endMs = performance.now() + forMs; performance.now() < endMs; await new Promise(setImmediate))
      for (const sliceEndMs = performance.now() + 100; performance.now() < sliceEndMs;);
  },
  isSettled(size) {
    const { settled, members } = ring.describe();
    return (
      settled &&
      members.length === size &&
      formats.has('restorePoints') &&
      !tables.isMoving() &&
      tables.status().whole
    );
  },
};
serveCalls(calls);
