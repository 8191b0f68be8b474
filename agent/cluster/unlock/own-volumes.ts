/** Binds this host's volumes, and keeps the binding in line with the roster. The caller runs one of these at a time. */
import { isIPv4 } from 'node:net';
import { isDeepStrictEqual } from 'node:util';
import { hasCode, ShoalError } from '../../../proto/error.ts';
import type { HostId } from '../../../proto/ids.ts';
import { parseMessage } from '../../../proto/message/chunk.ts';
import { secondMs } from '../../../proto/units.ts';
import type { Members } from '../../membership/port.ts';
import type { Rpc } from '../../peer/port.ts';
import type { Roster } from '../../peer/roster/roster.ts';
import { parsePlace } from '../../ring/zone.ts';
import { withHostNames } from '../wording.ts';
import { type BindingParts, proveRoom, readBinding, rebind, secretsFile, settle, unbind } from './binding.ts';
import {
  addressOf,
  areEnough,
  candidatesOf,
  choosePeers,
  type Peer,
  peersMax,
  type Sighting,
} from './peers.ts';
import type { Survey, UnlockSystem, Volume } from './port.ts';
import { forgetMethod, KeyAnswer, keyMethod } from './tang-keys.ts';
import { faultsOf, judge, unreachedOf, type Verdict } from './verdict.ts';

export interface VolumeParts extends BindingParts {
  readonly system: UnlockSystem;
  readonly rpc: Pick<Rpc, 'request'>;
  readonly members: Pick<Members, 'self' | 'get' | 'isReachable'>;
  readonly roster: Pick<Roster, 'list'>;
  readonly address: string;
  generation(): number;
  survey(): Promise<Survey>;
}

/** The first request makes two keys and starts a unit. */
const asking = { timeoutMs: 10 * secondMs };

export const namer =
  ({ members }: VolumeParts) =>
  (hostId: string): string =>
    members.get(hostId as HostId)?.name ?? 'a removed host';

export const candidates = ({ members, roster }: VolumeParts, bound: readonly Peer[]): HostId[] =>
  candidatesOf(
    members.self,
    roster.list().map(({ hostId }) => hostId),
    bound,
    (id) => parsePlace(members.get(id)?.card?.zone ?? id).zone,
  );

const lookAt = async (parts: VolumeParts, hostId: HostId, held: Peer | undefined): Promise<Sighting> => {
  const { isServed } = parts.system.clevis;
  const generation = parts.generation();
  let fault: string | undefined;
  if (parts.members.isReachable(hostId))
    try {
      const body = { generation, oldest: held?.generation ?? generation };
      const answer = await parts.rpc.request(hostId, keyMethod, body, asking);
      const { url, key, needsOperator } = parseMessage('a key', KeyAnswer, answer);
      const peer = { hostId, url, generation, key: { x: key.x, y: key.y } };
      if (await isServed(peer)) return { hostId, peer, isServed: true, needsOperator, fault };
      fault = `Tang does not answer at ${url}`;
    } catch (error) {
      fault = hasCode(error, 'NOT_IMPLEMENTED')
        ? 'its agent is still starting, or is not the installed service'
        : withHostNames((error as Error).message, namer(parts));
    }
  // Tang also runs while its host is locked.
  return { hostId, peer: held, isServed: !!held && (await isServed(held)), needsOperator: false, fault };
};

const lookAround = async (parts: VolumeParts, bound: readonly Peer[] = []): Promise<Sighting[]> => {
  const look = (ids: readonly HostId[]): Promise<Sighting[]> =>
    Promise.all(
      ids.map((id) =>
        lookAt(
          parts,
          id,
          bound.find(({ hostId }) => hostId === id),
        ),
      ),
    );
  const ids = candidates(parts, bound);
  const first = await look(ids.slice(0, peersMax));
  return areEnough(first) ? first : [...first, ...(await look(ids.slice(peersMax)))];
};

/** A host that misses this keeps a key to a secret that opens no slot. */
const release = ({ rpc, members }: VolumeParts, ids: readonly string[]): Promise<unknown> =>
  Promise.allSettled(
    (ids as HostId[])
      .filter((id) => members.isReachable(id))
      .map((id) => rpc.request(id, forgetMethod, null, asking)),
  );

/** Any host may come to ask this one's Tang, so the initramfs has a way to each. */
const prepareNetwork = (
  { system, members, roster, address }: VolumeParts,
  peers: readonly Peer[],
): Promise<ReadonlyMap<string, string>> => {
  const others = roster
    .list()
    .map(({ hostId }) => members.get(hostId)?.card?.bulkAddress?.replace(/:\d+$/, '') ?? '')
    .filter((other) => isIPv4(other) && other !== address);
  return system.prepareNetwork(address, peers.map(addressOf), others);
};

/** One pass of the reconciler. It writes nothing while all is in line. */
export const follow = async (parts: VolumeParts): Promise<Verdict> => {
  await parts.system.requireUsable();
  const [risks, unprepared]: [string[], string[]] = [[], []];
  const noteFailure = ({ message }: Error): Map<string, string> => {
    unprepared.push(message);
    return new Map();
  };
  await parts.system.prepareBoot(false).catch(noteFailure);
  const { volumes, obstacles } = await parts.survey();
  let bound = await settle(parts, volumes);
  const { binding: old, access, unbound } = bound;
  let seen = await lookAround(parts, old?.peers);
  const peers = choosePeers(seen);
  // Before a new binding, and for the old one too, so that a power cut leaves a way to the peers of either.
  const unreached = await prepareNetwork(parts, [...(old?.peers ?? []), ...peers]).catch(noteFailure);
  const isInLine = isDeepStrictEqual(peers, old?.peers) && !unbound.some((volume) => access.has(volume));
  if (!isInLine && access.size > 0) {
    await rebind(parts, volumes, access, peers).catch(({ message }: Error) =>
      risks.push(`its binding is out of date: ${message}`),
    );
    bound = await settle(parts, volumes);
    if (risks.length === 0) {
      const before = old?.peers.map(({ hostId }) => hostId) ?? [];
      await release(
        parts,
        before.filter((id) => peers.every(({ hostId }) => hostId !== id)),
      );
      // This tells the peers to delete the keys of earlier generations.
      seen = await lookAround(parts, peers);
    }
  }
  const verdict = judge(bound, seen, unreached, namer(parts));
  return {
    ...verdict,
    reboot: [...unprepared, ...obstacles, ...verdict.reboot],
    risks: [...risks, ...verdict.risks],
  };
};

const refuse = (why: string): never => {
  throw new ShoalError('CONFLICT', why);
};

const checkPassphrase = async (
  { system }: VolumeParts,
  volumes: readonly Volume[],
  passphrase: string,
): Promise<void> => {
  // Not in the route's schema, whose errors may quote the value.
  if (!/^[^\n\0]{1,512}$/.test(passphrase))
    throw new ShoalError('BAD_REQUEST', 'the passphrase must be one line of 1 to 512 characters');
  for (const volume of volumes)
    if (!(await system.luks.opens(volume, passphrase)))
      throw new ShoalError('BAD_REQUEST', `the passphrase does not open ${volume.name} (${volume.device})`);
};

/** Only the passphrase opens the volumes afterwards, so it is checked first. */
export const turnOff = async (parts: VolumeParts, passphrase: string): Promise<void> => {
  await parts.system.requireUsable();
  const { volumes } = await parts.survey();
  if (volumes.length === 0 && !parts.files.exists(secretsFile(parts)))
    refuse(`${parts.directory} is not on LUKS`);
  await checkPassphrase(parts, volumes, passphrase);
  const peers = (await readBinding(parts))?.peers ?? [];
  await unbind(parts, volumes);
  await release(parts, candidates(parts, peers));
};

/** Also takes in new volumes. After an error, the host unlocks as it did before. */
export const turnOn = async (parts: VolumeParts, passphrase: string): Promise<void> => {
  const { system, directory } = parts;
  await system.requireUsable();
  const { volumes, plain } = await parts.survey();
  if (plain.includes(directory) || volumes.length === 0) refuse(`${directory} is not on LUKS`);
  const otherCount = candidates(parts, []).length;
  if (otherCount === 0) refuse('the cluster has no other host');
  // This names a header that is not supported, which the passphrase would not open either.
  for (const volume of volumes) await system.luks.slots(volume);
  await checkPassphrase(parts, volumes, passphrase);
  for (const volume of volumes) await proveRoom(parts, volume, passphrase);
  await system.prepareBoot(true);
  const { obstacles } = await parts.survey();
  if (obstacles.length > 0) refuse(obstacles.join('; '));
  const { binding, access } = await settle(parts, volumes);
  const wasOn = binding !== undefined || parts.files.exists(secretsFile(parts));
  try {
    const seen = await lookAround(parts, binding?.peers);
    const [peers, wanted] = [choosePeers(seen), Math.min(otherCount, peersMax)];
    if (peers.length < wanted)
      refuse(
        [
          `only ${peers.length} of the ${wanted} peers that it needs are up and ready`,
          ...faultsOf(seen, namer(parts)),
        ].join('; '),
      );
    const unreached = await prepareNetwork(parts, [...(binding?.peers ?? []), ...peers]);
    const cutOff = unreachedOf(peers, unreached, namer(parts));
    if (cutOff.length > 0) refuse(cutOff.join('; '));
    await rebind(parts, volumes, access, peers, passphrase);
  } catch (error) {
    if (!wasOn) await turnOff(parts, passphrase);
    throw error;
  }
};
