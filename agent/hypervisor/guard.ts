/**
 * The guard process suspends machines whose permits have run out. It is separate from the agent, which may be what
 * died, and uses signals, because QEMU's monitor blocks while a disk stalls. It is a shell loop of builtins, so it
 * takes about 2 MB and starts no program. It runs only while a machine is listed.
 *
 * The permits file is in memory, so a full disk cannot freeze a host. Its lines are `TERM UNTIL`, with the time in
 * hundredths of a second since boot as /proc/uptime has it, and then `MACHINE TERM` for each machine.
 * A lost file frees no machine: the guard goes by what it read last, for as long as one of those processes lives.
 */
import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { uptime } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { ifPresent, isPresent } from '../base/absent.ts';
import { allPids, argumentsOf, leadsSession, processLink, signalProcess, userOf } from '../base/processes.ts';
import type { Runtime } from '../runtime/ports.ts';
import type { Guard, Permits } from './port.ts';

/** A process becomes the machine's if the pid file names it and it works in the machine's folder. It stays so until it ends. */
const script = `
for fd in /proc/$$/fd/*; do fd=\${fd##*/}; ((fd > 2)) && exec {fd}>&-; done
exec 3<> <(:)
declare -A sent pids starts
started() { local stat; read -r stat < /proc/$1/stat; stat=(\${stat##*) }); [[ \${stat[0]} == Z ]] && start= || start=\${stat[19]}; }
set -f
while [[ -d $1 ]]; do
  needed=
  if mapfile -t lines < "$PWD/permits" && [[ \${lines[0]} =~ ^([0-9]+)\\ ([0-9]+)$ ]]; then
    term=\${BASH_REMATCH[1]} until=\${BASH_REMATCH[2]} machines=("\${lines[@]:1}") needed=1
  fi
  read -r now _ < /proc/uptime
  for line in "\${machines[@]}"; do
    id=\${line% *} signal=STOP
    [[ \${line#* } == "$term" ]] && ((10#\${now/./} < until)) && signal=CONT
    if read -r pid < "$1/$id/pid" && [[ $pid =~ ^[0-9]+$ && /proc/$pid/cwd -ef $1/$id ]]; then
      [[ \${pids[$id]} == "$pid" ]] || { started "$pid"; pids[$id]=$pid starts[$id]=$start; }
    else
      pid=\${pids[$id]}
      [[ $pid ]] && started "$pid"
      [[ $pid && $start && $start == "\${starts[$id]}" ]] || { pids[$id]=; continue; }
    fi
    needed=1
    [[ \${sent[$id]} != $pid$signal ]] && kill -$signal "$pid" && sent[$id]=$pid$signal
  done
  [[ $needed ]] || exit
  read -rt 0.25 -u 3
done`;

const title = 'shoal-guard';
const tickMs = 10;

/** Several agents may share a machine. */
const runFolderOf = (directory: string): string => {
  const tag = createHash('sha256').update(resolve(directory)).digest('hex').slice(0, 12);
  return join(process.getuid?.() === 0 ? '/run' : '/dev/shm', `${title}-${tag}`);
};

const textOf = (path: string): string => ifPresent(() => readFileSync(path, 'utf8')) ?? '';

const isGuard = (pid: number, directory: string): boolean => {
  if (userOf(pid) !== process.getuid?.()) return false;
  const words = argumentsOf(pid);
  return words.includes(title) && words.includes(resolve(directory)) && leadsSession(pid);
};

const searchGuards = (directory: string): number[] => {
  const name = basename(runFolderOf(directory));
  return allPids().filter((pid) => processLink(pid, 'cwd').includes(name) && isGuard(pid, directory));
};

/** The pid of the guard of the machines in `directory`, if it runs. */
export const findGuard = (directory: string): number | undefined => {
  const pid = Number(textOf(join(runFolderOf(directory), 'pid')));
  return isGuard(pid, directory) ? pid : searchGuards(directory)[0];
};

const noPermits: Permits = { term: 0, untilMs: 0, machines: {} };

/** A garbled file counts as lost. The guard keeps its last permits until the agent has listed the machines again. */
const readPermits = (path: string): Permits => {
  const text = textOf(path);
  if (!/^\d+ \d+\n([\w-]+ \d+\n)*$/.test(text)) return noPermits;
  const [head = [], ...lines] = text
    .split('\n')
    .filter(Boolean)
    .map((line) => line.split(' '));
  return {
    term: Number(head[0] ?? 0),
    untilMs: Number(head[1] ?? 0) * tickMs,
    machines: Object.fromEntries(lines.map(([id, term]) => [id, Number(term)])),
  };
};

export const openGuard = ({ log }: Runtime, directory: string): Guard => {
  const folder = runFolderOf(directory);
  const file = join(folder, 'permits');
  const isOwn = (): boolean => statSync(folder, { throwIfNoEntry: false })?.uid === process.getuid?.();
  let permits: Permits = isOwn() ? readPermits(file) : noPermits;
  /** Killed, and perhaps not gone yet. */
  let ended: number[] = [];

  /** `nice` only warns if it may not raise the priority. */
  const startProcess = (): number => {
    const child = spawn('nice', ['-n', '-20', 'bash', '--norc', '-c', script, title, resolve(directory)], {
      cwd: folder,
      detached: true,
      env: { PATH: '/usr/bin:/bin' },
      stdio: 'ignore',
    });
    child.on('error', (error) => log.warn('cannot start the guard', { error })).unref();
    if (!child.pid) throw new Error('Cannot start the guard process');
    return child.pid;
  };
  const keepProcess = (): void => {
    const found = findGuard(directory);
    const pid = String(found && !ended.includes(found) ? found : startProcess());
    ended = [];
    if (textOf(join(folder, 'pid')) !== pid) writeFileSync(join(folder, 'pid'), pid);
  };
  const endProcess = (): void => {
    ended = searchGuards(directory);
    for (const pid of ended) signalProcess(pid, 'SIGKILL');
    rmSync(folder, { recursive: true, force: true });
  };

  return {
    nowMs: () => uptime() * 1_000,
    permits: () => permits,
    // Synchronous, so that a busy thread pool cannot delay a renewal.
    async setPermits(next) {
      const lines = [[next.term, Math.floor(next.untilMs / tickMs)], ...Object.entries(next.machines)];
      if (lines.length === 1) endProcess();
      else {
        // Even for a folder that exists, mkdir takes its parent's lock, which a write to a hung disk may hold.
        if (!isPresent(directory)) mkdirSync(directory, { recursive: true, mode: 0o700 });
        mkdirSync(folder, { recursive: true, mode: 0o700 });
        if (!isOwn()) throw new Error(`Cannot guard machines: ${folder} belongs to another user`);
        writeFileSync(`${file}.new`, lines.map((words) => `${words.join(' ')}\n`).join(''));
        renameSync(`${file}.new`, file);
        keepProcess();
      }
      permits = next;
    },
  };
};
