/** How a rehearsal is doing, asked of whichever of its hosts answers. */

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pollUntil } from '../../proto/client/wait.ts';
import { findingsIn } from '../../proto/finding.ts';
import type { Host } from '../../proto/rest/cluster/host.ts';
import type { Health } from '../../proto/rest/cluster/upkeep.ts';
import { type Client, connect } from '../client.ts';
import { pidOf } from './agent-process.ts';
import type { Rehearsal } from './rehearsal.ts';

const pollMs = 250;
const healthyMaxMs = 300_000;
/** A cluster that is well is green sooner; who waits longer wants to know for what. */
const silentMs = 10_000;

/** The cluster serves with these, and they can last long. */
const ignoredFindings =
  /^(FAILOVER_NO_ROOM$|GUESTS_WAIT_|DELETION_HELD$|RESTORE_|BACKUP_|STANDBY_|HAND_OVER|SITE_)/;
/** Only an admin or an outside server can end these, which takes a cluster that is up. */
const outsideFindings = [
  'LEAVER_KNOWS_KEY',
  'LOGIN_SOURCE_DOWN',
  'JOURNAL_UNSENT',
  'ALERTS_UNDELIVERED',
  'DEVICE_UNUSABLE',
  'PROJECT_LEFTOVERS',
  'HOST_IN_MAINTENANCE',
  'SERVER_CANNOT_MOVE',
  'LAYOUT_PAUSED',
  'HOST_OVERCOMMITTED',
  'CPU_MODEL_UNAVAILABLE',
  'ADDRESS_CLASH',
];

export const holdsUpStart = (code: string): boolean =>
  !ignoredFindings.test(code) && !outsideFindings.includes(code);

export interface HostStatus {
  readonly name: string;
  readonly hostId: string | null;
  readonly pid: number | null;
  readonly apiUrl: string;
  readonly s3Url: string | null;
  readonly dataDir: string;
  /** `alive` where the process runs and the cluster agrees; otherwise the cluster's word, or `dead`. */
  readonly state: string;
}

let known: Client | undefined;

/**
 * Asks the host that answered last, else the first whose process runs and answers; undefined when none does. One
 * login serves many questions: a rehearsal is looked at every second, and each login is an event in its journal.
 */
const ask = async <Answer>(
  rehearsal: Rehearsal,
  question: (client: Client) => Promise<Answer>,
): Promise<Answer | undefined> => {
  try {
    if (known) return await question(known);
  } catch {
    known = undefined;
  }
  for (const host of rehearsal.hosts) {
    if (pidOf(host) === null) continue;
    try {
      const client = await connect({ data: rehearsal.directory, cloud: host.name });
      const answer = await question(client);
      known = client;
      return answer;
    } catch {
      // The next one may answer.
    }
  }
  return undefined;
};

/** null: it is no host yet, or its settings are damaged, of which its agent tells. */
export const hostIdOf = (dataDir: string): string | null => {
  try {
    return (JSON.parse(readFileSync(join(dataDir, 'config.json'), 'utf8')) as { hostId: string }).hostId;
  } catch {
    return null;
  }
};

export const statusOf = async (rehearsal: Rehearsal): Promise<HostStatus[]> => {
  const seen = await ask(rehearsal, (client) => client.cluster.call('GET /hosts'));
  const byId = new Map<string, Host>(seen?.hosts.map((host) => [host.hostId, host]));
  return rehearsal.hosts.map((host) => {
    const hostId = hostIdOf(host.dataDir);
    const pid = pidOf(host);
    const told = hostId === null ? undefined : byId.get(hostId);
    return {
      name: host.name,
      hostId,
      pid,
      apiUrl: host.apiUrl,
      s3Url: told?.s3Url ?? null,
      dataDir: host.dataDir,
      state: pid === null ? 'dead' : (told?.state ?? 'starting'),
    };
  });
};

export const healthOf = async (rehearsal: Rehearsal): Promise<Health | undefined> =>
  (await ask(rehearsal, (client) => client.cluster.call('GET /health')))?.health;

export const replicasOf = async (rehearsal: Rehearsal): Promise<number | undefined> =>
  (await ask(rehearsal, (client) => client.cluster.call('GET /layout')))?.layout.replicas;

/** Resolves when every host is alive, in the layout, and all data has its replicas; says what is missing when that takes long. */
export const waitUntilHealthy = async (rehearsal: Rehearsal, say: (line: string) => void): Promise<void> => {
  const wanted = rehearsal.hosts.length;
  const start = Date.now();
  let [missing, said] = ['', ''];
  const look = async (): Promise<boolean> => {
    const found = await ask(rehearsal, async (client) => ({
      ...(await client.cluster.call('GET /health')),
      ...(await client.cluster.call('GET /layout')),
    }));
    const pending = found && findingsIn(found.health).find(({ code }) => holdsUpStart(code))?.text;
    if (found && !pending && found.health.hosts.alive >= wanted && found.layout.members.length >= wanted)
      return true;
    missing = found ? (pending ?? 'a host is missing from the layout') : 'no host answers';
    if (Date.now() - start > silentMs && missing !== said) {
      say(`Waiting: ${missing}`);
      said = missing;
    }
    return false;
  };
  const wait = healthyMaxMs / 1000;
  const text = () => `The cluster is not healthy after ${wait} s: ${missing}`;
  await pollUntil(look, { everyMs: pollMs, limit: { wait, text } });
};
