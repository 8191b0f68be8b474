/** The page of one server, with a tab for each of its aspects. */

import { compute } from '../api.ts';
import { href } from '../router.ts';
import { hasRole, mayChange } from '../session.ts';
import { setPageRole } from '../ui/action.ts';
import { type Children, element } from '../ui/html.ts';
import { useLive } from '../ui/live.ts';
import { detailPage } from '../ui/page.ts';
import { banner } from '../ui/parts.ts';
import { mainActions, otherActions } from './actions.ts';
import { Backups } from './backups-tab.ts';
import { ConsoleLog, GraphicalConsole, SerialConsole } from './console-tabs.ts';
import { Hardware } from './hardware-tab.ts';
import { actionText, listHistory } from './history.ts';
import { History } from './history-tab.ts';
import { Networking } from './network-tab.ts';
import { Overview } from './overview-tab.ts';
import { OwnerLine } from './owner.ts';
import { Rewind } from './rewind-tab.ts';
import { isIn, isOwn, type Server, serverStatus } from './server.ts';
import { SizeCard } from './size-card.ts';
import { SavedImages, Volumes } from './storage-tabs.ts';

const periodMs = 2_000;

type Tab = readonly [
  path: string,
  label: string,
  (props: { readonly server: Server }) => Children,
  'member'?,
];

const Snapshots: Tab[2] = (props) => [element(Rewind, props), element(SavedImages, props)];

const AllHardware: Tab[2] = (props) => [
  element(SizeCard, props),
  element(Hardware, props),
  element(Volumes, props),
];

const tabs: readonly Tab[] = [
  ['', 'Overview', Overview],
  ['console', 'Console', GraphicalConsole, 'member'],
  ['serial', 'Serial console', SerialConsole, 'member'],
  ['log', 'Log', ConsoleLog, 'member'],
  ['hardware', 'Hardware', AllHardware],
  ['volumes', 'Volumes', Volumes],
  ['network', 'Network', Networking],
  ['snapshots', 'Snapshots', Snapshots],
  ['backups', 'Backups', Backups],
  ['history', 'History', History],
];

/** Many failures leave the server as it was, so its status does not show them. */
const LastFailure = ({ server }: { readonly server: Server }): Children => {
  const inputs = [server.id, server['OS-EXT-STS:task_state']];
  const [latest] = useLive(() => listHistory(server, 1), { inputs }).value ?? [];
  return latest?.result === 'Error' && banner('bad', `${actionText(latest)} failed. ${latest.details ?? ''}`);
};

const notice = (server: Server): Children => {
  if (server.fault) return banner('bad', server.fault.message);
  if (isIn(server, 'VERIFY_RESIZE'))
    return banner(
      'warning',
      'Check that the server works, then confirm the resize or migration, or revert it.',
    );
  return (
    server.locked &&
    banner('warning', `This server is locked${server.locked_reason ? `: ${server.locked_reason}` : '.'}`)
  );
};

export const ServerPage = ({ id, tab }: { readonly id: string; readonly tab: string }): Children => {
  const live = useLive(
    () => compute.call('GET /servers/:serverId', { serverId: id }).then(({ server }) => server),
    { periodMs },
  );
  const owner = live.value?.tenant_id;
  setPageRole(owner === undefined || mayChange(owner) ? 'member' : 'admin');
  const visible = tabs.filter(([, , , role]) => !role || (owner !== undefined && mayChange(owner)));
  const content = visible.find(([path]) => path === tab)?.[2] ?? Overview;
  return detailPage(live, { label: 'Servers', href: href('servers') }, (server) => [
    {
      title: server.name,
      badge: serverStatus(server),
      ...(!isOwn(server) && { parents: [{ label: 'All servers', href: href('all-servers') }] }),
      summary: hasRole('auditor')
        ? [server.description && `${server.description} · `, element(OwnerLine, { server })]
        : server.description,
      actions: mainActions(server),
      moreActions: otherActions(server),
      tabs: visible.map(([path, label]) => ({
        label,
        href: path ? href('servers', id, path) : href('servers', id),
      })),
    },
    !server.fault && element(LastFailure, { server }),
    notice(server),
    element(content, { server }),
  ]);
};
