/** Real agents with production timeouts, each in a network namespace, in three zones on one bridge. Needs root. */
import { execFileSync, spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { availableParallelism, constants, setPriority, tmpdir } from 'node:os';
import { join } from 'node:path';
import { mapLimit } from '../../agent/base/map-limit.ts';
import { GiB, minuteMs, secondMs } from '../../proto/units.ts';
import { type AgentHost, current, makeHost, type Place } from '../agents/host.ts';
import { type Answered, type CloudUser, openUser } from '../chaos/client.ts';
import { openNamespaces } from '../chaos/network.ts';
import { until } from '../until.ts';

const waitMsMax = 10 * minuteMs;
const reportEveryMs = 20 * secondMs;
/** Each health check asks every host. */
const healthPausePerHostMs = 250;
const zoneCount = 3;

export interface LanCluster extends AsyncDisposable {
  readonly hosts: readonly AgentHost[];
  readonly first: AgentHost;
  readonly user: CloudUser;
  /** The hosts by zone. The first host is in the second zone. */
  readonly zones: readonly (readonly AgentHost[])[];
  /** Agents that ended by themselves. */
  readonly crashes: readonly string[];
  /** Pulls the cable first, so that the others get no reset. */
  cutPower(host: AgentHost): Promise<void>;
  /** Both resolve when the agent listens. */
  powerOn(host: AgentHost): Promise<void>;
  start(host: AgentHost): Promise<void>;
  untilReady(host: AgentHost): Promise<void>;
  untilGreen(): Promise<void>;
}

export const report = (line: string): void =>
  console.log(`${String(Math.round(performance.now() / secondMs)).padStart(4)} s  ${line}`);

/** Repeats `trouble` until it finds none, and reports now and then what it finds. */
export const untilNo = async (trouble: () => Promise<string | undefined>, everyMs: number): Promise<void> => {
  let reportedMs = performance.now();
  const look = async (saw) => {
    const found = await trouble();
    saw(found);
    if (found !== undefined && performance.now() - reportedMs >= reportEveryMs) {
      reportedMs = performance.now();
      report(`waiting: ${found.slice(0, 300)}`);
    }
    return found === undefined;
  };
  await until('no trouble', { withinMs: waitMsMax, everyMs }, look);
};

const ipIn = ({ prefix: [program = '', ...prefix] }: Place, commands: readonly string[]): void =>
  void execFileSync(program, [...prefix, 'ip', '-batch', '-'], { input: `${commands.join('\n')}\n` });

const macOf = ({ address }: Place): string =>
  `02:00:00:00:00:${Number(address.split('.')[3]).toString(16).padStart(2, '0')}`;

/** All namespaces share the kernel's 1,024 ARP entries, which 33 hosts use up. Permanent entries do not count. */
const staticArp = (places: readonly Place[]): string[] =>
  places.map((other) => `neigh replace ${other.address} lladdr ${macOf(other)} dev eth0 nud permanent`);

/** All hosts but the first join at the same time with one token, and then start, one for each core at a time. */
export const startLanCluster = async (size: number): Promise<LanCluster> => {
  await using parts = new AsyncDisposableStack();
  const kept = process.env.SHOAL_BENCH_KEEP;
  const directory = await mkdtemp(join(kept ?? tmpdir(), 'shoal-bench-hosts-'));
  if (!kept) parts.defer(() => rm(directory, { recursive: true, force: true }));
  const network = await openNamespaces();
  parts.defer(network.close);

  const crashes: string[] = [];
  const crashed = ({ name }: AgentHost, how: string): void => {
    crashes.push(name);
    report(`${name} ended by itself: ${how}`);
  };
  const places = new Map<AgentHost, Place>();
  for (let index = 1; index <= size; index++) {
    const place = await network.addHost(index);
    const settings = { index, directory, place, capacityBytes: 10 * GiB, commandMs: waitMsMax };
    const host = await makeHost({ ...settings, profile: 'lan', zone: `zone-${index % zoneCount}` }, crashed);
    parts.defer(host.close);
    places.set(host, place);
  }
  const plugIn = (place: Place): void =>
    ipIn(place, [`link set eth0 address ${macOf(place)} up`, ...staticArp([...places.values()])]);
  places.forEach(plugIn);

  const hosts = [...places.keys()];
  const [first, ...others] = hosts as [AgentHost, ...AgentHost[]];
  await first.enter(current, 'init');
  first.launch();
  const user = openUser(join(first.dataDir, 'clouds.yaml'));

  const askReady = (host: AgentHost): Promise<Answered> => {
    if (!host.isUp) throw new Error(`${host.name} does not run`);
    return user.call(host, 'GET', '/cluster/v1/ready', { token: '' });
  };
  const untilReady = (host: AgentHost): Promise<void> =>
    untilNo(async () => {
      const { status, body, error } = await askReady(host);
      return status === 200 ? undefined : `${host.name} is not ready: ${error || body}`;
    }, 200);
  /** On a real host a starting agent has the CPU to itself. Here it would get a 24th of a core, and take minutes. */
  const start = async (host: AgentHost): Promise<void> => {
    host.launch();
    setPriority(Number(host.pid), constants.priority.PRIORITY_ABOVE_NORMAL);
    await untilNo(
      async () => ((await askReady(host)).status === 0 ? `${host.name} does not listen` : undefined),
      200,
    );
    // Each thread has a priority of its own, and one may have ended by now.
    spawnSync('renice', ['--priority', '0', '--pid', ...readdirSync(`/proc/${host.pid}/task`)]);
  };
  const untilGreen = (): Promise<void> =>
    untilNo(async () => {
      const { status, body, error } = await user.call(first, 'GET', '/cluster/v1/health');
      if (status !== 200) return `health answers ${status} ${error}`;
      const { health } = JSON.parse(String(body));
      if (health.status !== 'green' || health.hosts.alive < size)
        return `${health.status}, ${health.hosts.alive} alive: ${health.findings.join('; ')}`;
      const answer = await user.call(first, 'GET', '/cluster/v1/layout');
      const layout = answer.status === 200 ? JSON.parse(String(answer.body)).layout : undefined;
      return layout?.settled && layout.members.length === size ? undefined : 'the layout has not settled';
    }, size * healthPausePerHostMs);

  await untilReady(first);
  const invited = await user.call(first, 'POST', '/cluster/v1/invites', {
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ uses: others.length }),
  });
  if (invited.status !== 201) throw new Error(`Cannot invite: ${invited.status} ${invited.error}`);
  report(`${others.length} hosts join with one token`);
  await Promise.all(
    others.map((host) =>
      host.enter(current, 'join', JSON.parse(String(invited.body)).invite.token, '--wait'),
    ),
  );
  report('all have joined, and start');
  await mapLimit(others, availableParallelism(), start);
  report('all have started');
  for (const host of others) await untilReady(host);
  report('all are ready');

  const running = parts.move();
  return {
    ...{ hosts, first, user, crashes, start, untilReady, untilGreen },
    zones: Array.from({ length: zoneCount }, (_, zone) =>
      hosts.filter(({ index }) => index % zoneCount === zone),
    ),
    async cutPower(host) {
      ipIn(places.get(host) as Place, ['link set eth0 down']);
      await host.kill();
    },
    powerOn(host) {
      plugIn(places.get(host) as Place);
      return start(host);
    },
    [Symbol.asyncDispose]: () => running.disposeAsync(),
  };
};
