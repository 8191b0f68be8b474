/** The cluster under test: made of one host, grown by invites, hosts replaced for good; and how it says it is. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Layout } from '../../proto/rest/cluster/layout.ts';
import type { Health } from '../../proto/rest/cluster/upkeep.ts';
import { type AgentHost, current, makeHost } from '../agents/host.ts';
import type { FileSystem } from '../agents/loop-disk.ts';
import { type CloudUser, openUser } from './client.ts';
import { wasMachineBusy } from './machine-load.ts';
import { provider, type TestNetwork } from './network.ts';

export interface Town {
  /** Those that belong to the cluster, whether they run or not. */
  readonly hosts: readonly AgentHost[];
  readonly user: CloudUser;
  /** Invites and starts a new one. */
  grow(): Promise<AgentHost>;
  /** These hosts lose their power together, and stay off. Needs `fileSystems`. */
  cutPower(hosts: readonly AgentHost[]): Promise<void>;
  /** Called just before each power cut. */
  readonly beforeCut: (() => void)[];
  /** Killed and never seen again; the operator takes it off the roster. */
  lose(host: AgentHost): Promise<void>;
  /** Taken off the roster while it runs and users call it; killed a moment later. False: it may not go now. */
  expel(host: AgentHost): Promise<boolean>;
  /** All hosts know the same layout, and it has settled. */
  isSettled(): Promise<boolean>;
  /** Its share goes to the others, or comes back; resolves when the wish is known, not when anything has moved. */
  drain(host: AgentHost, isDrained: boolean): Promise<void>;
  /** Why it is not all green and fully replicated, as every host sees it; undefined when it is. */
  trouble(): Promise<string | undefined>;
  /** Resolves with the ms that it took; throws with the trouble that is left. */
  untilHealthy(withinMs: number): Promise<number>;
  close(): Promise<void>;
}

export interface TownSettings {
  readonly directory: string;
  readonly hosts: number;
  /** Of the hosts, in the order in which they join. Default: each has its own. */
  readonly zones?: readonly string[];
  readonly capacityBytes: number;
  /** Host 2 gets a disk of its own of this size. */
  readonly diskBytes: number | undefined;
  /** Every host gets such a disk, with these in turn. The power is cut after `init` and `join`, and when the cluster is up. */
  readonly fileSystems?: readonly FileSystem[];
  readonly hasClocks?: boolean;
  /** The hosts can have an external network. */
  readonly hasProvider?: boolean;
  /** The source tree that the hosts start from, if not this one. Its new cluster is synced instead of cut. */
  readonly release?: string;
  readonly signal?: AbortSignal;
}

const readyMsMax = 90_000;
const askMsMax = 5_000;
const cutMsMax = 60_000;
const attemptsMax = 10;
/** Of a host that was removed: long enough to meet its users, shorter than the 5 s within which all others must drop it. */
const lastBreathMs = 2_000;

/** Unlike `Promise.all`, it leaves nothing under way when it throws. */
const finishAll = (steps: Promise<void>[]) => Promise.allSettled(steps).then(() => Promise.all(steps));

export const openTown = async (
  network: TestNetwork,
  settings: TownSettings,
  ended: (host: AgentHost, how: string) => void,
): Promise<Town> => {
  const hosts: AgentHost[] = [];
  const made: AgentHost[] = [];
  let nextIndex = 1;
  let user: CloudUser;

  const { fileSystems, release = current } = settings;
  const beforeCut: Town['beforeCut'] = [];

  const make = async (): Promise<AgentHost> => {
    settings.signal?.throwIfAborted();
    const index = nextIndex++;
    const host = await makeHost(
      {
        index,
        place: await network.addHost(index),
        zone: settings.zones?.[index - 1] ?? `z${index}`,
        directory: settings.directory,
        capacityBytes: settings.capacityBytes,
        diskBytes: fileSystems || index === 2 ? settings.diskBytes : undefined,
        fileSystem: fileSystems?.[(index - 1) % fileSystems.length],
        hasClock: settings.hasClocks,
      },
      ended,
    );
    host.release = release;
    made.push(host);
    return host;
  };

  const cutPower = async (victims: readonly AgentHost[]): Promise<void> => {
    for (const listener of beforeCut) listener();
    // The drives stop first. Under processes that stand still, they would finish every flush.
    await finishAll(victims.map(async (host) => void (host.isDiskHung || (await host.hangDisk(cutMsMax)))));
    for (const host of victims) host.freeze();
    await finishAll(victims.map((host) => host.cutPower().then(() => network.reset(host.index))));
  };
  /** Earlier releases do not sync a new store. */
  const cutNew = async (victims: readonly AgentHost[]): Promise<void> => {
    if (release === current) await cutPower(victims);
    else for (const host of victims) await host.syncDisk();
  };

  /** After `init` or `join`. */
  const admit = async (host: AgentHost): Promise<void> => {
    if (fileSystems) await cutNew([host]);
    if (settings.hasProvider) {
      await network.addProvider(host.index);
      const file = join(host.dataDir, 'config.json');
      const config = JSON.parse(readFileSync(file, 'utf8'));
      config.network = { providers: [provider], dnsForwarders: [] };
      writeFileSync(file, JSON.stringify(config), { flush: true });
    }
    host.launch();
    hosts.push(host);
  };

  /** Asks one host after the other until one does it. */
  const anyone = async (
    what: string,
    method: string,
    path: string,
    wanted: readonly number[],
    body?: object,
    not?: AgentHost,
  ) => {
    let last = '';
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      for (const host of hosts.filter((one) => one !== not && one.isUp && !one.isPaused)) {
        const answer = await user.call(host, method, path, {
          ...(body ? { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } } : {}),
        });
        if (wanted.includes(answer.status)) return answer;
        last = `${host.name}: ${answer.status} ${answer.error || answer.body.toString().slice(0, 200)}`;
      }
      await sleep(1_000);
    }
    throw new Error(`Cannot ${what}: ${last}`);
  };

  const grow = async (): Promise<AgentHost> => {
    const host = await make();
    const invite = async (): Promise<string> => {
      const answer = await anyone('invite', 'POST', '/cluster/v1/invites', [201], { expiresInSeconds: 300 });
      return (JSON.parse(answer.body.toString()) as { invite: { token: string } }).invite.token;
    };
    let last: unknown;
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      try {
        await host.enter(release, 'join', await invite());
      } catch (thrown) {
        last = thrown;
        await sleep(1_000);
        continue;
      }
      await admit(host);
      return host;
    }
    throw new Error(`Cannot join ${host.name}: ${String(last)}`);
  };

  const troubleAt = async (host: AgentHost): Promise<string | undefined> => {
    if (!host.isUp || host.isPaused) return `${host.name} does not run`;
    const [told, laid] = await Promise.all(
      ['/cluster/v1/health', '/cluster/v1/layout'].map((path) =>
        user.call(host, 'GET', path, { timeoutMs: askMsMax }),
      ),
    );
    if (told?.status !== 200 || laid?.status !== 200)
      return `${host.name} does not say how it is: ${told?.status} ${told?.error}`;
    const { health } = JSON.parse(told.body.toString()) as { health: Health };
    const { layout } = JSON.parse(laid.body.toString()) as { layout: Layout };
    // No recovery can end this one while the machine that runs the test is really busy.
    const codes = new Set(health.details?.map(({ code }) => code));
    const isOnlyBusy = codes.size === 1 && codes.has('GUESTS_WAIT_FOR_CPU') && wasMachineBusy();
    if (health.status !== 'green' && !isOnlyBusy)
      return `${host.name} is ${health.status}: ${health.findings.join('; ')}`;
    if (health.hosts.alive !== hosts.length) return `${host.name} sees ${health.hosts.alive} hosts alive`;
    if (layout.members.length !== hosts.length || !layout.settled)
      return `${host.name} has a layout of ${layout.members.length} hosts${layout.settled ? '' : ', not settled'}`;
    if (layout.replicas !== Math.min(3, hosts.length)) return `${host.name} has ${layout.replicas} replicas`;
    return undefined;
  };
  const layoutAt = async (host: AgentHost): Promise<Layout | undefined> => {
    const answer = await user.call(host, 'GET', '/cluster/v1/layout', { timeoutMs: askMsMax });
    return answer.status === 200
      ? (JSON.parse(answer.body.toString()) as { layout: Layout }).layout
      : undefined;
  };
  const isSettled = async (): Promise<boolean> => {
    const layouts = await Promise.all(hosts.map(layoutAt));
    return layouts.every((each) => each?.settled && each.newest === layouts[0]?.newest);
  };
  const remove = async (host: AgentHost): Promise<void> =>
    void (await anyone(
      `remove ${host.name}`,
      'DELETE',
      `/cluster/v1/hosts/${host.hostId}`,
      [204],
      undefined,
      host,
    ));
  /** False: the live layouts need it now. */
  const mayRemove = async (host: AgentHost): Promise<boolean> => {
    const path = `/cluster/v1/hosts/${host.hostId}`;
    const answer = await anyone(`remove ${host.name}`, 'DELETE', path, [204, 409], undefined, host);
    return answer.status === 204;
  };
  /** Nobody calls it any more. */
  const forget = (host: AgentHost): void => {
    hosts.splice(hosts.indexOf(host), 1);
  };
  const trouble = async (): Promise<string | undefined> => {
    const all = await Promise.all(hosts.map(troubleAt));
    return all.find((one) => one !== undefined);
  };
  const untilHealthy = async (withinMs: number): Promise<number> => {
    const start = performance.now();
    for (;;) {
      const left = await trouble();
      if (left === undefined) return performance.now() - start;
      if (performance.now() - start > withinMs)
        throw new Error(`after ${Math.round(withinMs / 1_000)} s still not healthy: ${left}`);
      await sleep(500, undefined, { signal: settings.signal });
    }
  };

  const close = async (): Promise<void> => {
    await finishAll(made.map((host) => host.close()));
  };
  try {
    const first = await make();
    await first.enter(release, 'init', '--cluster', 'chaos');
    await admit(first);
    user = openUser(join(first.dataDir, 'clouds.yaml'));
    await first.start();
    while (hosts.length < settings.hosts) await (await grow()).start();
    await untilHealthy(readyMsMax);
    if (fileSystems) {
      await cutNew(hosts);
      await finishAll(hosts.map((host) => host.start()));
      await untilHealthy(readyMsMax);
    }
  } catch (thrown) {
    await close();
    throw thrown;
  }
  return {
    hosts,
    user,
    grow,
    cutPower,
    beforeCut,
    async lose(host) {
      await host.cutPower();
      forget(host);
      await remove(host);
      await network.removeHost(host.index);
    },
    async expel(host) {
      if (!(await mayRemove(host))) return false;
      await sleep(lastBreathMs);
      forget(host);
      await host.cutPower();
      await network.removeHost(host.index);
      return true;
    },
    isSettled,
    async drain(host, drained) {
      await anyone(`drain ${host.name}`, 'PATCH', `/cluster/v1/hosts/${host.hostId}`, [204], { drained });
    },
    trouble,
    untilHealthy,
    close,
  };
};
