/** What the areas of servers share: the parts of a server, and what an action does to its state. */
import type { Action } from '../action.ts';
import { on } from '../action.ts';
import { any } from '../compare.ts';
import type { Doc } from '../model.ts';

export const hostField = 'OS-EXT-SRV-ATTR:host';
export const settled = 'ACTIVE SHUTOFF PAUSED SUSPENDED';

export const portsOf = (model, { id }): Doc[] => model.where('port', 'device_id', id);
export const isIn = ({ status }, statuses: string): boolean => statuses.split(' ').includes(status);
/** The model knows what a loss of power or a hand-over does to it. */
export const isCalm = (server: Doc): boolean => isIn(server, 'ACTIVE SHUTOFF SHELVED_OFFLOADED');
export const isLockedOut = (server: Doc, isAdmins = false): boolean => server.locked && !isAdmins;

/** Its guest must boot anew. Without this or `mayBoot`, it must not. */
export const boots = (server: Doc): Doc =>
  Object.assign(server, { $boots: { above: server.$boots.above ?? server.$boots } });
export const mayBoot = (server: Doc): Doc => Object.assign(server, { $boots: { above: -1 } });
export const bootsIfOn = (server: Doc): Doc => (server.status === 'ACTIVE' ? boots(server) : mayBoot(server));

export const moves = (server: Doc, isForSure: boolean): void => {
  const before = server[hostField];
  server[hostField] = isForSure ? (host) => host && host !== before : any;
};

/** The route's name, and the action, for an entry of `POST /servers/ID/action`. `plan` gives its argument as `value`. */
export const act = (
  name: string,
  from: string,
  plan,
  more?: Partial<Action> & { ignoresLock?: boolean },
): [string, Action] => [
  `actOnServer:${name}`,
  on(
    'server',
    (turn, server) => {
      const made = plan(turn, server);
      const isBarred =
        (from !== 'any' && !isIn(server, from)) || (!more?.ignoresLock && isLockedOut(server, turn.isAdmins));
      return made && { ...made, body: { [name]: made.value ?? null }, refused: isBarred || made.refused };
    },
    more,
  ),
];

export const flavorOf = ({ name, vcpus, ram, disk, extra_specs }) => ({
  original_name: name,
  vcpus,
  ram,
  disk,
  ephemeral: 0,
  swap: 0,
  extra_specs,
});
