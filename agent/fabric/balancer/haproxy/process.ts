/**
 * Starts and finds haproxy processes. One starts as root with four capabilities, binds its ports, moves into a jail
 * that it cannot write to, and becomes a user of its own without any capability before it accepts a connection.
 * It runs as a daemon without a master process, which would double the memory of an idle load balancer.
 */
import { hash } from 'node:crypto';
import { statSync } from 'node:fs';
import { chmod, mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { KiB, MiB } from '../../../../proto/units.ts';
import { unlessAbsent } from '../../../base/absent.ts';
import { createCgroups, removeCgroups } from '../../../base/cgroup.ts';
import { commandEnv, run } from '../../../base/command.ts';
import { oldestFirst, processFile, signalProcess } from '../../../base/processes.ts';
import { enterCleanly, probeUidRange, type UidRange } from '../../../base/unprivileged.ts';
import type { Log } from '../../../runtime/ports.ts';
import type { BalancerSpec } from '../../spec/balancer-spec.ts';
import { inside, type Namespace } from '../../system/command.ts';
import { allPids, argumentsOf, endProcess, namespaceInodeOf } from '../../system/processes.ts';
import type { ProxySite } from '../proxies-port.ts';
import { checkedPools, haproxyFiles, type ProcessLimits } from './config.ts';

const connectionsMax = 20_000;
/** A connection takes about 2 KiB, and 32 KiB more while data waits in both directions. At the limit, some wait for buffers. */
export const memoryBytesMax = 512 * MiB;
/** For haproxy's own sockets and pipes. */
const spareFiles = 200;
/** Above a guest's. Placement counts only what haproxy takes already, so its growth must not cost another project a server. */
const oomScore = 900;
/** Where it can get no cgroup, flooded load balancers must still not starve the agent and the disk processes. */
const niceness = 5;

/**
 * haproxy expects stick tables only if it has signalled a predecessor. This shell takes the signals, because the real
 * one would be told to pause if the new process cannot bind a port, and would refuse connections meanwhile.
 */
const predecessorScript = 'trap : USR1 TTOU TTIN; "$@" -sf $$; exit';

/** The newest process and the old ones. The cgroup's limit is higher, and includes socket buffers. */
const groupSize = { memoryMiB: (2 * memoryBytesMax) / MiB };
const joinGroupScript = 'echo $$ > "$0/cgroup.procs" && exec "$@"';

/** Changes when the package is upgraded. Undefined if it is not installed. */
export const haproxyIdentity = (): string | undefined =>
  commandEnv.PATH.split(':')
    .flatMap((folder) => statSync(join(folder, 'haproxy'), { throwIfNoEntry: false }) ?? [])
    .map(({ size, mtimeMs }) => `${size} ${mtimeMs}`)[0];

export const hasHaproxy = (): boolean => haproxyIdentity() !== undefined;

export const fileOf = ({ folder }: ProxySite, path = '.'): string => join(folder, 'haproxy/jail', path);

let uidRange: UidRange | undefined;

/** The same for all processes of a load balancer, also after a restart of the agent. */
export const uidOf = async (balancerId: string): Promise<number> => {
  uidRange ??= await probeUidRange();
  if (!uidRange) throw new Error('setpriv cannot switch users on this host');
  const { first, last } = uidRange;
  return first + (hash('sha256', balancerId, 'buffer').readUInt32BE() % (last - first + 1));
};

/** A connection takes two files, and a check or a listener one. haproxy sets its own limit to that sum. */
export const limitsOf = async (spec: BalancerSpec): Promise<ProcessLimits> => {
  const filesMax = Number(
    /^Max open files +\S+ +(\d+)/m.exec(await readFile('/proc/self/limits', 'utf8'))?.[1],
  );
  const others = checkedPools(spec).reduce((sum, { members }) => sum + members.length, spec.listeners.length);
  return {
    uid: await uidOf(spec.id),
    connectionsMax: Math.min(connectionsMax, Math.floor((filesMax - others - spareFiles) / 2)),
  };
};

export const isHaproxyIn = (pid: number, { inode }: Namespace): boolean =>
  namespaceInodeOf(pid) === inode && argumentsOf(pid)[0] === 'haproxy';

export const findHaproxies = (namespace: Namespace): number[] =>
  allPids().filter((pid) => isHaproxyIn(pid, namespace));

/** Their connections end with them. */
export const endHaproxies = async ({ namespace, folder }: ProxySite): Promise<void> => {
  await Promise.all(findHaproxies(namespace).map(endProcess));
  await removeCgroups(folder);
};

/** The process stops listening, and exits with its last connection. */
export const drain = (pid: number): void => signalProcess(pid, 'SIGUSR1');

/** Without the pages that it shares with other processes. 0 if it has exited. */
export const privateBytesOf = (pid: number): number =>
  Number(/^RssAnon:\s+(\d+)/m.exec(processFile(pid, 'status'))?.[1] ?? 0) * KiB;

/** The process that was started last, if it still runs. Without a pid file, that is the youngest. */
export const newestPid = async (site: ProxySite): Promise<number | undefined> => {
  const pid = Number(await readFile(fileOf(site, haproxyFiles.pid), 'utf8').catch(unlessAbsent));
  if (!(pid > 0)) return oldestFirst(findHaproxies(site.namespace)).at(-1);
  return isHaproxyIn(pid, site.namespace) ? pid : undefined;
};

const alertsIn = (message: string): string =>
  [...message.matchAll(/^\[ALERT\][^:]*: (.*)/gm)].map(([, alert]) => alert).join(' ') || message;

/**
 * With `takesOver`, it gets the listening sockets from the running process, so that no connection is refused. That
 * process is not touched, whether this succeeds or throws.
 */
export const startHaproxy = async (
  log: Log,
  site: ProxySite,
  files: { readonly config: string; readonly serverStates: string },
  takesOver: boolean,
): Promise<number> => {
  if (!hasHaproxy()) throw new Error('haproxy is not installed. Run "apt-get install haproxy"');
  await mkdir(fileOf(site), { recursive: true, mode: 0o700 });
  await chmod(fileOf(site), 0o711);
  await writeFile(fileOf(site, haproxyFiles.config), files.config);
  await writeFile(fileOf(site, haproxyFiles.serverStates), files.serverStates);
  const groups = await createCgroups({ log }, site.folder, groupSize);
  const command = [
    ...groups.flatMap((group) => ['sh', '-c', joinGroupScript, group]),
    ...['env', `--chdir=${fileOf(site)}`, 'MALLOC_ARENA_MAX=1'],
    ...['prlimit', `--as=${memoryBytesMax}`, '--core=0', 'nice', `-n${niceness}`],
    ...['setpriv', '--no-new-privs', '--clear-groups', '--inh-caps=-all'],
    '--bounding-set=-all,+net_bind_service,+sys_chroot,+setuid,+setgid',
    ...['sh', '-c', predecessorScript, 'sh'],
    ...['haproxy', '-D', '-f', haproxyFiles.config, '-p', haproxyFiles.pid],
    ...(takesOver ? ['-x', haproxyFiles.adminSocket] : []),
  ];
  await run([...enterCleanly(oomScore), ...inside(site.namespace, command)]).catch(({ message }: Error) => {
    throw new Error(`haproxy does not start: ${alertsIn(message)}`);
  });
  const pid = await newestPid(site);
  if (!pid) throw new Error('haproxy has exited right after its start');
  return pid;
};
