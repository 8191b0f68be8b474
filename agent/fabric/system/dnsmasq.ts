/** The dnsmasq process of a namespace. It runs without privileges and outlives the agent. */
import { chmod, chown, readFile, rename, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { unlessAbsent } from '../../base/absent.ts';
import { run } from '../../base/command.ts';
import { allPids, oldestFirst, signalProcess } from '../../base/processes.ts';
import type { DnsmasqPlan } from '../plan/namespace-plan.ts';
import { inside, type Namespace } from './command.ts';
import { argumentsOf, endProcess, namespaceInodeOf } from './processes.ts';

const nobody = 65_534;

const configArgument = (folder: string): string => `--conf-file=${join(folder, 'dnsmasq.conf')}`;

const pidFileOf = (folder: string): string => join(folder, 'dnsmasq.pid');

const readOrEmpty = async (file: string): Promise<string> =>
  (await readFile(file, 'utf8').catch(unlessAbsent)) ?? '';

const writeForDnsmasq = async (file: string, content: string): Promise<void> => {
  await writeFile(`${file}.new`, content, { mode: 0o400 });
  await chown(`${file}.new`, nobody, nobody);
  await rename(`${file}.new`, file);
};

const isDnsmasq = (pid: number, namespace: Namespace, folder: string): boolean =>
  namespaceInodeOf(pid) === namespace.inode && argumentsOf(pid).includes(configArgument(folder));

const listedPid = async (folder: string): Promise<number> => Number(await readOrEmpty(pidFileOf(folder)));

/** The pid file only saves a search, and is written again if it is wrong. */
const findDnsmasq = async (namespace: Namespace, folder: string): Promise<number | undefined> => {
  const listed = await listedPid(folder);
  if (isDnsmasq(listed, namespace, folder)) return listed;
  const [pid] = oldestFirst(allPids().filter((each) => isDnsmasq(each, namespace, folder)));
  if (pid) await writeForDnsmasq(pidFileOf(folder), `${pid}\n`);
  return pid;
};

/** The files whose content differs from the plan, with the right one. */
const changedFiles = async (folder: string, plan: DnsmasqPlan): Promise<Map<string, string>> => {
  const config = [
    ...['user=nobody', 'no-hosts', 'no-resolv', 'leasefile-ro', 'quiet-dhcp', 'quiet-dhcp6', 'quiet-ra'],
    `pid-file=${pidFileOf(folder)}`,
    `addn-hosts=${join(folder, 'hosts')}`,
    // A line that dnsmasq rejects in these files is skipped, so one port cannot stop DHCP for the others.
    `dhcp-hostsfile=${join(folder, 'leases')}`,
    `dhcp-optsfile=${join(folder, 'options')}`,
    ...plan.config,
  ];
  const changed = new Map<string, string>();
  for (const [name, lines] of Object.entries({
    'dnsmasq.conf': config,
    leases: plan.leases ?? [],
    options: plan.dhcpOptions,
    hosts: plan.hosts,
  })) {
    const content = `${lines.join('\n')}\n`;
    if (content !== (await readOrEmpty(join(folder, name)))) changed.set(name, content);
  }
  return changed;
};

export const hasPlannedFiles = async (folder: string, plan: DnsmasqPlan | undefined): Promise<boolean> =>
  !plan ||
  ((await changedFiles(folder, plan)).size === 0 &&
    argumentsOf(await listedPid(folder)).includes(configArgument(folder)));

/**
 * A change of names or options reloads it. Any other change restarts it, which also drops its leases: it would refuse an
 * address to a new port while a deleted port's lease lasts. Without a plan it is stopped. Resolves with its pid.
 */
export const applyDnsmasq = async (
  namespace: Namespace,
  folder: string,
  plan: DnsmasqPlan | undefined,
): Promise<number | undefined> => {
  const pid = await findDnsmasq(namespace, folder);
  if (!plan) {
    if (pid) await endProcess(pid);
    return undefined;
  }
  const changed = await changedFiles(folder, plan);
  const mustRestart = changed.has('dnsmasq.conf') || changed.has('leases');
  if (pid && mustRestart) await endProcess(pid);
  for (const [name, content] of changed) await writeForDnsmasq(join(folder, name), content);
  if (!pid || mustRestart) {
    // Whatever the agent's umask, dnsmasq must reach its files.
    for (const path of [folder, dirname(folder)]) await chmod(path, 0o711);
    await run(inside(namespace, ['dnsmasq', configArgument(folder)]));
    return findDnsmasq(namespace, folder);
  }
  if (changed.size > 0) signalProcess(pid, 'SIGHUP');
  return pid;
};
