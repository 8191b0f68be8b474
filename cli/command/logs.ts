/** shoal logs: the log of the agent on this host, or of all agents of a dev cluster. It needs no running agent. */
import { existsSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { type Command, Option } from 'commander';
import { type LogSource, logInFile, logInJournal } from '../../agent/base/log-source.ts';
import { ShoalError } from '../../proto/error.ts';
import { type Entry, entryText, type Level, levels, reaches } from '../../proto/log-entry.ts';
import { installedData } from '../cloud/clouds.ts';
import { logFile } from '../dev/agent-process.ts';
import { devClusterIn } from '../dev/rehearsal.ts';
import { hostDirectories } from '../operator.ts';
import { wholeNumber } from '../option-values.ts';
import { cell, streamedOutput } from '../output.ts';
import { onHost, settingsOf } from './options.ts';

interface Options {
  readonly data: string;
  readonly lines: number;
  readonly level: Level;
  readonly grep?: string;
  readonly follow?: true;
}

interface HostLog {
  /** Only in a dev cluster. */
  readonly host?: string;
  readonly source: LogSource;
}

const hostNameIn = (dataDir: string): string =>
  JSON.parse(readFileSync(join(dataDir, 'config.json'), 'utf8')).name;

const logsIn = (dataDir: string, wanted: string | undefined): HostLog[] => {
  const refuse = (why: string): never => {
    throw new ShoalError('NOT_FOUND', `Cannot show the log${wanted ? ` of "${wanted}"` : ''}: ${why}`);
  };
  const elsewhere = (names: string): never =>
    refuse(
      `this machine has only ${names}. Run the command on the host, or for a server use "shoal server console-log"`,
    );
  const hosts = devClusterIn(dataDir)?.hosts.filter((host) => existsSync(logFile(host)));
  if (hosts) {
    const chosen = hosts.filter(({ name }) => name === (wanted ?? name));
    if (chosen.length === 0) elsewhere(hosts.map(({ name }) => name).join(', ') || 'hosts that never ran');
    return chosen.map((host) => ({ host: host.name, source: logInFile(logFile(host)) }));
  }
  if (hostDirectories(dataDir).length === 0)
    refuse(
      `there is no host in ${dataDir}. Run the command on a host, with --data DIR if its data is elsewhere`,
    );
  if (wanted !== undefined && wanted !== hostNameIn(dataDir)) elsewhere(hostNameIn(dataDir));
  if (resolve(dataDir) === installedData && existsSync('/run/systemd/system'))
    return [{ source: logInJournal() }];
  const file = logFile({ dataDir });
  if (!existsSync(file))
    refuse(`${file} is missing or needs sudo. An agent that was started by hand logs to its standard error`);
  return [{ source: logInFile(file) }];
};

/** Oldest first. For merging, plain text takes the time of the entry after it. */
const lastEntries = async ({ host, source }: HostLog, count: number, isWanted: (entry: Entry) => boolean) => {
  const found: { host: string | undefined; entry: Entry; time: string }[] = [];
  let time = new Date().toISOString();
  for await (const entry of source.backwards()) {
    if (found.length >= count) break;
    time = entry.time ?? time;
    if (isWanted(entry)) found.push({ host, entry, time });
  }
  return found.reverse();
};

const showLogs = async (wanted: string | undefined, options: Options, command: Command): Promise<void> => {
  const { format } = settingsOf(command);
  const { lines, level, grep, follow } = options;
  if (command.optsWithGlobals().cloud !== undefined)
    throw new ShoalError('BAD_REQUEST', 'Cannot use --cloud: this command reads a log only on its host');
  const logs = logsIn(options.data, wanted);
  const isWanted = (entry: Entry): boolean =>
    reaches(entry, level) && (grep === undefined || entryText(entry).includes(grep));
  const print = (entry: Entry, agent: string | undefined): void =>
    void streamedOutput().write(
      `${format === 'json' ? JSON.stringify({ ...entry, agent }) : cell(entryText(entry, agent))}\n`,
    );

  const recent = (await Promise.all(logs.map((log) => lastEntries(log, lines, isWanted)))).flat();
  if (logs.length > 1) recent.sort((a, b) => Date.parse(a.time) - Date.parse(b.time));
  for (const { entry, host } of recent.slice(Math.max(0, recent.length - lines))) print(entry, host);
  if (!follow) return;
  await Promise.all(
    logs.map(async ({ host, source }) => {
      for await (const entry of source.follow()) if (isWanted(entry)) print(entry, host);
    }),
  );
};

export const logsCommand = (program: Command): void =>
  void onHost(program.command('logs [host]'))
    .description("print the log of this host's agent, or of a dev cluster's agents")
    .option('-n, --lines <count>', 'how many of the last entries to print', wholeNumber, 100)
    .option('-f, --follow', 'keep printing new entries until Ctrl-C')
    .addOption(
      new Option('--level <level>', 'leave out less severe entries').choices(levels).default('debug'),
    )
    .option('--grep <text>', 'only entries with this text, such as a request id')
    .option('--output <format>', 'table, or json for one object a line')
    .action(showLogs);
