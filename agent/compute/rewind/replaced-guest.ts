/** A rebuild gives the server its new image and hardware at once. If it fails, the old root disk needs its own back. */

import { rootOf } from '../record/disks.ts';
import type { ReplacedGuest, Server, ServerBoot } from '../record/server.ts';
import { withoutReplacements } from './rewind-plan.ts';

/** Undefined unless the server still has the root disk that its last rebuild was to replace. */
export const survivingGuest = (server: Server, boot: ServerBoot | undefined): ReplacedGuest | undefined => {
  const guest = boot?.replaced;
  if (!guest || guest.atMs !== server.rebuiltAtMs) return undefined;
  return guest.rootId === rootOf(withoutReplacements(server)).id ? guest : undefined;
};

/** What a rebuild at `atMs` must remember. */
export const guestToReplace = (server: Server, boot: ServerBoot | undefined, atMs: number): ReplacedGuest => {
  const surviving = survivingGuest(server, boot);
  if (surviving) return { ...surviving, atMs };
  const { image, hardware, chosenProperties, key, guestPassword = '' } = server;
  const rebuiltAtMs = server.rebuiltAtMs ?? server.createdAtMs;
  return {
    atMs,
    rootId: rootOf(server).id,
    record: { image, hardware, chosenProperties, key, guestPassword, rebuiltAtMs },
    ...(boot?.image && { image: boot.image }),
  };
};
