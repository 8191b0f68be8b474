/** Planted bugs of the files below a host's containers. */
import type { ContainerFiles } from '../../../agent/chunk/disk/container-files.ts';
import { blockBytes } from '../../../agent/chunk/limits.ts';
import { simDataDirectory } from '../data-directory.ts';

const planted =
  (replace: (files: ContainerFiles) => Partial<ContainerFiles>): typeof simDataDirectory =>
  (host) =>
  async (...given) => {
    const directory = await simDataDirectory(host)(...given);
    return { ...directory, containers: { ...directory.containers, ...replace(directory.containers) } };
  };

export const containerBugs = {
  'a batch that is indexed before it is on disk': {
    seen: /is lost|is damaged|does not match/,
    openDirectory: planted(({ append }) => ({
      append: async (...batch) => void append(...batch).catch(() => {}),
    })),
  },
  'a hole that is one block too long': {
    seen: /is lost|is damaged|does not match/,
    openDirectory: planted(({ punch }) => ({
      punch: (container, at, length) => punch(container, at, length + blockBytes),
    })),
  },
  'an empty container that stays': {
    seen: /deleted chunks leave/,
    openDirectory: planted(() => ({ remove: async () => {} })),
  },
};
