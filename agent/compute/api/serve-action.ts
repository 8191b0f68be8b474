/** `POST /servers/ID/action`: one key names what to do. */

import { ShoalError } from '../../../proto/error.ts';
import { isServedAt } from '../../../proto/rest/compute/versions.ts';
import { textOf } from '../../base/text.ts';
import { checkBody } from '../../http/frame.ts';
import { isAdmin, principalOf } from '../../http/port.ts';
import { requireFeatures } from '../place/offers.ts';
import { beginPower, type PowerRequest } from '../record/action-transitions.ts';
import { hasChangingDevices } from '../record/disks.ts';
import { awaitDevices } from '../server/await-devices.ts';
import { type Act, type Action, param, type Serve } from './context.ts';
import { fixedIpActions } from './fixed-ip-actions.ts';
import { hostActions } from './host-actions.ts';
import { imageActions } from './image-actions.ts';
import { rebuildActions } from './rebuild.ts';
import { recordActions } from './record-actions.ts';
import { getRemoteConsole } from './serve-consoles.ts';
import { addFloatingIp, removeFloatingIp } from './serve-floating-ips.ts';
import { moveActions } from './serve-moves.ts';
import { addSecurityGroup, removeSecurityGroup } from './serve-security-groups.ts';

const request =
  (name: PowerRequest): Act =>
  async (context, call) => {
    const id = param(call, 'serverId');
    await context.servers.submit(call, id, name, (server) => beginPower(server, name));
    call.record(`server.${name}`, id);
    return { status: 202 };
  };

const reboot: Act = (context, call, value, version) => {
  const type = textOf((value as { type?: unknown } | null)?.type ?? '').toUpperCase();
  if (type !== 'SOFT' && type !== 'HARD')
    throw new ShoalError('BAD_REQUEST', "Argument 'type' for reboot is not HARD or SOFT");
  return request(type === 'SOFT' ? 'rebootSoft' : 'rebootHard')(context, call, value, version);
};

const lastLines = (text: string, count: number): string => {
  if (count < 0) return text;
  const lines = text.replace(/\n$/, '').split('\n');
  return count === 0 ? '' : lines.slice(-count).join('\n');
};

const getConsole: Act = async (context, call, value) => {
  const { length } = (value ?? {}) as { length?: unknown };
  const lines = length === undefined || length === null ? -1 : Number(length);
  if (
    !Number.isInteger(lines) ||
    lines < -1 ||
    (typeof length !== 'number' && typeof length !== 'string' && lines !== -1)
  )
    throw new ShoalError(
      'BAD_REQUEST',
      `Invalid input for field/attribute length. Value: ${textOf(length)}.`,
    );
  const output = await context.servers.console(principalOf(call), param(call, 'serverId'));
  return { status: 200, body: { output: lastLines(output, lines) } };
};

const unavailableConsole: Act = async () => {
  throw new ShoalError('BAD_REQUEST', 'Unavailable console type. Use novnc or serial.');
};

const actions: Readonly<Record<string, Action>> = {
  ...moveActions,
  ...recordActions,
  ...fixedIpActions,
  ...hostActions,
  ...imageActions,
  ...rebuildActions,
  'os-getRDPConsole': { run: unavailableConsole, until: 5 },
  'os-getSPICEConsole': { run: unavailableConsole, until: 5 },
  'os-start': { run: request('start') },
  'os-stop': { run: request('stop') },
  'shoal-powerOff': { run: request('powerOff') },
  reboot: { run: reboot },
  pause: { run: request('pause') },
  unpause: { run: request('unpause') },
  addFloatingIp: { run: addFloatingIp, until: 43 },
  removeFloatingIp: { run: removeFloatingIp, until: 43 },
  addSecurityGroup: { run: addSecurityGroup },
  removeSecurityGroup: { run: removeSecurityGroup },
  'os-getConsoleOutput': { run: getConsole },
  'os-getVNCConsole': { run: getRemoteConsole('vnc'), until: 5 },
  'os-getSerialConsole': { run: getRemoteConsole('serial'), until: 5 },
};

/** What an action needs of the server's hypervisor. */
const featureOf: Readonly<Record<string, string>> = {
  pause: 'pause',
  suspend: 'suspend',
  createImage: 'snapshot',
  createBackup: 'snapshot',
  'os-getConsoleOutput': 'consoleLog',
  trigger_crash_dump: 'diagnostics',
  rescue: 'move',
  shelve: 'move',
  resize: 'move',
  migrate: 'move',
  evacuate: 'move',
  'os-migrateLive': 'move',
  'shoal-convertDisks': 'nbd',
  'shoal-growRootDisk': 'nbd',
};

/** Nova's other actions. */
const unserved: ReadonlySet<string> = new Set(['resetNetwork']);

export const serverActionNames = (): readonly string[] => [...Object.keys(actions), ...unserved];

export const actOnServer: Serve<'actOnServer'> = async (context, call, version) => {
  const [entry] = Object.entries(call.body);
  const [name = '', value] = entry ?? [];
  const action = Object.hasOwn(actions, name) ? actions[name] : undefined;
  if (!action && !unserved.has(name)) throw new ShoalError('BAD_REQUEST', `There is no such action: ${name}`);
  if (action && !isServedAt(action, version))
    throw new ShoalError('NOT_FOUND', `The action ${name} does not exist in API version 2.${version}`);
  if (action?.body) checkBody(action.body, value, version, `the action ${name}`);
  const principal = principalOf(call);
  const server = await context.servers.show(principal, param(call, 'serverId'));
  if (!action) throw new ShoalError('NOT_IMPLEMENTED', `The action ${name} is not supported`);
  if (action.isAdminOnly && !isAdmin(principal))
    throw new ShoalError('FORBIDDEN', `Policy doesn't allow the action ${name} to be performed.`);
  if (featureOf[name]) requireFeatures(context.members, server, featureOf[name]);
  // A client that has just seen a volume become `in-use` or `available` may be ahead of the server's record.
  if (featureOf[name] && server.taskState === null && hasChangingDevices(server))
    await awaitDevices(context, server);
  return action.run(context, call, value as never, version);
};
