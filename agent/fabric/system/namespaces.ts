/**
 * Network namespaces, each held by a sleeping process that is named after it. `ip netns` is not used: its bind
 * mounts are lost with the agent's mount namespace, so a restarted agent might not find them.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { unlessAbsent } from '../../base/absent.ts';
import { commandEnv, run } from '../../base/command.ts';
import { inside, type Namespace } from './command.ts';
import { allPids, argumentsOf, endProcess, isRootProcess, namespaceInodeOf } from './processes.ts';

/**
 * Closes its error output when it is ready. The alias identifies the namespace if its holder is lost. The holder is a
 * shell that reads an empty pipe: `sleep` may be a multi-call program, which does not run under another name.
 * Bash 5.2 now and then fails to wait for a process substitution that has ended already.
 */
const holderScript = `ip link set lo up alias "$0" && exec 3<> <(:) && { wait $! || true; } &&
  exec -a "$0" bash --norc -c 'read -u 3' 2>&-`;

export interface Namespaces {
  names(): Promise<string[]>;
  /** The folder for the files of the programs that run in it. */
  folderOf(name: string): string;
  /** If not, `ensure` writes the file again by which the namespace is found without its holder. */
  isRecorded(name: string): Promise<boolean>;
  /** Finds it, holds it again, or creates it. */
  ensure(name: string): Promise<Namespace>;
  /** Ends the namespace, unless another process is in it. */
  release(name: string): Promise<void>;
}

const startHolder = async (title: string, [program = '', ...args]: readonly string[]): Promise<Namespace> => {
  const holder = spawn(program, [...args, 'bash', '-c', holderScript, title], {
    env: commandEnv,
    cwd: '/',
    detached: true,
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  holder.unref();
  const [failure] = await Promise.all([text(holder.stderr), once(holder, 'spawn')]);
  const { pid = 0 } = holder;
  const inode = namespaceInodeOf(pid);
  if (!inode) throw new Error(`Cannot create a network namespace: ${failure.trim()}`);
  return { pid, inode };
};

const membersOf = (inode: string): number[] => allPids().filter((pid) => namespaceInodeOf(pid) === inode);

/** By name, those that have a holder now. */
export const heldNamespaces = (runDirectory: string): Map<string, Namespace> => {
  const held = new Map<string, Namespace>();
  for (const pid of allPids()) {
    const [title = ''] = argumentsOf(pid);
    if (title.startsWith(`${basename(runDirectory)}/`) && isRootProcess(pid))
      held.set(basename(title), { pid, inode: namespaceInodeOf(pid) });
  }
  return held;
};

export const openNamespaces = (runDirectory: string): Namespaces => {
  const folderOf = (name: string): string => join(runDirectory, name);
  const titleOf = (name: string): string => `${basename(runDirectory)}/${name}`;
  const held = heldNamespaces(runDirectory);

  const inodeFileOf = (name: string): string => join(folderOf(name), 'inode');
  const recordedInode = (name: string): Promise<string | undefined> =>
    readFile(inodeFileOf(name), 'utf8').catch(unlessAbsent);
  const isRecorded = async (name: string): Promise<boolean> =>
    (await recordedInode(name)) === held.get(name)?.inode;

  /** A process, such as a machine, that keeps the namespace alive after its holder was killed. */
  const findSurvivor = async (name: string): Promise<number | undefined> => {
    const inode = held.get(name)?.inode ?? (await recordedInode(name));
    for (const pid of inode ? membersOf(inode) : []) {
      const loopback = await run(inside({ pid }, ['ip', 'link', 'show', 'lo'])).catch((error: unknown) => {
        if (namespaceInodeOf(pid) === inode) throw error;
      });
      // The kernel reuses inode numbers.
      if (loopback !== undefined) return loopback.includes(titleOf(name)) ? pid : undefined;
    }
    return undefined;
  };

  const ensure = async (name: string): Promise<Namespace> => {
    await mkdir(folderOf(name), { recursive: true });
    let namespace = held.get(name);
    if (!namespace || namespaceInodeOf(namespace.pid) !== namespace.inode) {
      const pid = await findSurvivor(name);
      namespace = await startHolder(titleOf(name), pid ? inside({ pid }, []) : ['unshare', '--net']);
      held.set(name, namespace);
    }
    if (!(await isRecorded(name))) await writeFile(inodeFileOf(name), namespace.inode);
    return namespace;
  };

  return {
    names: async () => [
      ...new Set([...held.keys(), ...((await readdir(runDirectory).catch(unlessAbsent)) ?? [])]),
    ],
    isRecorded,
    folderOf,
    ensure,
    async release(name) {
      const { pid, inode } = await ensure(name);
      if (membersOf(inode).length > 1) return;
      await endProcess(pid);
      held.delete(name);
      await rm(folderOf(name), { recursive: true, force: true });
    },
  };
};
