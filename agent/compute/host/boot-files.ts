/** Gives a machine the images that it uses as files: CDs, a kernel and a ramdisk. */

import { withoutOptions } from '../../hypervisor/hardware-options.ts';
import type { Hardware, Hypervisor } from '../../hypervisor/port.ts';
import { mediumBound, memoryBound, rootBoundOf } from '../disk/image-bounds.ts';
import { withFlavor } from '../flavor-hardware.ts';
import type { Server } from '../records.ts';
import { pluggedDisksOf } from './description.ts';
import type { SpecParts } from './disk-specs.ts';

/** A rescue system may need the drivers on the second CD to see the server's disks. */
const ofImage = ({ mode, hardware, rescueHardware }: Server): Hardware | undefined => {
  if (mode !== 'rescued') return hardware;
  const extraCdromId = hardware?.extraCdromId;
  return extraCdromId ? { ...rescueHardware, extraCdromId } : rescueHardware;
};

/** What the machine gets when it boots. */
export const hardwareOf = (server: Server, formatLevel: number): Hardware | undefined => {
  if (server.driver) return ofImage(server);
  return formatLevel >= 7 ? withFlavor(ofImage(server), server.flavor) : withoutOptions(ofImage(server));
};

/** The machine must be defined. */
export const provideBootFiles = async (
  { baseImages, imageFiles, hypervisor }: SpecParts & { readonly hypervisor: Hypervisor },
  server: Server,
  signal: AbortSignal,
): Promise<void> => {
  // A server that an earlier release gave a larger CD keeps it.
  const isNew = pluggedDisksOf(server)[0]?.state === 'attaching';
  const cdBound = isNew ? mediumBound(rootBoundOf(server)) : undefined;
  for (const kind of ['cdrom', 'extraCdrom', 'kernel', 'ramdisk'] as const) {
    const imageId = ofImage(server)?.[`${kind}Id`];
    if (!imageId) continue;
    const bound = kind === 'cdrom' || kind === 'extraCdrom' ? cdBound : memoryBound(server.flavor);
    const { path } = await imageFiles.fetch(await baseImages.retain(server, imageId, signal, bound), signal);
    await hypervisor.setBootFile(server.id, kind, path);
  }
};
