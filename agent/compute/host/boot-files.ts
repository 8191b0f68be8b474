/** Gives a machine the images that it uses as files: a CD, a kernel and a ramdisk. */

import type { Hardware, Hypervisor } from '../../hypervisor/port.ts';
import { mediumBound, memoryBound, rootBoundOf } from '../disk/image-bounds.ts';
import type { Server } from '../records.ts';
import { pluggedDisksOf } from './description.ts';
import type { SpecParts } from './disk-specs.ts';

export const hardwareOf = (server: Server): Hardware | undefined =>
  server.mode === 'rescued' ? server.rescueHardware : server.hardware;

/** The machine must be defined. */
export const provideBootFiles = async (
  { baseImages, imageFiles, hypervisor }: SpecParts & { readonly hypervisor: Hypervisor },
  server: Server,
  signal: AbortSignal,
): Promise<void> => {
  // A server that an earlier release gave a larger CD keeps it.
  const isNew = pluggedDisksOf(server)[0]?.state === 'attaching';
  const cdBound = isNew ? mediumBound(rootBoundOf(server)) : undefined;
  for (const kind of ['cdrom', 'kernel', 'ramdisk'] as const) {
    const imageId = hardwareOf(server)?.[`${kind}Id`];
    if (!imageId) continue;
    const bound = kind === 'cdrom' ? cdBound : memoryBound(server.flavor);
    const { path } = await imageFiles.fetch(await baseImages.retain(server, imageId, signal, bound), signal);
    await hypervisor.setBootFile(server.id, kind, path);
  }
};
