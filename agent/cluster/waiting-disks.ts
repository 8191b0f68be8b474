/**
 * Health's findings on replicated disks, in the names of their volumes and servers, and the operator's way out for a disk whose
 * log waits for hosts that are down.
 */
import { isTransient, ShoalError } from '../../proto/error.ts';
import { type CheckResult, clusterFinding } from '../../proto/finding.ts';
import type { HostId } from '../../proto/ids.ts';
import { clusterRoutes } from '../../proto/rest/cluster.ts';
import { secondMs } from '../../proto/units.ts';
import { coalesce } from '../base/coalesce.ts';
import type { WaitingLog, WaitingLogs } from '../disk/log/waiting-logs.ts';
import type { DiskFinding } from '../disk/port.ts';
import type { Api } from '../http/frame.ts';
import type { Formats } from '../membership/formats.ts';
import type { Members } from '../membership/port.ts';
import type { Runtime } from '../runtime/ports.ts';
import { startReconciler } from '../runtime/reconciler.ts';
import { within } from '../runtime/within.ts';
import { healthAskMs } from './limits.ts';
import { type DiskUser, type FindUsers, orAnyCopy } from './loss/disk-users.ts';
import { nameList } from './wording.ts';

const lookMs = 3 * secondMs;
/** The pause is this many times as long as the last look took, for clusters with many disks. */
const restTimes = 20;
/** A look is also slow when it waits for a host that has just died, and then the next one matters most. */
const restMsMax = 30 * secondMs;
/** Well within the time for which health waits for a host. */
const namesWaitMs = healthAskMs / 3;

interface DiskParts {
  readonly runtime: Runtime;
  readonly http: Api;
  readonly members: Members;
  readonly formats: Formats;
  readonly disks: WaitingLogs & { problems(): DiskFinding[] };
  readonly findUsers: FindUsers;
}

type Users = ReadonlyMap<string, DiskUser>;

interface DiskHealth {
  /** Call it before `findings`. It takes no time unless a disk has a new one. */
  learnNames(): Promise<void>;
  findings(): CheckResult[];
  stop(): Promise<void>;
}

/** A finding with a disk's id is better than none. */
const unlessTransient = (error: unknown): Users => {
  if (!isTransient(error)) throw error;
  return new Map();
};

const capital = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

/** The first "disk ID" or "disk ID of WRITER" becomes the name, and later ones "the disk". */
const withUsers = ({ diskIds = [], ...found }: DiskFinding, users: Users): CheckResult => {
  const named = new Set<string>();
  const rename = (whole: string, word: string, id: string): string => {
    const user = diskIds.includes(id) && users.get(id);
    if (!user) return whole;
    const name = named.has(id) ? 'the disk' : user.text;
    named.add(id);
    return word === 'Disk' ? capital(name) : name;
  };
  return {
    ...found,
    text: found.text.replace(/\b([Dd]isk) ([\w-]+(?:\.[\w-]+)*)(?: of \S+(?= is ))?/g, rename),
  };
};

const waitingFinding = ({ diskId, projectId }: WaitingLog, hosts: string, user?: DiskUser): CheckResult => {
  const { text = `disk ${diskId}`, ids: [id] = [diskId] } = user ?? {};
  return clusterFinding(
    'DISK_LOG_UNREACHABLE',
    `${capital(text)} in project ${projectId} waits for ${hosts}, which may have the only copies of its last flushed writes. ` +
      `Start one of them, or go on without those writes with "shoal repair disk ${id} --accept-data-loss"`,
    { type: 'disk', id: diskId, name: text },
  );
};

/** The disk with that id, or the waiting disks of the volume or the server. Throws NOT_FOUND. */
const disksMeant = async ({ disks, findUsers }: DiskParts, id: string): Promise<Users> => {
  if (await disks.ownerOf(id)) return findUsers([id]);
  const waiting = (await disks.openLogs()).filter(({ isWaiting }) => isWaiting);
  const users = [...(await findUsers(waiting.map(({ diskId }) => diskId)))];
  const meant = new Map(users.filter(([, { ids }]) => ids.includes(id)));
  if (meant.size > 0) return meant;
  throw new ShoalError(
    'NOT_FOUND',
    `Cannot find a volume, server or disk with the id ${id} whose log waits. "shoal health" names those that do`,
  );
};

export const startWaitingDisks = (parts: DiskParts): DiskHealth => {
  const { runtime, http, members, formats, disks, findUsers } = parts;
  const nameOf = (host: HostId): string => members.get(host)?.name ?? host;
  let waiting: readonly CheckResult[] = [];
  let troubled: Users = new Map();

  const findWaiting = async (signal: AbortSignal): Promise<number> => {
    const startMs = runtime.clock.monotonicMs();
    const isAnyDown = members.list().some(({ hostId }) => !members.isReachable(hostId));
    const logs = isAnyDown ? await disks.waitingLogs(signal) : [];
    const diskIds = logs.map(({ diskId }) => diskId);
    const users = await orAnyCopy(runtime, (options) => findUsers(diskIds, options)).catch(unlessTransient);
    waiting = logs.map((log) => waitingFinding(log, nameList(log.hosts.map(nameOf)), users.get(log.diskId)));
    return Math.max(lookMs, Math.min(restMsMax, restTimes * (runtime.clock.monotonicMs() - startMs)));
  };
  /** A name is kept for as long as its disk has a finding. Any copy will do, because such a disk often lacks a quorum. */
  const nameTroubled = coalesce<void, void>(async () => {
    const diskIds = disks.problems().flatMap((found) => found.diskIds ?? []);
    const unnamed = diskIds.filter((id) => (troubled.get(id)?.ids.length ?? 0) < 2);
    const fresh = await findUsers(unnamed, { fromAnyCopy: true }).catch(unlessTransient);
    troubled = new Map([...troubled, ...fresh].filter(([id]) => diskIds.includes(id)));
  });
  const finder = startReconciler(
    { runtime, reconcile: findWaiting },
    { name: 'waiting disks', periodMs: lookMs },
  );

  http.serve(clusterRoutes.repairDisk, async (request) => {
    formats.require('givingUpDiskLogs', 'give up the log of a disk');
    const givenUp = new Set<string>();
    for (const [diskId, { text }] of await disksMeant(parts, request.params.disk ?? '')) {
      const hosts = (await disks.giveUpLog(diskId, nameOf)).map(nameOf);
      request.record('repair.disk', diskId, { givenUp: hosts.join(', '), lastWritesOf: text });
      for (const host of hosts) givenUp.add(host);
    }
    return { body: { givenUp: [...givenUp] } };
  });

  return {
    stop: finder.stop,
    learnNames: () => within(runtime, namesWaitMs, nameTroubled(), () => {}),
    findings: () => [...disks.problems().map((found) => withUsers(found, troubled)), ...waiting],
  };
};
