/** Reads the gauges of `levels.ts` from /proc, the kernel and the disks. The agents are not asked. */

import { execFile } from 'node:child_process';
import { cpSync } from 'node:fs';
import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { commandEnv } from '../../agent/base/command.ts';
import { allPids, argumentsOf, namespaceInodeOf } from '../../agent/fabric/system/processes.ts';
import { openKeyValue } from '../../agent/store/lmdb-key-value.ts';
import { sub } from '../../agent/store/namespace.ts';
import { afterPrefix, groupsPrefix, rowsPrefix } from '../../agent/table/storage/keys.ts';
import { isLive, readableRow } from '../../agent/table/storage/row.ts';
import { listGroups } from '../../agent/table/storage/row-store.ts';
import { KiB } from '../../proto/units.ts';
import type { AgentHost } from '../agents/host.ts';
import { textOf } from '../agents/processes.ts';

const run = promisify(execFile);
const sum = (values: number[]): number => values.reduce((total, value) => total + value, 0);
/** Files and processes may vanish while they are read. */
const outputOf = async (program: string, ...words: string[]): Promise<string> =>
  (
    await run(program, words, { env: commandEnv }).catch((error) =>
      typeof error.code === 'number' ? error : Promise.reject(error),
    )
  ).stdout;

/**
 * Kept on purpose after a deletion: the history of servers, projects and restores, the ids that images have had, and the
 * register in which each partition collects its deleted rows.
 */
const historyTables =
  /^partition$|:(server-(deleted|event|migration)|identity\.deleted-project|backup-pick(\.restore|-)|image-id$)/;

/** From a copy of the store, which is taken while the agent is paused, so that its log is counted too. */
const countRows = async (host: AgentHost, directory: string) => {
  host.pause();
  try {
    cpSync(join(host.dataDir, 'rows'), directory, { recursive: true });
  } finally {
    host.resume();
  }
  const store = openKeyValue({ directory });
  try {
    const tables = sub(store, 'tables');
    const byTable: Record<string, number> = {};
    for (const { record } of listGroups(tables, groupsPrefix, 2 ** 30))
      if (record.rows > 0) byTable[record.table] = (byTable[record.table] ?? 0) + record.rows;
    const from = rowsPrefix(0).subarray(0, 1);
    const deleted: string[] = [];
    for (const { key, value } of tables.range({ from, to: afterPrefix(from) })) {
      const row = readableRow(value);
      if (row && !isLive(row.state)) deleted.push(Buffer.concat([key, value]).toString('base64'));
    }
    return {
      rows: sum(Object.entries(byTable).map(([table, count]) => (historyTables.test(table) ? 0 : count))),
      deleted,
      byTable,
    };
  } finally {
    await store.close();
    await rm(directory, { recursive: true });
  }
};

const countRules = async (pid: number): Promise<number> =>
  (await outputOf('nsenter', '--net', '-t', String(pid), 'nft', '--handle', 'list', 'ruleset')).split(
    '# handle',
  ).length - 1;

/** These stay for five minutes after their last disk. */
const isDiskProcess = (pid: number): boolean =>
  argumentsOf(pid).some((word) => word.endsWith('disk/process/main.ts'));

/** With a `scratch` folder it also takes the costly gauges, which need a host without faults. */
export const measureHost = async (host: AgentHost, scratch?: string) => {
  const { pid, dataDir } = host;
  const memory = /^RssAnon:\s+(\d+)/m.exec(textOf(`/proc/${pid}/status`));
  if (!memory) return {};
  // The oldest process of each, which is the least likely to end meanwhile.
  const spaces = new Map(
    host
      .processIds()
      .reverse()
      .map((each) => [namespaceInodeOf(each), each]),
  );
  spaces.delete('');
  const inSpaces = [...spaces.values()];
  const sizes = await outputOf('du', '-sk', join(dataDir, 'chunks'), dataDir);
  const [chunks, disk] = sizes
    .trim()
    .split('\n')
    .map((line) => Number.parseInt(line, 10) / KiB);
  return {
    memory: Number(memory[1]) / KiB,
    files: (await readdir(`/proc/${pid}/fd`).catch(() => undefined))?.length,
    ...(disk && { chunks, disk }),
    helpers: host.processIds().filter((each) => each !== pid && !isDiskProcess(each)).length,
    programs: host.programs(),
    namespaces: spaces.size,
    links: sum(inSpaces.map((each) => textOf(`/proc/${each}/net/dev`).split(':').length - 1)),
    ...(scratch && {
      rules: sum(await Promise.all(inSpaces.map(countRules))),
      ...(await countRows(host, scratch)),
    }),
  };
};

/** Running totals. In the soak's PID namespace every process is its own, and a parent inherits the time of a child that ends. */
export const measureCpu = () => {
  const ticksOf = (pid: number): number =>
    sum(textOf(`/proc/${pid}/stat`).split(') ').at(-1).split(' ').slice(11, 15).map(Number));
  return {
    atMs: performance.now(),
    usedMs: sum(allPids().map(ticksOf)) * 10,
    waitedMs: Number(/total=(\d+)/.exec(textOf('/proc/pressure/cpu'))?.[1]) / 1_000,
  };
};
