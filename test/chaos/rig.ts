/** What every run has: a cluster of real agents, its network, the history, and the violations found so far. */
import { join } from 'node:path';
import { GiB, MiB } from '../../proto/units.ts';
import { takePorts } from '../ports.ts';
import { prng } from '../sim/prng.ts';
import { openApi } from './api.ts';
import type { Violation } from './check.ts';
import { openHistory } from './history.ts';
import { namespacesMissing, openLoopback, openNamespaces } from './network.ts';
import { openTown, type TownSettings } from './town.ts';

export interface RigOptions
  extends Pick<TownSettings, 'hosts' | 'zones' | 'fileSystems' | 'hasClocks' | 'hasProvider' | 'release'> {
  readonly seed: number;
  /** Ends the run early, without a verdict. */
  readonly signal?: AbortSignal;
  readonly say?: (line: string) => void;
}

export type Rig = Awaited<ReturnType<typeof openRig>>;

/** Chunks leave 1 GiB free (agent/chunk/limits.ts), and health warns 1 GiB before that. The run may store the rest. */
const memoryDiskBytes = 2 * GiB + 700 * MiB;
const loopDiskBytes = 6 * GiB;
const capacityBytes = 20 * GiB;
/** Ten a host; hosts that replace others take new ones. */
const loopbackPorts = 190;

export const openRig = async (cleanup: AsyncDisposableStack, directory: string, options: RigOptions) => {
  const { seed, say = () => {}, signal = new AbortController().signal } = options;
  const missing = await namespacesMissing();
  if (missing) say(`No links are cut: ${missing}`);
  const network = missing ? openLoopback(await takePorts(loopbackPorts)) : await openNamespaces();
  cleanup.defer(() => network.close());
  const history = openHistory(join(directory, 'history.jsonl'));
  cleanup.defer(() => history.close());
  const violations: Violation[] = [];
  const violate = (about: string, what: string, atMs = history.nowMs()): void => {
    violations.push({ about, what, atMs });
    say(`VIOLATION at ${Math.round(atMs / 1_000)} s, ${about}: ${what}`);
  };

  const diskBytes = options.fileSystems ? loopDiskBytes : memoryDiskBytes;
  const town = await openTown(
    network,
    { ...options, directory, capacityBytes, diskBytes: missing ? undefined : diskBytes },
    (host, how) => {
      history.fault(`${host.name} ENDED BY ITSELF: ${how}`);
      violate(host.name, `its agent ended by itself (${how}), see ${host.logFile}`);
      // As its init system would.
      setTimeout(() => host.launch(), 1_000);
    },
  );
  cleanup.defer(() => town.close());
  if (network.slowing) say(`Slow links are made by ${network.slowing}`);
  say(`${options.hosts} hosts are up in ${directory}, seed ${seed}`);
  history.begin();
  const chance = prng(seed);
  return {
    directory,
    network,
    town,
    history,
    chance,
    api: openApi(town, chance.fork(), signal),
    signal,
    say,
    violations,
    violate,
    /** Records an error of `step` as a violation, unless the run was interrupted. */
    async check<T>(about: string, step: () => Promise<T>): Promise<T | undefined> {
      try {
        return await step();
      } catch (error) {
        if (!signal.aborted) violate(about, error.message);
        return undefined;
      }
    },
  };
};
