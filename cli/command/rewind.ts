/** `rewind` and `point` of servers and volumes, and `shoal rewind-policy`. */

import type { Command } from 'commander';
import { resultLines, resultOf } from '../../proto/copy-result.ts';
import { hasCode } from '../../proto/error.ts';
import type { LockedPoints, RestorePoint, Rewound, Timeline } from '../../proto/rest/cluster/rewind.ts';
import { withLocalZone } from '../../proto/rewind.ts';
import type { Client } from '../client.ts';
import { askFirst, withYes } from '../confirm.ts';
import { bytes, type Column, printList, printOne, say } from '../output.ts';
import { findByNameOrId } from '../resource/find.ts';
import { find } from '../resource/kind.ts';
import { findProjectId } from '../resource/project.ts';
import { follow } from '../server/instance-actions.ts';
import { servers, waitForStart } from '../server/servers.ts';
import { volumes } from '../volume/volumes.ts';
import { type Wait, waitOption, waitUntil } from '../wait.ts';
import { getsFile } from './get-file.ts';
import { settingsOf } from './options.ts';
import { showing, verb } from './verbs.ts';

type Noun = 'server' | 'volume';

const titles = { server: 'Server', volume: 'Volume' } as const;

const listLocked = async (api: Client, noun: Noun, project = api.projectId): Promise<LockedPoints[]> => {
  const { locked } = await api.cluster.call('GET /projects/:project/locked-points', { project });
  return locked.filter(({ kind }) => kind === noun);
};

/** It may be a deleted one with locked points. An id is left to the API, because an admin may mean any project's. */
const idOf = async (api: Client, noun: Noun, wanted: string): Promise<string> => {
  try {
    return (await (noun === 'server' ? find(api, servers, wanted) : find(api, volumes, wanted))).id;
  } catch (error) {
    if (!hasCode(error, 'NOT_FOUND')) throw error;
    if (/^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/.test(wanted)) return wanted;
    const locked = await listLocked(api, noun).catch(() => []);
    if (!locked.some(({ name }) => name === wanted)) throw error;
    return findByNameOrId(`deleted ${noun}`, locked, wanted).id;
  }
};

const timeText = (iso: string): string => iso.replace(/\.\d+Z$/, 'Z');

const columns: readonly Column<RestorePoint>[] = [
  { title: 'ID', value: (point) => point.id },
  { title: 'TAKEN', value: (point) => timeText(point.takenAt) },
  { title: 'KIND', value: (point) => point.kind },
  { title: 'QUIESCED', value: (point) => (point.isQuiesced ? 'yes' : 'no') },
  { title: 'EXPIRES', value: (point) => timeText(point.expiresAt) },
  { title: 'LOCKED UNTIL', value: (point) => timeText(point.lockedUntil ?? '') },
];

const lockedColumns: readonly Column<LockedPoints>[] = [
  { title: 'ID', value: ({ id }) => id },
  { title: 'NAME', value: ({ name }) => name },
  { title: 'DELETED', value: ({ isDeleted }) => (isDeleted ? 'yes' : 'no') },
  { title: 'LOCKED POINTS', value: ({ points }) => String(points.length) },
  { title: 'NEWEST', value: ({ points }) => timeText(points.at(-1)?.takenAt ?? '') },
];

const addLockVerbs = (point: Command, noun: Noun): void => {
  const path = `/${noun}s/:id/restore-points/:pointId/lock` as const;
  verb(
    point,
    `lock <${noun}> <point...>`,
    'keep restore points from being deleted in any way, or lengthen that',
  )
    .requiredOption('--for <time>', 'at least this long from now, such as 7d; up to 90d from the first lock')
    .action(async (wanted: string, pointIds: string[], body: { for: string }, command: Command) => {
      const { client, format } = settingsOf(command);
      const api = await client();
      const id = await idOf(api, noun, wanted);
      const locked: RestorePoint[] = [];
      for (const pointId of new Set(pointIds))
        locked.push(await api.cluster.call(`PUT ${path}`, { id, pointId, body: { for: body.for } }));
      printList(format, locked, columns);
    });

  withYes(
    verb(point, `unlock <${noun}> <point...>`, "end the locks of restore points; for the cloud's admin"),
  ).action(async (wanted: string, pointIds: string[], _: unknown, command: Command) => {
    const api = await settingsOf(command).client();
    const id = await idOf(api, noun, wanted);
    await askFirst(command, `cluster.unlock${titles[noun]}Point`, `Unlock ${pointIds.join(', ')}?`);
    for (const pointId of new Set(pointIds)) await api.cluster.call(`DELETE ${path}`, { id, pointId });
  });

  verb(point, 'locked', `list the ${noun}s that have locked points, also deleted ones`)
    .option('--project <project>', 'name or id (default: yours)')
    .action(async ({ project }: { project?: string }, command: Command) => {
      const { client, format } = settingsOf(command);
      const api = await client();
      const projectId = project === undefined ? undefined : await findProjectId(api, project);
      printList(format, await listLocked(api, noun, projectId), lockedColumns);
    });
};

const summaryOf = ({
  policy,
  isDefaultPolicy,
  nextPointAt,
  usedBytes,
  project,
  problem,
}: Timeline): string => {
  const quota = project.quotaGiB < 0 ? 'with no limit' : `of ${project.quotaGiB} GiB`;
  return [
    `Policy: ${policy}${isDefaultPolicy ? " (the project's default)" : ''}`,
    ...(nextPointAt ? [`Next point: ${timeText(nextPointAt)}`] : []),
    `Space: ${bytes(usedBytes)} (the project uses ${bytes(project.usedBytes)} ${quota})`,
    ...(problem ? [`Warning: ${problem}`] : []),
  ].join('\n');
};

const addPointVerbs = (point: Command, noun: Noun): void => {
  const list = verb(point, `list <${noun}>`, 'list its restore points, with their policy and space');
  list.action(async (wanted: string) => {
    const { client, format } = settingsOf(list);
    const api = await client();
    const timeline = await api.cluster.call(`GET /${noun}s/:id/restore-points`, {
      id: await idOf(api, noun, wanted),
    });
    if (format === 'json') return printOne(format, timeline);
    printList(format, timeline.points, columns);
    say(summaryOf(timeline));
  });

  showing<{ keep?: string }>(
    verb(point, `create <${noun}>`, 'take a restore point now').option(
      '--keep <time>',
      'how long to keep it, such as 12h (default: 7d)',
    ),
    async (api, [wanted = ''], { keep }) =>
      api.cluster.call(`POST /${noun}s/:id/restore-points`, {
        id: await idOf(api, noun, wanted),
        body: { keep },
      }),
  );

  const get = verb(
    point,
    `get <${noun}>`,
    'download a file from a restore point; FILE may be - for standard output',
  ).option(
    '--at <time>',
    'the id of a point, a time or an age such as "10m ago" (default: the newest point)',
  );
  getsFile(get, noun, async (wanted, request, signal) => {
    const api = await settingsOf(get).client();
    const { at } = get.opts<{ at?: string }>();
    return api.cluster.send(`POST /${noun}s/:id/restore-point-file`, {
      id: await idOf(api, noun, wanted),
      body: { ...request, at: at && withLocalZone(at, Date.now()) },
      signal,
    });
  });

  withYes(verb(point, `delete <${noun}> <point...>`, 'delete restore points')).action(
    async (wanted: string, pointIds: string[], _: unknown, command: Command) => {
      const api = await settingsOf(command).client();
      const id = await idOf(api, noun, wanted);
      await askFirst(command, `cluster.delete${titles[noun]}Point`, `Delete ${pointIds.join(', ')}?`);
      for (const pointId of new Set(pointIds))
        await api.cluster.call(`DELETE /${noun}s/:id/restore-points/:pointId`, { id, pointId });
    },
  );

  addLockVerbs(point, noun);

  showing(
    verb(
      point,
      `policy <${noun}> [policy]`,
      'show or set its policy: tiers such as 5m:2h,1h:1d,1d:30d, "off" or "default"',
    ),
    async (api, [wanted = '', given]) => {
      const id = await idOf(api, noun, wanted);
      const body = { policy: given === 'default' ? null : (given ?? null) };
      const { policy, isDefaultPolicy, nextPointAt, problem } = await (given === undefined
        ? api.cluster.call(`GET /${noun}s/:id/restore-points`, { id })
        : api.cluster.call(`PUT /${noun}s/:id/rewind-policy`, { id, body }));
      return { policy, isDefaultPolicy, nextPointAt, problem };
    },
  );
};

interface RewindOptions {
  readonly to: string;
  readonly as?: string;
  readonly stopped?: true;
  readonly newInstance?: true;
  readonly wait?: Wait;
}

const runRewind = async (
  noun: Noun,
  wanted: string,
  { to, as, stopped, newInstance, wait = true }: RewindOptions,
  command: Command,
) => {
  const { client, format } = settingsOf(command);
  const api = await client();
  const id = await idOf(api, noun, wanted);
  const sent = api.cluster.send(`POST /${noun}s/:id/rewind`, {
    id,
    body: { to: withLocalZone(to, Date.now()), as, stopped, newInstance },
  });
  const { answer, pending } = await follow(api, id, sent);
  const rewound = answer as Rewound;
  const { point, undoPointId, notes } = rewound;
  say(
    [`Using point ${point.id} of ${timeText(point.takenAt)}.`, ...resultLines(resultOf([{ notes }]))].join(
      '\n',
    ),
  );
  if (noun === 'server') await (as === undefined ? waitUntil(wait, pending) : waitForStart(api, rewound.id));
  if (format === 'json') printOne(format, rewound);
  else if (as !== undefined) say(`Created ${noun} "${as}" (${rewound.id}).`);
  else say(`Rewound.${undoPointId ? ` To undo it: shoal ${noun} rewind ${id} --to ${undoPointId}` : ''}`);
};

export const addRewindVerbs = (parent: Command, noun: Noun): void => {
  const what = noun === 'server' ? "all of a server's disks" : 'an unattached volume';
  const rewind = verb(
    parent,
    `rewind <${noun}>`,
    `return ${what} to a restore point, and keep the present as one`,
  )
    .requiredOption(
      '--to <time>',
      'the id of a point, or the newest point at or before a time or an age such as "10m ago"',
    )
    .option('--as <name>', `make a new ${noun} instead, and leave this one alone`)
    .addOption(waitOption('it is done, which is the default'))
    .action((wanted: string, options: RewindOptions, command: Command) =>
      runRewind(noun, wanted, options, command),
    );
  if (noun === 'server')
    rewind
      .option('--stopped', 'leave the server, or the new one, stopped')
      .option(
        '--new-instance',
        'with --as: a new instance id and none of its user data, so that cloud-init sets up the network again',
      );
  addPointVerbs(parent.command('point').description(`manage the restore points of ${noun}s`), noun);
};

export const rewindPolicyCommand = (program: Command): void =>
  void showing<{ project?: string }>(
    verb(
      program,
      'rewind-policy [policy]',
      "show or set a project's default policy of restore points",
    ).option('--project <project>', 'name or id (default: yours)'),
    async (api, [policy], options) => {
      const project =
        options.project === undefined ? api.projectId : await findProjectId(api, options.project);
      return policy === undefined
        ? api.cluster.call('GET /projects/:project/rewind', { project })
        : api.cluster.call('PUT /projects/:project/rewind-policy', { project, body: { policy } });
    },
  );
