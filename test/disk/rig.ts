/** Hosts with real disks, chunk stores, files and sockets in one process. They share one set of tables. */

import { execFile } from 'node:child_process';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { openCipher } from '../../agent/disk/cipher.ts';
import { openCacheFiles } from '../../agent/disk/image/cache-files.ts';
import { defaultDiskSettings } from '../../agent/disk/limits.ts';
import { openLogFiles } from '../../agent/disk/log/files.ts';
import { listenOnSocket } from '../../agent/disk/nbd/listen.ts';
import { openDisks } from '../../agent/disk/open-disks.ts';
import { systemRuntime } from '../../agent/runtime/system/runtime.ts';
import { memoryKeyValue } from '../../agent/store/memory-key-value.ts';
import { ShoalError } from '../../proto/error.ts';
import { MiB } from '../../proto/units.ts';
import { startCluster } from '../chunk/cluster.ts';
import { steadyClock, steadyTimers } from '../fake/steady-time.ts';
import { fakeTables } from '../fake/tables.ts';
import { simBulk } from '../sim/bulk.ts';
import { memoryProcesses } from './memory-processes.ts';

export const runProgram = async (program, ...args) => (await promisify(execFile)(program, args)).stdout;
export const nbdUri = (path) => `nbd+unix:///?socket=${path}`;

const quickSettings = { ...defaultDiskSettings, segmentBytes: MiB, refreshEveryMs: 50, sweepEveryMs: 200 };

const oneOfEach = (open) => {
  const opened = new Map();
  return (schema) => opened.get(schema.name) ?? opened.set(schema.name, open(schema)).get(schema.name);
};

/** A socket that keeps the event loop alive would stop virtual time. */
const listenUnreferenced = (log, ...args) => {
  const channel = 'tracing:net.server.listen:asyncStart';
  const unref = ({ server, options }) => options.path && server.unref();
  subscribe(channel, unref);
  return listenOnSocket(log)(...args).finally(() => unsubscribe(channel, unref));
};

/** `through` stands between the disks of a host and what they are given. */
export const startRig = async (count = 3, settings = {}, chunkSettings = {}, through = (world) => world) => {
  const cluster = await startCluster(count, { owners: Math.min(count, 3), settings: chunkSettings });
  const runtime = {
    ...systemRuntime({
      level: process.env.SHOAL_LOG ?? 'error',
      destination: process.env.SHOAL_LOG ? undefined : { write() {} },
    }),
    clock: steadyClock,
    timers: steadyTimers,
  };
  const shared = fakeTables();
  const tables = { rows: oneOfEach(shared.rows), registers: oneOfEach(shared.registers) };
  const ids = cluster.hosts.map(({ id }) => id);
  const handlers = new Map();
  const down = new Set();
  const faults = { isFull: false, isKnownFull: false, isEncrypted: false, leaving: new Set(), chunkReads: 0 };

  const startHost = async ({ id: self, directory, chunks }, index) => {
    const keyValue = memoryKeyValue();
    const devices = new Map();
    const logDirectory = join(directory, 'disk-logs');
    const sockets = join(directory, '..', `s${index}`);
    mkdirSync(sockets);
    const isReachable = (other) => other === self || !(down.has(other) || down.has(self));
    const rpc = {
      self,
      handle: (method, handler) => handlers.set(`${self} ${method}`, handler),
      async request(to, method, body) {
        await new Promise(setImmediate);
        if (!isReachable(to)) throw new ShoalError('UNREACHABLE', `Cannot reach ${to}`);
        return structuredClone(await handlers.get(`${to} ${method}`)(self, structuredClone(body)));
      },
    };
    const counted =
      (read) =>
      (...args) => {
        faults.chunkReads += 1;
        return read(...args);
      };
    const cipher = openCipher(new Uint8Array(32), runtime.chance, () => faults.isEncrypted);
    const content = { ...chunks.content, read: counted(chunks.content.read) };
    const openCache = () => openCacheFiles({ runtime, hasRoom: () => true }, join(directory, 'disk-cache'));
    const equip = async ({ isOwn }) => ({
      cipher,
      logFiles: openLogFiles(runtime.clock, logDirectory, 0, isOwn),
      imageCache: openCache(),
      listen(path, owner, device) {
        devices.set(path, device);
        return listenUnreferenced(runtime.log, path, owner, device);
      },
    });
    mkdirSync(logDirectory);
    const processes = memoryProcesses({
      count: 1,
      spawn: () => ({ runtime, equip, deliver: queueMicrotask, kill() {} }),
      logNames: () => readdirSync(logDirectory),
    });
    const open = async () =>
      openDisks(
        through({
          ...{ runtime, rpc, bulk: simBulk(rpc), tables, keyValue, content },
          chunks: {
            ...chunks.single,
            readPart: counted(chunks.single.readPart),
            put: (...args) =>
              faults.isFull && !args[1].reserveShare
                ? Promise.reject(new ShoalError('DISK_FULL', 'full'))
                : chunks.single.put(...args),
          },
          hosts: {
            self,
            all: () => ids,
            isReachable,
            isLeaving: (other) => faults.leaving.has(other),
            removed: () => [],
            isRemoved: () => false,
            spread() {},
            areFull: () => faults.isKnownFull,
            leads: () => ids.find((other) => !down.has(other)) === self,
            placementBasis: () => [...down, '', ...faults.leaving].join(),
            placement: () => ({
              others: ids.filter(
                (other) => other !== self && isReachable(other) && !faults.leaving.has(other),
              ),
              copies: Math.min(count, 3),
              quorum: Math.min(count, 2),
            }),
          },
          cipher,
          imageCache: openCache(),
          launcher: processes.launcher(queueMicrotask),
          takePack: processes.takePack,
          details: () => null,
        }),
        { ...quickSettings, ...settings },
      );
    const host = {
      id: self,
      keyValue,
      disks: await open(),
      content: chunks.content,
      cacheDirectory: join(directory, 'disk-cache'),
      socketOf: (diskId) => join(sockets, diskId),
      deviceOf: (diskId) => devices.get(host.socketOf(diskId)),
      stateOf: (diskId) => host.disks.exports().find((each) => each.diskId === diskId)?.state,
      logs: () => readdirSync(logDirectory).map((name) => join(logDirectory, name)),
      /** Resolves with the device that NBD clients would talk to. */
      async attach(diskId, epoch = 1, more = {}) {
        await host.disks.export({
          diskId,
          writer: { id: 'server', epoch },
          socketPath: host.socketOf(diskId),
          ...more,
        });
        return host.deviceOf(diskId);
      },
      async stop() {
        await host.disks.stop();
        await processes.stop();
      },
      async restart(meanwhile = () => {}) {
        await host.stop();
        down.add(self);
        await meanwhile();
        host.disks = await open();
        down.delete(self);
      },
    };
    return host;
  };

  const hosts = [];
  for (const [index, each] of cluster.hosts.entries()) hosts.push(await startHost(each, index));
  return {
    hosts,
    cluster,
    faults,
    tables,
    record: async (id) => {
      for (let shard = 0; shard < 64; shard++) {
        const found = await tables.registers({ name: 'disk' }).get(`disks-${shard}`, id);
        if (found) return found;
      }
    },
    /** Cuts a host off from the others. It still reaches the tables. */
    setDown(index, isDown) {
      down[isDown ? 'add' : 'delete'](ids[index]);
      cluster.setDown(index, isDown);
    },
    /** In the chunk files of the first host. */
    async storedBytes() {
      const first = cluster.host(0);
      const sizeOf = (id) => first.bytesOf(id).length;
      return (await first.files()).reduce((sum, id) => sum + sizeOf(id), 0);
    },
    async [Symbol.asyncDispose]() {
      await Promise.all(hosts.map((host) => host.stop()));
      await cluster[Symbol.asyncDispose]();
    },
  };
};
