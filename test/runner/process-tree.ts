/** The processes below a worker. With a subreaper at its root, the tree includes daemons such as a dev cluster's agents. */
import { readdirSync, readFileSync } from 'node:fs';

const ticksPerSecond = 100;

const readProcess = (pid: number) => {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    const fields = stat.slice(stat.lastIndexOf(')')).split(' ').map(Number);
    // User and system time, of the process and of the children that it has reaped.
    const ticks = fields[12] + fields[13] + fields[14] + fields[15];
    return [{ pid, parent: fields[2], ticks }];
  } catch {
    return [];
  }
};

const treeOf = (root: number) => {
  const all = readdirSync('/proc').map(Number).filter(Boolean).flatMap(readProcess);
  const tree = all.filter(({ pid }) => pid === root);
  for (const { pid } of tree) tree.push(...all.filter(({ parent }) => parent === pid));
  return tree;
};

export const treeCpuSeconds = (root: number): number =>
  treeOf(root).reduce((sum, { ticks }) => sum + ticks, 0) / ticksPerSecond;

/** The `argv0` of a process that cleans up after its parent has died, and then ends by itself. */
export const cleanUpName = 'shoal-clean-up';

/** Kills every process below `root`, except the caller and those that clean up. */
export const killDescendants = (root: number): void => {
  for (const { pid } of treeOf(root).slice(1).reverse()) {
    try {
      const cleansUp = readFileSync(`/proc/${pid}/cmdline`, 'utf8').startsWith(cleanUpName);
      if (pid !== process.pid && !cleansUp) process.kill(pid, 'SIGKILL');
    } catch {
      // It has ended by itself.
    }
  }
};
