/** shoal layout show|plan|history|pause|resume|replicas|partitions: which host owns what, was and will. */

import type { Command } from 'commander';
import type { Body } from '../../proto/client/port.ts';
import { ShoalError } from '../../proto/error.ts';
import type { Layout } from '../../proto/rest/cluster/layout.ts';
import { bytes, duration, printList, printOne } from '../output.ts';
import { online, settingsOf } from './options.ts';

const time = (atMs: number): string => new Date(atMs).toISOString();
const say = (line: string): void => void process.stdout.write(`${line}\n`);

const movingLine = ({ moving, settled }: Layout): string | undefined => {
  if (settled) return undefined;
  if (!moving) return 'nothing is being copied now';
  const when = moving.secondsLeft === null ? '' : `, about ${duration(moving.secondsLeft)} at this rate`;
  return `left to move: about ${Math.round(moving.rowsLeft)} rows, ${bytes(moving.bytesLeft)} of chunks${when}`;
};

const showLayout = async (command: Command): Promise<void> => {
  const { operator, format } = settingsOf(command);
  const { layout } = await operator.call('GET /layout');
  if (format === 'json') return printOne(format, layout);
  const wanted = layout.replicasWanted === layout.replicas ? '' : ` of ${layout.replicasWanted} wanted`;
  say(
    `layout ${layout.newest}${layout.settled ? ', settled' : `, settling since ${layout.oldest}`}: ${2 ** layout.partitionBits} partitions, ${layout.replicas}${wanted} replicas`,
  );
  if (layout.partitionsPlaced < layout.partitionsWanted)
    say(`growing to ${layout.partitionsWanted} partitions: ${layout.partitionsPlaced} are placed`);
  if (layout.paused) say(`paused by ${layout.paused.by} at ${time(layout.paused.atMs)}`);
  for (const { zone, reason } of layout.heldZones ?? [])
    say(
      `zone ${zone} is down and stays: dropping it would ${reason === 'fills' ? 'fill other hosts' : "double other hosts' data"}`,
    );
  const moving = movingLine(layout);
  if (moving) say(moving);
  const progress = new Map(layout.progress.map((entry) => [entry.hostId, entry]));
  printList(format, layout.members, [
    { title: 'NAME', value: (row) => row.name },
    { title: 'ZONE', value: (row) => row.zone },
    { title: 'CAPACITY', value: (row) => bytes(row.capacityBytes), right: true },
    { title: 'PARTITIONS', value: (row) => row.partitions, right: true },
    { title: 'ACK', value: (row) => progress.get(row.hostId)?.ack, right: true },
    { title: 'SYNC', value: (row) => progress.get(row.hostId)?.sync, right: true },
    { title: 'SYNC-ACK', value: (row) => progress.get(row.hostId)?.syncAck, right: true },
  ]);
};

const showPlan = async (command: Command): Promise<void> => {
  const { operator, format } = settingsOf(command);
  const { plan } = await operator.call('GET /layout/plan');
  if (format === 'json') return printOne(format, plan);
  const { next, hold, coming } = plan;
  say(next ? `layout ${next.version}: ${next.reason}; ${next.replicas} replicas` : 'no change is due');
  if (hold) say(`blocked: ${hold}`);
  for (const { name, change, dueInMs } of coming)
    say(
      change === 'join'
        ? `${name} joins in ${duration(dueInMs / 1_000)}`
        : `${name} leaves the layout in ${duration(dueInMs / 1_000)}`,
    );
  if (!next) return;
  say(
    `to move: ${next.partitionsToMove} partitions, about ${next.rowsToMove} rows and ${bytes(next.bytesToMove)} of chunks`,
  );
  printList(format, next.members, [
    { title: 'NAME', value: (row) => row.name },
    { title: 'PARTITIONS NOW', value: (row) => row.partitionsNow, right: true },
    { title: 'PLANNED', value: (row) => row.partitions, right: true },
  ]);
};

const showHistory = async (command: Command): Promise<void> => {
  const { operator, format } = settingsOf(command);
  const { versions } = await operator.call('GET /layout/history');
  printList(format, versions, [
    { title: 'VERSION', value: (row) => row.version, right: true },
    { title: 'LIVE', value: (row) => (row.live ? 'yes' : '') },
    { title: 'TIME', value: (row) => time(row.atMs) },
    { title: 'BY', value: (row) => row.name },
    { title: 'HOSTS', value: (row) => row.hosts, right: true },
    { title: 'REPLICAS', value: (row) => row.replicas, right: true },
    { title: 'REASON', value: (row) => row.reason },
  ]);
};

const change = async (
  command: Command,
  body: Body<'cluster', 'PATCH /layout'>,
  told: string,
): Promise<void> => {
  const { operator } = settingsOf(command);
  await operator.call('PATCH /layout', { body });
  process.stderr.write(`${told}\n`);
};

const replicasOf = (text: string): number => {
  const replicas = Number(text);
  if (Number.isInteger(replicas) && replicas >= 1 && replicas <= 7) return replicas;
  throw new ShoalError('BAD_REQUEST', `Cannot keep "${text}" replicas: give a whole number from 1 to 7`);
};

const partitionsOf = (text: string): number => {
  const partitions = Number(text);
  if (/^\d+$/.test(text) && partitions >= 1 && partitions <= 2 ** 16) return partitions;
  throw new ShoalError('BAD_REQUEST', `Cannot use "${text}" partitions: give a power of two, such as 512`);
};

export const layoutCommands = (program: Command): void => {
  const layout = program.command('layout').description('show and control how data is spread over the hosts');
  const verb = (name: string, text: string): Command => online(layout.command(name).description(text));

  verb('show', 'show the current layout and the progress of rebalancing').action((_, command: Command) =>
    showLayout(command),
  );
  verb('plan', 'show the next layout and what it waits for').action((_, command: Command) =>
    showPlan(command),
  );
  verb('history', 'list earlier layouts and the reason for each').action((_, command: Command) =>
    showHistory(command),
  );
  verb('pause', 'pause layout changes and rebalancing').action((_, command: Command) =>
    change(command, { paused: true }, 'The layout is paused until "shoal layout resume".'),
  );
  verb('resume', 'resume layout changes and rebalancing').action((_, command: Command) =>
    change(command, { paused: false }, 'The layout is no longer paused.'),
  );
  verb('replicas <count>', 'set the number of replicas, 1 to 7; each needs a host of its own').action(
    (count: string, _, command: Command) => {
      const replicas = replicasOf(count);
      return change(
        command,
        { replicas },
        `The replica count is set to ${replicas}. "shoal layout show" shows the progress.`,
      );
    },
  );
  verb(
    'partitions <count>',
    'raise the number of partitions to a power of two; it cannot be lowered again',
  ).action((count: string, _, command: Command) => {
    const partitions = partitionsOf(count);
    return change(
      command,
      { partitions },
      `The partition count is set to ${partitions}. "shoal layout show" shows the progress.`,
    );
  });
};
