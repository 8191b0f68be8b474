/**
 * Makes the kernel kill a guest rather than the agent when the host runs out of memory: without the agent and its disk
 * processes, every guest on the host would stall. Child processes inherit the protection. Machines and image tools
 * give it up before they run (hypervisor/confine/launcher.ts, base/run-confined.ts).
 */
import { readFileSync, writeFileSync } from 'node:fs';
import type { Log } from '../runtime/ports.ts';

const file = '/proc/self/oom_score_adj';
/** Not -1000, so that an agent that leaks nearly all of the host's memory can still be killed. */
const adjustment = -900;

/** It takes CAP_SYS_RESOURCE, which a container may lack. */
export const protectFromOomKiller = (log: Log): void => {
  if (process.getuid?.() !== 0) return;
  try {
    if (Number(readFileSync(file, 'utf8')) > adjustment) writeFileSync(file, String(adjustment));
  } catch (error) {
    log.debug('the agent runs without protection from the OOM killer', { error: String(error) });
  }
};
