/** The data plane's helper processes outlive the agent, which finds them again in /proc. */
import { hash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { processFile, processLink, signalProcess, userOf } from '../../base/processes.ts';

const exitPollMs = 5;
const exitPollsMax = 2_000;

export { allPids, argumentsOf } from '../../base/processes.ts';

export const namespaceInodeOf = (pid: number): string => processLink(pid, 'ns/net').replace(/\D/g, '');

/** Changes with the addresses and the IPv4 routes in the process's network namespace. */
export const routingDigestOf = (pid: number): string =>
  hash('sha256', ['fib_trie', 'route', 'if_inet6'].map((name) => processFile(pid, `net/${name}`)).join());

export const isRootProcess = (pid: number): boolean => userOf(pid) === 0;

/** Resolves when the process has let go of its namespace, and so of its sockets. */
export const endProcess = async (pid: number): Promise<void> => {
  signalProcess(pid, 'SIGKILL');
  for (let polls = 0; namespaceInodeOf(pid) && polls < exitPollsMax; polls++) await sleep(exitPollMs);
};
