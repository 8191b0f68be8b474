/** shoal host drain|maintain: the two commands that empty a host, and how they wait. */
import type { Command } from 'commander';
import { asShoalError, isTransient, ShoalError } from '../../proto/error.ts';
import type { Host, HostMoves, ServerMoveState } from '../../proto/rest/cluster/host.ts';
import { secondMs } from '../../proto/units.ts';
import type { Operator } from '../admin-socket.ts';
import { say } from '../output.ts';
import { type Wait, waitUntil } from '../wait.ts';
import { sayRemovalCosts, sayServersWithDevices, serverWarning } from './host-warnings.ts';
import { settingsOf } from './options.ts';

/** Long enough for an agent to restart and catch up. */
const troubleMsMax = 45 * secondMs;

const inState = (
  servers: readonly ServerMoveState[],
  ...states: ServerMoveState['state'][]
): ServerMoveState[] => servers.filter(({ state }) => states.includes(state));

const reasonLines = (servers: readonly ServerMoveState[]): string =>
  servers.map(({ id, name, reason }) => `\n  ${JSON.stringify(name)} (${id}): ${reason}`).join('');

const stillToMove = (servers: readonly { readonly name: string }[]): string =>
  `servers still to move: ${servers.map(({ name }) => name).join(', ')}`;

/** Like `waitUntil`, but it gives up on transient errors that last. The hosts go on by themselves. */
export const watch = (wait: Wait, pending: () => Promise<string | undefined>): Promise<void> => {
  let wellMs = performance.now();
  return waitUntil(wait, async () => {
    try {
      const reason = await pending();
      wellMs = performance.now();
      return reason;
    } catch (thrown) {
      if (!isTransient(thrown, { except: ['NO_CAPACITY', 'DAMAGED'] })) throw thrown;
      const { message } = asShoalError(thrown);
      if (performance.now() - wellMs < troubleMsMax) return message;
      throw new ShoalError('TIMEOUT', `Gave up: ${message}. You can repeat the command on any host`);
    }
  });
};

const movesOf = async (operator: Operator, host: string): Promise<HostMoves> =>
  (await operator.call('GET /hosts/:host/moves', { host })).moves;

const showHost = async (operator: Operator, host: string): Promise<Host> =>
  (await operator.call('GET /hosts/:host', { host })).host;

/** A drain that could begin stands still when another host or its disks fail. */
const withStall = async (operator: Operator, reason: string): Promise<string> => {
  const answer = await operator.call('GET /health').catch(() => undefined);
  const stall = answer?.health?.details?.find(({ code }) => code === 'REBALANCING_STALLED');
  return stall ? `${reason}. ${stall.text}` : reason;
};

/** Undefined once the host has no server that can move, and no data that another host could take. */
export const whyNotDrained = async (operator: Operator, host: string): Promise<string | undefined> => {
  const { servers } = await operator.call('GET /hosts/:host/servers', { host });
  const movable = servers.filter(({ isMovable }) => isMovable);
  // An older agent cannot say why a server stays.
  const moves = await movesOf(operator, host).catch(() => undefined);
  const left = moves?.goal === 'drain' ? moves.servers : [];
  const isLocal = ({ id }: ServerMoveState): boolean =>
    servers.some((server) => server.id === id && !server.isMovable);
  const stuck = inState(left, 'blocked', 'staying').filter((server) => !isLocal(server));
  const underWay = inState(left, 'waiting', 'moving');
  if (underWay.length > 0) return stillToMove(underWay);
  if (stuck.length > 0)
    throw new ShoalError(
      'CONFLICT',
      `${host} is still draining. These servers cannot move:${reasonLines(stuck)}`,
    );

  const { hostId, keepsReplica, state } = await showHost(operator, host);
  const remedy = ['dead', 'left'].includes(state)
    ? `. ${host} is down: start it, or use "shoal server evacuate" for those that do not fail over`
    : '';
  if (movable.length > 0) return `${stillToMove(movable)}${remedy}`;
  const { layout } = await operator.call('GET /layout');
  if (!keepsReplica && layout.members.some((member) => member.hostId === hostId))
    return (
      (await operator.call('GET /layout/plan')).plan.hold ??
      withStall(operator, `${host} is still in the layout`)
    );
  return layout.settled ? undefined : withStall(operator, `rebalancing to layout ${layout.newest}`);
};

export const drainHost = async (host: string, { wait }: { wait?: Wait }, command: Command): Promise<void> => {
  const { operator } = settingsOf(command);
  const before = await showHost(operator, host);
  await sayServersWithDevices(operator, host);
  await operator.call('PATCH /hosts/:host', { host, body: { drained: true } });
  const { keepsReplica } = await showHost(operator, host);
  say(
    keepsReplica
      ? `${host} takes no new servers, and its servers move to the other hosts. It keeps its replica of the data, because no other host can take it: leave it running until you add a host or remove it.`
      : `${host} takes no new servers, and its servers and data move to the other hosts.`,
  );
  sayRemovalCosts(before);
  process.stderr.write(
    await serverWarning(operator, host, 'These servers have local disks, and stay on it:'),
  );
  if (wait !== undefined) await watch(wait, () => whyNotDrained(operator, host));
};

const whyNotEmpty = async (operator: Operator, host: string): Promise<string | undefined> => {
  const { goal, servers, hazard } = await movesOf(operator, host);
  if (goal === 'return') throw new ShoalError('CONFLICT', `The maintenance of ${host} was ended meanwhile`);
  const [underWay, blocked, staying] = [
    inState(servers, 'waiting', 'moving'),
    inState(servers, 'blocked'),
    inState(servers, 'staying'),
  ];
  if (underWay.length > 0) return stillToMove(underWay);
  if (hazard && blocked.length === 0)
    throw new ShoalError('BUSY', `${host} is not safe to reboot: ${hazard}`);
  if (staying.length > 0) say(`These servers stay on ${host}, but do not run on it:${reasonLines(staying)}`);
  if (blocked.length > 0)
    throw new ShoalError(
      'CONFLICT',
      `${host} is in maintenance, but not safe to reboot. These servers cannot move:${reasonLines(blocked)}\n` +
        `Remove the cause, or stop or migrate them. Then repeat the command, or run "shoal host maintain ${host} --end"`,
    );
  say(`No server runs on ${host}. It is safe to reboot.`);
  return undefined;
};

const whyNotBack = async (operator: Operator, host: string): Promise<string | undefined> => {
  const { goal, servers } = await movesOf(operator, host);
  if (goal !== 'return')
    throw new ShoalError(
      'CONFLICT',
      `The servers of ${host} do not come back: it is ${goal === 'drain' ? 'drained' : 'in maintenance again'}`,
    );
  const underWay = inState(servers, 'waiting', 'moving');
  if (underWay.length > 0) return stillToMove(underWay);
  if (servers.length === 0) return undefined;
  throw new ShoalError(
    'CONFLICT',
    `The maintenance of ${host} has ended, but these servers are not back:${reasonLines(servers)}`,
  );
};

export const maintainHost = async (
  host: string,
  { wait, end }: { wait?: Wait; end?: true },
  command: Command,
): Promise<void> => {
  const { operator } = settingsOf(command);
  const isIdle = end && !(await showHost(operator, host)).maintenance;
  if (!end) await sayServersWithDevices(operator, host);
  await operator.call('PATCH /hosts/:host', { host, body: { maintenance: !end } });
  if (isIdle) say(`${host} is not in maintenance.`);
  else
    say(
      end
        ? `${host} takes servers again, and those that left it for maintenance move back.`
        : `${host} is in maintenance. Its servers move to the other hosts, and its data stays.`,
    );
  if (wait !== undefined) await watch(wait, () => (end ? whyNotBack : whyNotEmpty)(operator, host));
};
