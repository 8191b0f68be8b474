/** Uploads through random hosts, and the check that everything acknowledged is still there. */
import { createHash, randomBytes, randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { mapLimit } from '../../agent/base/map-limit.ts';
import { KiB } from '../../proto/units.ts';
import type { AgentHost } from '../agents/host.ts';
import { type LanCluster, report, untilNo } from './lan-cluster.ts';

const containers = ['a', 'b', 'c', 'd'];
/** One is stored in its row, the other as a chunk. */
const sizes = [2 * KiB, 100 * KiB];
const pauseMs = 500;
const readsAtOnce = 8;

const digestOf = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex');

export interface Load {
  /** Hosts that a load balancer would send requests to. */
  readonly serving: Set<AgentHost>;
  /** Uploads while `work` runs. Resolves with the paths that were acknowledged, and the number of failures. */
  during(work: () => Promise<void>): Promise<{ acknowledged: string[]; failed: number }>;
  /** Reads every acknowledged object back. Throws if one is missing or wrong. Resolves with their number. */
  checkObjects(): Promise<number>;
  /** Waits until the journal, read through a random host, has an event for each path. */
  checkEvents(paths: readonly string[]): Promise<void>;
}

export const openLoad = async ({ hosts, first, user }: LanCluster): Promise<Load> => {
  const serving = new Set(hosts);
  const digests = new Map<string, string>();
  let uploads = 0;
  const anyHost = (): AgentHost => [...serving][randomInt(serving.size)] ?? first;
  for (const container of containers)
    await untilNo(async () => {
      const { status } = await user.object(first, 'PUT', container);
      return status === 201 || status === 202 ? undefined : `creating a container answers ${status}`;
    }, pauseMs);

  const checkObject = ([path, digest]: [string, string]): Promise<void> =>
    untilNo(async () => {
      const { status, body, error } = await user.object(anyHost(), 'GET', path);
      if (status === 404 || (status === 200 && digestOf(body) !== digest))
        throw new Error(`The acknowledged object ${path} is ${status === 404 ? 'lost' : 'wrong'}`);
      return status === 200 ? undefined : `${path} answers ${status} ${error || body}`;
    }, pauseMs);

  const eventTargets = async (): Promise<Set<string>> => {
    const [host, targets] = [anyHost(), new Set<string>()];
    for (let query = ''; ;) {
      const { status, body } = await user.call(host, 'GET', `/cluster/v1/events?limit=1000${query}`);
      if (status !== 200) return targets;
      const { events, previous } = JSON.parse(String(body));
      for (const { target } of events) targets.add(target.split('/').slice(-2).join('/'));
      if (!previous) return targets;
      query = `&before=${previous}`;
    }
  };

  return {
    serving,
    async during(work) {
      const outcome = { acknowledged: [] as string[], failed: 0 };
      let isOver = false;
      const upload = async (container: string): Promise<void> => {
        for (; !isOver; await sleep(pauseMs)) {
          const path = `${container}/${uploads++}`;
          const body = randomBytes(sizes[randomInt(sizes.length)] ?? 0);
          const host = anyHost();
          const answer = await user.object(host, 'PUT', path, { body });
          if (answer.status === 201) {
            digests.set(path, digestOf(body));
            outcome.acknowledged.push(path);
          } else {
            outcome.failed++;
            const where = serving.has(host) ? host.name : `${host.name}, now out of service,`;
            report(
              `${where} failed ${path} of ${body.length} bytes: ${answer.status} ${answer.error || answer.body}`,
            );
          }
        }
      };
      const working = work().finally(() => {
        isOver = true;
      });
      await Promise.all([working, ...containers.map(upload)]);
      return outcome;
    },
    checkObjects: async () => (await mapLimit(digests, readsAtOnce, checkObject)).length,
    checkEvents: (paths) =>
      untilNo(async () => {
        const targets = await eventTargets();
        const missing = paths.filter((path) => !targets.has(path));
        return missing.length === 0 ? undefined : `the journal lacks ${missing.length} uploads: ${missing}`;
      }, 4 * pauseMs),
  };
};
