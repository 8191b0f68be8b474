/** A cluster of one real host that was filled while it was stopped. */
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { stopAgent } from '../../cli/dev/agent-process.ts';
import { openRehearsal, type RehearsalHost } from '../../cli/dev/rehearsal.ts';
import { minuteMs, secondMs } from '../../proto/units.ts';
import type { Cluster } from './cluster.ts';
import { fillHost } from './fill/fill-host.ts';

export const secondsOf = async (work: () => Promise<unknown>): Promise<number> => {
  const startMs = performance.now();
  await work();
  return (performance.now() - startMs) / secondMs;
};

export const json = async (cluster: Cluster, ...words: string[]) =>
  JSON.parse(await cluster.shoal(...words, '--output', 'json'));

/** Of repair or scrub, by host name. Null while that host does not answer. */
export const stateOf = async (cluster: Cluster, what: 'repair' | 'scrub', host: RehearsalHost) =>
  (await cluster.operator(`/${what}`)).hosts.find(({ name }) => name === host.name)?.state ?? null;

/** Of the scrub that starts with the agent: until its end, or for `secondsMax`. */
export const scrubbedPerSecond = async (
  cluster: Cluster,
  host: RehearsalHost,
  secondsMax: number,
): Promise<number> => {
  for (const endMs = Date.now() + secondsMax * secondMs; ; await sleep(secondMs / 2)) {
    const state = await stateOf(cluster, 'scrub', host);
    // The host has scrubbed once already, when it was empty.
    const { chunks, damaged, startedAtMs, endedAtMs } = state.lastPass?.chunks > 0 ? state.lastPass : state;
    if (damaged > 0) throw new Error(`scrub found ${damaged} of the filled chunks damaged`);
    if (chunks === 0 && Date.now() > endMs + minuteMs) throw new Error('scrub has read nothing');
    if (endedAtMs || (chunks > 0 && Date.now() > endMs))
      return (chunks * secondMs) / Math.max(1, (endedAtMs ?? Date.now()) - startedAtMs);
  }
};

/** Leaves it stopped. */
export const fillFirstHost = async (
  cluster: Cluster,
  count: number,
  chunkBytes: number,
  perContainer?: number,
): Promise<RehearsalHost> => {
  const [host] = openRehearsal(dirname(cluster.directories[0])).hosts;
  const [{ hostId }] = await json(cluster, 'dev', 'status');
  await stopAgent(host);
  await fillHost(host.dataDir, {
    count,
    chunkBytes,
    perContainer,
    stamp: { wallMs: Date.now(), count: 0, host: hostId },
  });
  return host;
};
