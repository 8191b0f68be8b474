/** What the areas of servers share: the parts of a server, and what an action does to its state. */
import type { Action } from '../action.ts';
import { on } from '../action.ts';
import { any } from '../compare.ts';
import type { Doc } from '../model.ts';

export const hostField = 'OS-EXT-SRV-ATTR:host';
export const attribute = (name: string): string => `OS-EXT-SRV-ATTR:${name}`;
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
    async (turn, server) => {
      const made = await plan(turn, server);
      const isBarred =
        (from !== 'any' && !isIn(server, from)) || (!more?.ignoresLock && isLockedOut(server, turn.isAdmins));
      return made && { ...made, body: { [name]: made.value ?? null }, refused: isBarred || made.refused };
    },
    { from: from === 'any' ? undefined : from, ...more },
  ),
];

/** By status: the actions that lead there from `ACTIVE`, and back. */
export const ways: Record<string, readonly [there: string, back: string]> = {
  SHUTOFF: ['os-stop', 'os-start'],
  PAUSED: ['pause', 'unpause'],
  SUSPENDED: ['suspend', 'resume'],
  RESCUE: ['rescue', 'unrescue'],
  VERIFY_RESIZE: ['resize', 'confirmResize'],
  SHELVED_OFFLOADED: ['shelve', 'unshelve'],
  ERROR: ['os-resetState', 'os-resetState'],
};

/** So that each action is tried from each status that allows it. */
export function* leadIn(server: Doc, { from, title }, random): Iterable<string> {
  const titleOf = (name: string): string => `compute actOnServer:${name}`;
  if (title === titleOf('unlock')) return yield titleOf('lock');
  if (server.locked) yield titleOf('unlock');
  const wanted = random.pick((from ?? `ACTIVE ACTIVE SHUTOFF ${server.status}`).split(' '));
  if (server.status === wanted) return;
  if (ways[server.status]) yield titleOf(ways[server.status][1]);
  if (server.status === 'ACTIVE' && ways[wanted]) yield titleOf(ways[wanted][0]);
}

export const ephemeralField = 'OS-FLV-EXT-DATA:ephemeral';
export const flavorOf = ({ name, vcpus, ram, disk, swap, extra_specs, [ephemeralField]: ephemeral }) => ({
  original_name: name,
  vcpus,
  ram,
  disk,
  ephemeral,
  swap,
  // A server shows where its root disk is.
  extra_specs: { ...extra_specs, ...(extra_specs['shoal:root_disk'] && { 'shoal:root_disk': any }) },
});

/** The flavor that a server shows after a conversion, and after a restore. One that boots from a volume keeps its flavor. */
export const replicatedFlavorOf = ({ image, flavor }) =>
  image && flavor.extra_specs['shoal:root_disk']
    ? { ...flavor, extra_specs: { ...flavor.extra_specs, 'shoal:root_disk': 'replicated' } }
    : flavor;
