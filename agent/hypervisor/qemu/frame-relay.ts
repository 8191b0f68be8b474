/**
 * Filters what a guest sends on a user-mode NIC. While no agent relays, the frames are dropped.
 *
 *   guest -> `outbound` socket -> this relay -> `allowed` socket -> QEMU's user-mode network
 */
import type { Socket } from 'node:net';
import { KiB, MiB } from '../../../proto/units.ts';
import type { PortFirewall } from '../../network/user-firewall.ts';
import { connectIn } from '../machine-folder.ts';
import type { UserLink } from '../port.ts';
import { redirector, slotIds, socketFile } from './components.ts';
import type { Qmp } from './qmp.ts';
import { frameFilter } from './user-network.ts';

/** Each frame follows its big-endian length. */
const lengthBytes = 4;
/** QEMU's own limit. */
const frameBytesMax = 68 * KiB;
/** Frames are dropped beyond this backlog. The relay must keep reading, because QEMU blocks while it writes. */
const backlogBytesMax = MiB;

const relay = (from: Socket, to: Socket, allows: (frame: Buffer) => boolean): void => {
  let pending = Buffer.alloc(0);
  from.on('data', (bytes: Buffer) => {
    pending = Buffer.concat([pending, bytes]);
    while (pending.length >= lengthBytes) {
      const end = lengthBytes + pending.readUInt32BE();
      if (end > lengthBytes + frameBytesMax) from.destroy();
      if (from.destroyed || pending.length < end) return;
      if (to.writableLength < backlogBytesMax && allows(pending.subarray(lengthBytes, end)))
        to.write(pending.subarray(0, end));
      pending = pending.subarray(end);
    }
  });
  from.on('close', () => to.destroy()).unref();
  to.on('close', () => from.destroy())
    .resume()
    .unref();
};

/** The relay runs until the returned socket is destroyed. */
export const startFrameRelay = async (
  qmp: Qmp,
  folder: string,
  slot: number,
  link: UserLink,
  openFirewall: () => PortFirewall | undefined,
): Promise<Socket> => {
  const { outbound, allowed } = slotIds(slot);
  // A redirector never reads again once its client has disconnected, so each relay creates a new one.
  await qmp.execute('object-del', { id: allowed }).catch(() => undefined);
  await qmp.execute(...redirector(slot, { id: allowed, indev: allowed, position: 'head' }).command);
  const to = await connectIn(folder, socketFile(allowed));
  try {
    const from = await connectIn(folder, socketFile(outbound));
    const firewall = openFirewall();
    from.on('close', () => firewall?.close());
    relay(from, to, frameFilter(link, firewall?.allows ?? (() => true)));
    return from;
  } catch (error) {
    to.destroy();
    throw error;
  }
};
