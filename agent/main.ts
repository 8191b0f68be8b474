/**
 * The agent program. Short commands make the data directory a host of a cluster; `run` is the agent itself.
 *
 *   init [options]          a new cluster, this host its first, perhaps from a backup
 *   join TOKEN [options]    one of an existing cluster
 *   run --data DIR          the agent, until SIGTERM
 *   halt --data DIR         end the machines that a stopped agent left running
 *   doctor [options]        check this machine
 *   check-config FILE...    check configuration files
 */

import { access, constants } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { inspect, parseArgs } from 'node:util';
import { requireComplete } from '../proto/copy-result.ts';
import { asShoalError, errorTable, ShoalError } from '../proto/error.ts';
import {
  type RestoreReport,
  type RestoreRequest,
  restoreReportFile,
  restoreVariable,
} from '../proto/restore.ts';
import { onAssertionFailure } from './base/assert.ts';
import { makeFolder } from './base/durable-path.ts';
import { isLoopback } from './cluster/settings/address.ts';
import type { ClusterHost } from './compose/host.ts';
import type { HostOptions } from './compose/host-config.ts';
import type { Machine } from './compose/machine.ts';
import { defaultAddress, isOwnAddress } from './compose/own-address.ts';
import { fileFaultOf } from './compose/start-faults.ts';
import { caFileOf } from './http/tls/cluster-certificate.ts';
import type { LogLevel } from './runtime/system/log.ts';
import { systemRuntime } from './runtime/system/runtime.ts';
import { giveBackSpareHeap } from './runtime/system/spare-heap.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    data: { type: 'string' },
    cluster: { type: 'string' },
    'host-name': { type: 'string' },
    zone: { type: 'string' },
    address: { type: 'string' },
    'storage-address': { type: 'string' },
    'api-address': { type: 'string' },
    port: { type: 'string' },
    capacity: { type: 'string' },
    profile: { type: 'string' },
    chunks: { type: 'string', multiple: true },
    mdns: { type: 'string' },
    'token-file': { type: 'string' },
    seed: { type: 'string', multiple: true, default: [] },
    bootstrap: { type: 'string', multiple: true, default: [] },
    wait: { type: 'boolean', default: false },
    kill: { type: 'boolean', default: false },
    grace: { type: 'string', default: '0' },
    output: { type: 'string' },
  },
});

const directory = (): string => {
  if (values.data === undefined)
    throw new ShoalError('BAD_REQUEST', 'Give the data directory with --data DIR');
  return resolve(values.data);
};

const options = (): HostOptions => ({
  data: directory(),
  hostName: values['host-name'],
  zone: values.zone,
  address: values.address,
  storageAddress: values['storage-address'],
  apiAddress: values['api-address'],
  port: values.port,
  capacity: values.capacity,
  profile: values.profile,
  chunks: values.chunks,
  mdns: values.mdns,
});

const createDirectory = (): Promise<unknown> =>
  makeFolder(directory())
    .then(() => access(directory(), constants.W_OK))
    .catch((cause: NodeJS.ErrnoException) => {
      const message = `Cannot write to ${directory()} (${cause.code}). Run this as root, or give another --data directory.`;
      const fault = cause.code === 'EACCES' ? undefined : fileFaultOf(cause, directory());
      throw new ShoalError('FORBIDDEN', fault ?? message, { cause });
    });

const readToken = async (): Promise<string> => {
  const [token, file] = [positionals[1], values['token-file']];
  if (token && !file) return token;
  if (file && !token) return (await import('./compose/join-host.ts')).readTokenFile(file);
  throw new ShoalError(
    'BAD_REQUEST',
    'Give either a token or --token-file. `shoal invite` prints a token on any host of the cluster.',
  );
};

const warn = (line: string): void => void process.stderr.write(`shoal: ${line}\n`);

/** No error, because the machine may get the address before its agent starts. */
const warnOfAbsentAddress = async (remedy: string): Promise<void> => {
  if (values.address && !(await isOwnAddress(values.address)))
    warn(
      `This machine does not have the address ${values.address}, so the agent cannot start. Add it, or ${remedy}.`,
    );
};

const caLine = (): string => `CA certificate for clients: ${caFileOf(directory())}`;

const nextStep = (): string =>
  `Start the agent with \`systemctl start shoal\` or \`shoal agent --data ${directory()}\`.`;

const lanStep =
  '\nTo reach servers from this LAN, then give them a range of its free addresses: `shoal network connect-lan FIRST-LAST`.';

const say = (host: ClusterHost & { readonly report?: RestoreReport }, sentence: string): void =>
  void process.stdout.write(values.output === 'json' ? `${JSON.stringify(host)}\n` : `${sentence}\n`);

const runtime = systemRuntime({ level: (process.env.SHOAL_LOG ?? 'info') as LogLevel });
onAssertionFailure((error) => {
  runtime.log.error('stopping: an assertion failed, which is a bug', { error });
  process.exit(errorTable.INTERNAL.exit);
});
/** Short commands speak to people: what goes wrong is in their error line. */
const quiet = systemRuntime({ level: (process.env.SHOAL_LOG ?? 'error') as LogLevel });

const loadMachine = async (): Promise<Machine> => (await import('./compose/system-machine.ts')).systemMachine;

const restore = async (request: RestoreRequest, address: string): Promise<void> => {
  delete process.env[restoreVariable];
  if (request.follows) return follow(request, address);
  const [{ restoreHost }, { reportText }] = await Promise.all([
    import('./compose/restore-host.ts'),
    import('./backup/restore/empty/report-text.ts'),
  ]);
  const { host, credentials, report } = await restoreHost(
    {
      runtime: quiet,
      machine: await loadMachine(),
      say: (step) => void process.stderr.write(`${step} ...\n`),
    },
    { ...options(), address },
    { ...request, clusterName: values.cluster },
  );
  const files = `This report: ${join(directory(), restoreReportFile)}\nAdmin credentials: ${credentials}\n${caLine()}`;
  say({ ...host, report }, `${reportText(report)}\n${files}\n${nextStep()}`);
  // `dev up` goes on to start the hosts, and would take an error for an empty directory.
  if (values.profile !== 'rehearsal')
    requireComplete(
      report.result,
      `Restored only the intact part of backup ${report.backupId}: the report names what is missing. Start the agent to use it, or restore another --backup into an empty directory`,
    );
};

const follow = async (request: RestoreRequest, address: string): Promise<void> => {
  const { followHost } = await import('./compose/follow-host.ts');
  const { host, credentials, followed } = await followHost(
    { runtime: quiet, machine: await loadMachine(), say() {} },
    { ...options(), address },
    { ...request, clusterName: values.cluster },
  );
  say(
    host,
    `Created a standby of cluster ${followed.clusterName} (${followed.clusterId}) with host ${host.name} at ${host.httpsUrl}\n` +
      `Its agent fetches the backups: see \`shoal standby status\`.\nAdmin credentials: ${credentials}\n${caLine()}\n${nextStep()}`,
  );
};

/** Each imports its own code, because loading the whole agent takes seconds. */
const commands: Readonly<Record<string, () => Promise<void>>> = {
  async init() {
    const { cluster = 'shoal', address = defaultAddress(values['storage-address']) } = values;
    if (!values.address && isLoopback(address))
      warn(`Found no IPv4 network address. Using ${address}, which other machines cannot reach.`);
    await createDirectory();
    const request = process.env[restoreVariable];
    const checkAddress = (): Promise<void> =>
      warnOfAbsentAddress(`correct "address" in ${join(directory(), 'config.json')}`);
    if (request) return restore(JSON.parse(request), address).then(checkAddress);
    const shared = values['api-address'] ? `\nAPI address for clients: ${values['api-address']}` : '';
    const { initHost } = await import('./compose/host.ts');
    const { host, credentials, clusterName } = await initHost(
      { runtime: quiet },
      { ...options(), address },
      cluster,
    );
    if (values.cluster && values.cluster !== clusterName)
      warn(`An earlier init began this cluster, so it keeps the name ${clusterName}.`);
    say(
      host,
      `Created cluster ${clusterName} with host ${host.name} at ${host.httpsUrl}${shared}\nAdmin credentials: ${credentials}\n${caLine()}\n${nextStep()}${isLoopback(address) ? '' : lanStep}`,
    );
    await checkAddress();
  },
  async join() {
    const token = await readToken();
    const { seed: seeds, bootstrap, wait } = values;
    const onRetry = ({ message }: ShoalError): void => {
      if (wait) warn(`Retrying: ${message}`);
    };
    await createDirectory();
    const { joinHost, refuseIfRemoved } = await import('./compose/join-host.ts');
    await refuseIfRemoved(quiet, directory());
    const host = await joinHost({ runtime: quiet }, token, {
      ...options(),
      seeds,
      bootstrap,
      wait,
      onRetry,
      warn,
    });
    say(host, `Joined the cluster as host ${host.name} at ${host.httpsUrl}\n${caLine()}\n${nextStep()}`);
    await warnOfAbsentAddress('repeat this command with another --address');
  },
  async doctor() {
    const { runDoctor } = await import('./compose/doctor/doctor.ts');
    if (!(await runDoctor(quiet, options(), values.output === 'json' ? 'json' : 'table')))
      process.exitCode = 1;
  },
  async run() {
    const { runAgent } = await import('./compose/run-agent.ts');
    giveBackSpareHeap(runtime.timers);
    return runAgent({ runtime, machine: await loadMachine() }, directory());
  },
  async 'check-config'() {
    const { checkConfigFile } = await import('./compose/settings.ts');
    for (const file of positionals.slice(1)) {
      await checkConfigFile(file);
      process.stdout.write(`${file} is valid.\n`);
    }
  },
  async halt() {
    const { haltHost } = await import('./compose/halt.ts');
    await haltHost({ runtime: quiet }, directory(), {
      graceMs: Number(values.grace) * 1_000,
      isForced: values.kill,
    });
  },
};

const explain = (thrown: unknown): string => {
  const { code, message, cause } = asShoalError(thrown);
  // The errors of other commands may be about a backup target or a token file, and say so themselves.
  const isOwnFile = values.data !== undefined && (code === 'INTERNAL' || positionals[0] === 'run');
  const fault = isOwnFile ? fileFaultOf(thrown, directory()) : undefined;
  if (fault || thrown instanceof ShoalError) return fault ?? message;
  // A library's message may hold a whole stack trace.
  const [reason] = String(cause instanceof Error ? cause.message : cause).split(/\n\s+at /);
  return `Unexpected error: ${reason?.replace(/\s+/g, ' ')}. Run "shoal doctor". SHOAL_DEBUG=1 shows where it happened`;
};

try {
  const command = commands[positionals[0] ?? ''];
  if (!command)
    throw new ShoalError(
      'BAD_REQUEST',
      `Cannot do "${positionals[0] ?? ''}": the agent knows ${Object.keys(commands).join(', ')}`,
    );
  await command();
  // All parts have closed; a library's forgotten timer must not keep the process.
  process.exit();
} catch (thrown) {
  process.stderr.write(`shoal: ${explain(thrown)}\n`);
  if (process.env.SHOAL_DEBUG) process.stderr.write(`${inspect(thrown)}\n`);
  process.exit(errorTable[asShoalError(thrown).code].exit);
}
