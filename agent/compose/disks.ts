/** Opens replicated disks on this host. Exports that guests are waiting for listen again when it resolves. */

import { join } from 'node:path';
import { checkOf } from '../../proto/finding.ts';
import { fromBase64Url } from '../base/bytes.ts';
import { openCipher } from '../disk/cipher.ts';
import { openHosts } from '../disk/hosts.ts';
import { openChunkCache } from '../disk/image/chunk-cache.ts';
import { openLogFiles } from '../disk/log/files.ts';
import { listenOnSocket } from '../disk/nbd/listen.ts';
import { type OpenDisks, openDisks } from '../disk/open-disks.ts';
import { sub } from '../store/namespace.ts';
import type { Core } from './core.ts';

export const openVolumeDisks = async (core: Core): Promise<OpenDisks> => {
  const { runtime, directory, ring, members, peer, tables, chunks, formats } = core;
  const { content } = chunks;
  const hosts = openHosts({ ring, members, isOnRoster: peer.roster.has });
  const logFiles = openLogFiles(runtime.clock, join(directory, 'disk-logs'));
  const isEncrypted = (): boolean => core.settings.current().encryptAtRest ?? false;
  const disks = await openDisks({
    runtime,
    tables,
    content,
    logFiles,
    rpc: peer.rpc,
    bulk: peer.bulk,
    hosts: { ...hosts, leads: (key) => formats.level() >= 2 && hosts.leads(key) },
    chunks: chunks.single,
    keyValue: sub(core.keyValue, 'disks'),
    cipher: openCipher(fromBase64Url(core.cluster.secret), runtime.chance, isEncrypted),
    readImageChunk: await openChunkCache(
      { content, hasRoom: () => chunks.status().freeBytes > 0 && logFiles.hasRoom() },
      join(directory, 'disk-cache'),
    ),
    listen: listenOnSocket(runtime.log),
  });
  core.closing('disks', disks.stop);
  core.addHealthCheck(checkOf('VOLUME_PROBLEM', disks.problems));
  // A drained host counts as free only once the logs have left it too.
  ring.addSyncer({
    name: 'disk',
    sync: (_version, signal) => disks.moveLogsFrom((host) => !hosts.isInLayout(host), signal),
  });
  return {
    ...disks,
    async create(disk) {
      formats.require(2, 'create a replicated disk');
      await disks.create(disk);
    },
  };
};
