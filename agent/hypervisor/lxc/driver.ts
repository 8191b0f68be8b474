/** System containers in user namespaces. `lxc-start` runs under the supervisor, in the data plane's namespace. */
import { spawn } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { signalProcess } from '../../base/processes.ts';
import { programTimeoutMs } from '../limits.ts';
import { type Backend, localFiles, type Machine, runFor, vethFor } from '../local/backend.ts';
import { openLocalDriver } from '../local/driver.ts';
import { machineFiles } from '../machine-folder.ts';
import type { Driver } from '../port.ts';
import { missingPrograms } from '../program.ts';
import { appArmorScript, hasAppArmor, unloadProfile } from './apparmor.ts';
import { prepareCgroups, removeContainerCgroups } from './cgroups.ts';
import { lxcConfig, trialConfig } from './config.ts';
import {
  createRoot,
  diskFile,
  hasRootErrors,
  mountPoint,
  packRoot,
  repairRoot,
  rootIdOf,
  trialImage,
  withoutSubuid,
  withRoot,
} from './root-disk.ts';

const configFile = 'lxc.conf';
const rebootStatus = 75;

/**
 * Reads LXC's log, passes its errors on, and fails if init has crashed, which the exit status of LXC 5 does not tell.
 * The kernel ends init with SIGINT for a power-off, and with SIGHUP for a reboot.
 */
const checkLog = `{
  crash= reboots=
  while IFS= read -r line; do
    case $line in
      *' INFO '*' ended on signal '*'(1)') reboots=1 ;;
      *' INFO '*' ended on signal '*'(2)') ;;
      *'Script exited with status 1' | *lxc.hook.post-stop*) ;;
      *' INFO '*'Child <'*'> ended on '*) crash=\${line##*> } ;;
      *' INFO '* | *' NOTICE '* | *' WARN '*) ;;
      *) printf '%s\\n' "$line"; hasErrors=1 ;;
    esac
  done
  [[ -z $reboots ]] || exit ${rebootStatus}
  [[ -z $crash || $hasErrors ]] || echo "Its init $crash"
  [[ -z $crash ]]
}`;

/**
 * After a power-off, lxc-start may exit with 130. Only a log file gets the errors from after the console is set up,
 * such as a missing init.
 */
const supervisor = `
mkdir ${mountPoint}/config "${mountPoint}/$1"
cp ${configFile} "${mountPoint}/$1/config"
mount -n --bind ${localFiles.configFolder} ${mountPoint}/config
touch ${mountPoint}/${machineFiles.console}
mount -n --bind ${machineFiles.console} ${mountPoint}/${machineFiles.console}
set -o pipefail
until { ${withoutSubuid('lxc-start')} --foreground --logfile=/dev/stderr --logpriority=INFO --close-all-fds -P ${mountPoint} -n "$1" || (($? == 130)); } 2>&1 | ${checkLog} >&2; do
  (($? == ${rebootStatus})) || exit 1
  [[ ! -e ${localFiles.stopping} ]] || break
done
: > ${localFiles.off}`;

/** LXC's tools find a container by an abstract socket, which exists only in the supervisor's network namespace. */
const tool = ({ id }: Machine, pid: number, name: string, ...options: string[]): string[] => [
  ...['nsenter', `--target=${pid}`, '--net', '--mount'],
  ...[name, '-P', mountPoint, '-n', id, ...options],
];

const control = (machine: Machine, pid: number, name: string, ...options: string[]): Promise<string> =>
  runFor(machine, 'change the power', tool(machine, pid, name, ...options), { timeoutMs: programTimeoutMs });

const isFrozen = async (machine: Machine, pid: number): Promise<boolean> =>
  (await control(machine, pid, 'lxc-info', '-sH')).trim() === 'FROZEN';

const backend: Backend = {
  name: 'lxc',
  capabilities: { diskSources: ['image'], devicesMax: 17, takesConfigFiles: true },
  create: createRoot,
  trialImage,
  diskFiles: () => [diskFile],
  portDevice: async (_machine, nic) => vethFor(nic),
  faultyDisk: async (_machine, pid) => ((await hasRootErrors(pid)) ? diskFile : undefined),
  async prepare(machine, definition, wiring) {
    await repairRoot(machine);
    const host = {
      rootId: await rootIdOf(machine.folder),
      hasAppArmor: await hasAppArmor(),
      ...(await prepareCgroups(machine)),
    };
    await writeFile(
      join(machine.folder, configFile),
      lxcConfig(definition, wiring, host) + (machine.isTrial ? trialConfig : ''),
    );
    const script = host.hasAppArmor ? appArmorScript + supervisor : supervisor;
    return { command: withRoot(script, machine.id), networkNamespace: wiring.namespace };
  },
  // Each error comes in two forms. This leaves the text of those in the log file's form that name a cause.
  outputNoise:
    /^lxc-start(: | .*(in another process|Failed to spawn container|lxc_start\.c:main)).*\n?|^lxc-start .*?:\d+ - /gm,
  isUp: async (machine, pid) =>
    (await control(machine, pid, 'lxc-info', '-sH').catch(() => '')).trim() === 'RUNNING',
  setPaused: async (machine, pid, isPaused) =>
    void (await control(machine, pid, isPaused ? 'lxc-freeze' : 'lxc-unfreeze')),
  isHeld: isFrozen,
  requestShutdown: async (machine, pid) =>
    void (await control(machine, pid, 'lxc-stop', '--nowait', '--nokill')),
  async kill(machine, pid) {
    if (!(await isFrozen(machine, pid))) return void (await control(machine, pid, 'lxc-stop', '--kill'));
    // With cgroup v1 a frozen process cannot die, and lxc-stop does not thaw the group that lxc-freeze has frozen.
    const init = Number(await control(machine, pid, 'lxc-info', '-pH'));
    if (init > 1) signalProcess(init, 'SIGKILL');
    // With v2 it may have ended already.
    await control(machine, pid, 'lxc-unfreeze').catch(() => undefined);
  },
  async cleanUp(machine) {
    await removeContainerCgroups(machine);
    await unloadProfile(machine);
  },
  openInput(machine, pid) {
    // The escape character that this gives is none, so all input reaches the guest.
    const child = spawn('env', tool(machine, pid, 'lxc-console', '--tty=0', '--escape=`'), {
      stdio: ['pipe', 'ignore', 'ignore'],
    });
    child.on('error', (error) => child.stdin.destroy(error));
    return child.stdin.once('close', () => child.kill('SIGKILL'));
  },
  copyDisk: (machine, _diskId, signal) => packRoot(machine, signal),
};

export const openLxc: Driver = async (parts, { directory }) =>
  (await missingPrograms({
    'lxc-start': 'lxc',
    bsdtar: 'libarchive-tools',
    mke2fs: 'e2fsprogs',
    ...((await hasAppArmor()) && { apparmor_parser: 'apparmor' }),
  })) ?? openLocalDriver(parts, directory, backend);
