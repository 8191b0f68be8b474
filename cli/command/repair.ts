/** shoal repair status|run|disk, shoal scrub status|run: what the hosts mend, and how they read over what they hold. */

import type { Command } from 'commander';
import { ShoalError } from '../../proto/error.ts';
import { askFirst, withYes } from '../confirm.ts';
import { bytes, duration, printList, printOne, say } from '../output.ts';
import { online, settingsOf } from './options.ts';

const percent = (share: number): string => `${Math.floor(share * 100)} %`;
const time = (atMs: number): string => new Date(atMs).toISOString();

const showRepair = async (command: Command): Promise<void> => {
  const { operator, format } = settingsOf(command);
  const { hosts } = await operator.call('GET /repair');
  const filesToMove = {
    title: 'FILES TO MOVE',
    value: ({ state }: (typeof hosts)[number]) => state?.filesToMove,
    right: true,
  };
  printList(format, hosts, [
    { title: 'NAME', value: (row) => row.name },
    { title: 'MISSING', value: (row) => row.state?.missing, right: true },
    { title: 'DAMAGED', value: (row) => row.state?.damaged, right: true },
    // Most endangered first, as they are mended.
    { title: 'ONE COPY LEFT', value: (row) => row.state?.copies.one, right: true },
    { title: 'NONE FOUND', value: (row) => row.state?.copies.none, right: true },
    { title: 'TO FETCH', value: (row) => row.state && bytes(row.state.bytesLeft), right: true },
    {
      title: 'REBALANCING',
      value: ({ state }) =>
        state?.rebalancingBytes === undefined ? undefined : bytes(state.rebalancingBytes),
      right: true,
    },
    {
      title: 'TIME LEFT',
      value: (row) => row.state && (row.state.secondsLeft === null ? '?' : duration(row.state.secondsLeft)),
      right: true,
    },
    { title: 'REPAIRED', value: (row) => row.state && bytes(row.state.repairedBytes), right: true },
    { title: 'ROWS TO REPAIR', value: (row) => row.state?.rowsToHeal, right: true },
    ...(hosts.some(({ state }) => state?.filesToMove) ? [filesToMove] : []),
  ]);
};

const showScrub = async (command: Command): Promise<void> => {
  const { operator, format } = settingsOf(command);
  const { hosts } = await operator.call('GET /scrub');
  printList(format, hosts, [
    { title: 'NAME', value: (row) => row.name },
    {
      title: 'POSITION',
      value: ({ state }) => state && (state.running || state.position > 0 ? percent(state.position) : 'idle'),
      right: true,
    },
    { title: 'READ', value: (row) => row.state && bytes(row.state.bytes), right: true },
    { title: 'RATE', value: (row) => row.state && `${bytes(row.state.bytesPerSecond)}/s`, right: true },
    { title: 'DAMAGED', value: (row) => row.state?.damaged, right: true },
    { title: 'LAST PASS', value: ({ state }) => state?.lastPass && time(state.lastPass.endedAtMs) },
    { title: 'LAST READ', value: ({ state }) => state?.lastPass && bytes(state.lastPass.bytes), right: true },
    { title: 'LAST DAMAGED', value: ({ state }) => state?.lastPass?.damaged, right: true },
  ]);
};

const repairDisk = async (
  disk: string,
  { acceptDataLoss }: { acceptDataLoss?: true },
  command: Command,
): Promise<void> => {
  if (!acceptDataLoss)
    throw new ShoalError(
      'BAD_REQUEST',
      'This may lose the last writes to the disk, including flushed ones. ' +
        'Start a host that the disk waits for instead, or repeat the command with --accept-data-loss',
    );
  const { operator, format } = settingsOf(command);
  const { health } = await operator.call('GET /health');
  for (const { code, subject, text } of health.details ?? [])
    if (
      code === 'DISK_LOG_UNREACHABLE' &&
      subject.name &&
      (subject.id === disk || text.includes(`(${disk})`))
    )
      say(`Giving up the last flushed writes to ${subject.name}.`);
  await askFirst(command, 'cluster.repairDisk', 'Start the disk?');
  const answer = await operator.call('POST /repair/disks/:disk', { disk });
  if (format === 'json') printOne(format, answer);
  else
    process.stderr.write(
      `The disk starts without ${answer.givenUp.join(' and ')}. Flushed writes that only they had are lost.\n`,
    );
};

export const repairCommands = (program: Command): void => {
  const nouns = [
    {
      name: 'repair',
      about: 'restore missing and damaged replicas, and free deleted data',
      show: showRepair,
    },
    { name: 'scrub', about: 'verify the checksums of all stored chunks', show: showScrub },
  ] as const;
  for (const { name, about, show } of nouns) {
    const noun = program.command(name).description(about);
    online(noun.command('status').description('show the progress on each host')).action(
      (_, command: Command) => show(command),
    );
    online(noun.command('run').description('start now on all hosts')).action(async (_, command: Command) => {
      const { operator, format } = settingsOf(command);
      const told = await operator.call(`POST /${name}`);
      if (format === 'json') printOne(format, told);
      else
        process.stderr.write(`Started on ${told.hosts} hosts. "shoal ${name} status" shows the progress.\n`);
    });
    if (name === 'repair')
      withYes(
        online(
          noun
            .command('disk <id>')
            .description('start a volume or server whose disk waits for hosts that are down, by its id'),
        ),
      )
        .option('--accept-data-loss', 'required: the last writes may be lost, including flushed ones')
        .action(repairDisk);
  }
};
