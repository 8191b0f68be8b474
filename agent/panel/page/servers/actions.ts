/** Everything that can be done to a server, and the states in which the API allows it. */

import { deleteServer } from '../../../../proto/client/launch.ts';
import { discards } from '../../../../proto/rest/discards.ts';
import { cloud, compute } from '../api.ts';
import { currentLocation, href, navigate } from '../router.ts';
import { hasRole } from '../session.ts';
import { type Action, destructive, forEach, grouped } from '../ui/action.ts';
import { nameOf, plural } from '../ui/format.ts';
import * as forms from './action-forms.ts';
import { act, isIn, isOwn, isRunning, type Server } from './server.ts';

export const isUnlocked = (server: Server): boolean => !server.locked || hasRole('operator');

/** Is it in one of these states, with no task under way and no lock against this user? */
export const isReady = (server: Server, ...statuses: readonly string[]): boolean =>
  isIn(server, ...statuses) && server['OS-EXT-STS:task_state'] === null && isUnlocked(server);

/** An operator may also do these to any server. */
const forOperators = (action: Action): Action =>
  hasRole('operator') ? { ...action, role: 'operator' } : action;

const simple = (server: Server, label: string, name: string, ...from: readonly string[]): Action => ({
  label,
  when: isReady(server, ...from),
  run: () => act(server, name),
});

const deleteEffect = discards['compute.deleteServer'];
const stopEffect = 'The guest is asked to shut down, and is powered off if it does not. Its disks are kept.';
const powerOffEffect = discards['compute.actOnServer:shoal-powerOff'];

/** Also while the guest ignores a shutdown or a reboot. */
const mayPowerOff = (server: Server): boolean =>
  isIn(server, 'ACTIVE', 'PAUSED', 'ERROR', 'REBOOT', 'HARD_REBOOT') &&
  /^(|powering-off|rebooting(_hard)?|(un)?pausing)$/.test(server['OS-EXT-STS:task_state'] ?? '') &&
  server.hostId !== '' &&
  isUnlocked(server);

/** The next step from the server's state. These get buttons of their own. */
export const mainActions = (server: Server): Action[] => [
  forOperators(simple(server, 'Start', 'os-start', 'SHUTOFF')),
  simple(server, 'Unpause', 'unpause', 'PAUSED'),
  simple(server, 'Resume', 'resume', 'SUSPENDED'),
  simple(server, 'Unshelve', 'unshelve', 'SHELVED', 'SHELVED_OFFLOADED'),
  simple(server, 'Leave rescue mode', 'unrescue', 'RESCUE'),
  forOperators(simple(server, 'Confirm resize', 'confirmResize', 'VERIFY_RESIZE')),
  forOperators(
    destructive(
      'Revert resize',
      `of ${server.name}`,
      discards['compute.actOnServer:revertResize'],
      () => act(server, 'revertResize'),
      { when: isReady(server, 'VERIFY_RESIZE') },
    ),
  ),
  ...[
    forOperators(
      destructive('Shut down', server.name, stopEffect, () => act(server, 'os-stop'), {
        when: isReady(server, 'ACTIVE'),
      }),
    ),
    destructive('Power off', server.name, powerOffEffect, () => act(server, 'shoal-powerOff'), {
      when: mayPowerOff(server),
    }),
    destructive(
      'Reboot',
      server.name,
      'The guest shuts down and starts again.',
      () => act(server, 'reboot', { type: 'SOFT' }),
      {
        when: isReady(server, 'ACTIVE'),
      },
    ),
  ].map((action) => ({ ...action, isDestructive: false })),
];

export const snapshotAction = (server: Server): Action => ({
  label: 'Take snapshot',
  when: isReady(server, 'ACTIVE', 'SHUTOFF', 'PAUSED', 'SUSPENDED'),
  run: () => forms.openSnapshot(server),
});

export const saveImageAction = (server: Server): Action => ({
  label: 'Save as image',
  when: isReady(server, 'ACTIVE', 'SHUTOFF', 'PAUSED', 'SUSPENDED'),
  run: () => forms.openSaveImage(server),
});

export const replicateAction = (server: Server): Action => ({
  label: 'Replicate disks',
  when: isReady(server, 'SHUTOFF'),
  run: () => act(server, 'shoal-convertDisks'),
});

export const mayRebuild = (server: Server): boolean => isReady(server, 'ACTIVE', 'SHUTOFF', 'ERROR');

const migrationOf = async (server: Server) => {
  const [migration] = await compute.list('GET /servers/:serverId/migrations', { serverId: server.id });
  if (!migration) throw new Error('The migration has already ended.');
  return { serverId: server.id, migrationId: String(migration.id) };
};

const operatorActions = (server: Server): Action[] =>
  [
    {
      label: 'Migrate',
      when: isReady(server, 'ACTIVE', 'PAUSED', 'SHUTOFF'),
      run: () => forms.openMove(server),
    },
    {
      label: 'Abort migration',
      when: isIn(server, 'MIGRATING'),
      run: async () =>
        compute.call('DELETE /servers/:serverId/migrations/:migrationId', await migrationOf(server)),
    },
    {
      label: 'Pause to finish migration',
      when: isIn(server, 'MIGRATING'),
      run: async () =>
        compute.call('POST /servers/:serverId/migrations/:migrationId/action', {
          ...(await migrationOf(server)),
          body: { force_complete: null },
        }),
    },
    { label: 'Evacuate', when: isIn(server, 'UNKNOWN'), run: () => forms.openMove(server) },
    {
      label: 'Reset state',
      when: isIn(server, 'ERROR'),
      run: () => act(server, 'os-resetState', { state: 'active' }),
    },
  ].map((action) => ({ ...action, role: 'operator' }));

export const otherActions = (server: Server): Action[] => {
  const { name } = server;
  const remove = async (): Promise<void> => {
    await deleteServer(cloud, server);
    if (currentLocation.get().segments[1] === server.id)
      navigate(href(isOwn(server) ? 'servers' : 'all-servers'));
  };
  const mayReset = isIn(server, 'ACTIVE', 'SHUTOFF', 'PAUSED', 'SUSPENDED', 'ERROR', 'REBOOT', 'HARD_REBOOT');
  return grouped({
    Settings: [
      {
        label: 'Edit',
        when: isUnlocked(server) && !isIn(server, 'BUILD'),
        run: () => forms.openEdit(server),
      },
      { label: 'Resize', when: isReady(server, 'ACTIVE', 'SHUTOFF'), run: () => forms.openResize(server) },
      { label: 'Lock', when: !server.locked, run: () => forms.openLock(server) },
      { label: 'Unlock', when: !!server.locked, run: () => act(server, 'unlock') },
    ],
    Copies: [
      snapshotAction(server),
      saveImageAction(server),
      {
        label: 'Clone',
        when: isReady(server, 'ACTIVE', 'SHUTOFF', 'PAUSED', 'SUSPENDED'),
        run: () => forms.openClone(server),
      },
    ],
    Power: [
      simple(server, 'Pause', 'pause', 'ACTIVE'),
      simple(server, 'Suspend', 'suspend', 'ACTIVE'),
      destructive(
        'Shelve',
        name,
        'It shuts down and gives up its host. Its disks and addresses are kept.',
        () => act(server, 'shelve'),
        {
          when: isReady(server, 'ACTIVE', 'SHUTOFF', 'PAUSED', 'SUSPENDED'),
        },
      ),
      destructive(
        'Hard reboot',
        name,
        discards['compute.actOnServer:reboot'],
        () => act(server, 'reboot', { type: 'HARD' }),
        {
          when: mayReset && isUnlocked(server),
        },
      ),
    ],
    Host: operatorActions(server),
    Repair: [
      { label: 'Rescue', when: mayRebuild(server), run: () => forms.openRescue(server) },
      destructive(
        'Crash',
        name,
        'The guest gets a non-maskable interrupt. If it is set up for it, it writes a crash dump.',
        () => act(server, 'trigger_crash_dump'),
        {
          when: isReady(server, 'ACTIVE', 'PAUSED', 'RESCUE', 'VERIFY_RESIZE'),
        },
      ),
    ],
    Erase: [
      {
        label: 'Rebuild',
        isDestructive: true,
        when: mayRebuild(server),
        run: () => forms.openRebuild(server),
      },
      destructive('Delete', name, deleteEffect, remove, { when: isUnlocked(server) }),
    ],
  });
};

export const rowActions = (server: Server): Action[] => [
  {
    label: 'Open console',
    when: isRunning(server),
    run: () => navigate(href('servers', server.id, 'console')),
  },
  ...mainActions(server),
  ...otherActions(server),
];

export const bulkActions = (servers: readonly Server[]): Action[] => {
  const stopped = servers.filter((server) => isReady(server, 'SHUTOFF'));
  const running = servers.filter((server) => isReady(server, 'ACTIVE'));
  const powered = servers.filter(mayPowerOff);
  const unlocked = servers.filter(isUnlocked);
  const ask = (
    verb: string,
    some: readonly Server[],
    effect: string,
    work: (server: Server) => Promise<unknown>,
  ): Action =>
    destructive(
      verb,
      plural(some.length, 'server'),
      `${some.map(nameOf).join(', ')}. For each: ${effect}`,
      () => forEach(some, nameOf, work),
      {
        when: some.length > 0,
      },
    );
  return [
    forOperators({
      label: 'Start',
      when: stopped.length > 0,
      run: () => forEach(stopped, nameOf, (each) => act(each, 'os-start')),
    }),
    forOperators(ask('Shut down', running, stopEffect, (each) => act(each, 'os-stop'))),
    ask('Power off', powered, powerOffEffect, (each) => act(each, 'shoal-powerOff')),
    ask('Delete', unlocked, deleteEffect, (each) => deleteServer(cloud, each)),
  ];
};
