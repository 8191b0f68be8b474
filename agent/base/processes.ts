/** What /proc says of a process. One that has ended gives an empty answer, and any other failure is thrown. */
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { readdir, realpath } from 'node:fs/promises';
import { ifPresent, unlessAbsent } from './absent.ts';

export const allPids = (): number[] => readdirSync('/proc').map(Number).filter(Number.isInteger);

/** The kernel shows an agent all processes that it can have started, so one that it hides is somebody else's. */
const unlessHidden = (thrown: unknown): undefined => {
  const { code } = thrown as NodeJS.ErrnoException;
  // EINVAL: the files of a network namespace, when the process has just left it.
  return code === 'EACCES' || code === 'EPERM' || code === 'EINVAL' ? undefined : unlessAbsent(thrown);
};

const orEmpty = (read: () => string): string => {
  try {
    return read();
  } catch (thrown) {
    return unlessHidden(thrown) ?? '';
  }
};

export const processFile = (pid: number, name: string): string =>
  orEmpty(() => readFileSync(`/proc/${pid}/${name}`, 'utf8'));

export const processLink = (pid: number, name: string): string =>
  orEmpty(() => readlinkSync(`/proc/${pid}/${name}`));

export const argumentsOf = (pid: number): string[] => processFile(pid, 'cmdline').split('\0');

export const userOf = (pid: number): number => Number(/^Uid:\s+(\d+)/m.exec(processFile(pid, 'status'))?.[1]);

/** The fields of proc_pid_stat(5) from the third on, for the main thread. The second is a name that may hold anything. */
export const statusFieldsOf = (pid: number): string[] =>
  processFile(pid, `task/${pid}/stat`).split(') ').at(-1)?.split(' ') ?? [];

/** In clock ticks since the boot. With the pid, it names one process for good. Undefined also for a zombie. */
export const startTicksOf = (pid: number): string | undefined => {
  const fields = statusFieldsOf(pid);
  return fields[0] === 'Z' || fields[0] === 'X' ? undefined : fields[19];
};

export const oldestFirst = (pids: readonly number[]): number[] =>
  pids.toSorted((one, other) => Number(startTicksOf(one) ?? 0) - Number(startTicksOf(other) ?? 0));

/** As a detached child does, and none of the processes that it starts. */
export const leadsSession = (pid: number): boolean => Number(statusFieldsOf(pid)[3]) === pid;

/** The files below a folder that were deleted or replaced while the process has them open, relative to that folder. */
export const deletedOpenFiles = async (pid: number, folder: string): Promise<string[]> => {
  const [start, end] = [`${(await realpath(folder).catch(unlessAbsent)) ?? folder}/`, ' (deleted)'];
  return ((await readdir(`/proc/${pid}/fd`).catch(unlessHidden)) ?? [])
    .map((fd) => processLink(pid, `fd/${fd}`))
    .filter((path) => path.startsWith(start) && path.endsWith(end))
    .map((path) => path.slice(start.length, -end.length));
};

/** It may have ended just now. */
export const signalProcess = (pid: number | undefined, signal: NodeJS.Signals): void =>
  void (pid && ifPresent(() => process.kill(pid, signal)));
