/** Faults that leave a host half working. Each stands until health has named it, so nothing else may be broken meanwhile. */
import { globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { portsOf } from '../../agent/compose/host-config.ts';
import { minuteMs, secondMs } from '../../proto/units.ts';
import type { AgentHost } from '../agents/host.ts';
import { textOf } from '../agents/processes.ts';
import type { Prng } from '../sim/prng.ts';
import type { NemesisWorld } from './nemesis.ts';
import { portOf } from './network.ts';
import { servers } from './workloads/guests.ts';

export const diskFaults = ['slow disk', 'failing disk', 'hung disk', 'flipped bits'];
export const linkFaults = ['lossy link', 'one-way link', 'closed port', 'small MTU', 'lossy cable'];

/** A slow disk shows after twelve writes, and a bulk port's turn comes once a minute among five hosts. */
const noticedMsMax = 3 * minuteMs;
const flipsMax = 30;

/**
 * The store is a mapped file. A page that the disk does not deliver ends the agent, or blocks it outside any system call, and
 * its host is then dead instead of sick. An end by anything but SIGBUS fails the run anyway.
 */
const lacksPage = ({ isUp, pid }: AgentHost): boolean =>
  !isUp || textOf(`/proc/${pid}/syscall`).startsWith('-1 ');

export const grayFaults = (world: NemesisWorld, hold: (draw: Prng) => Promise<void>) => {
  const { town, network, history, signal, say, check } = world;
  const get = (host: AgentHost, path: string) =>
    town.user.call(host, 'GET', path, { timeoutMs: 10 * secondMs });
  const witnessOf = (hosts: readonly AgentHost[]) => town.hosts.find((host) => !hosts.includes(host));

  /** `look` gives what it has seen, and whether that is the expected thing. A miss is a violation, and the run goes on. */
  const expect = (
    what: string,
    look: () => Promise<readonly [isMet: boolean, seen: string]>,
    msMax = noticedMsMax,
  ) =>
    check('gray fault', async () => {
      for (const startMs = history.nowMs(); ; await sleep(secondMs, undefined, { signal })) {
        const [isMet, seen] = await look();
        const tookMs = history.nowMs() - startMs;
        if (isMet) return say(`After ${Math.round(tookMs / secondMs)} s ${what}: ${seen}`);
        if (tookMs > msMax) throw new Error(`expected that ${what}, but saw: ${seen}`);
      }
    });

  /** As a host tells it that has no part in the fault. */
  const expectFinding = (codes: readonly string[], hosts: readonly AgentHost[], mayBeDead = () => false) =>
    expect(`health names ${hosts.map(({ name }) => name).join(' and ')}`, async () => {
      const { status, body, error } = await get(witnessOf(hosts), '/cluster/v1/health');
      if (status !== 200) return [false, `${status} ${error}`];
      const { details } = JSON.parse(body.toString()).health;
      const found = details.find(
        ({ code, text }) =>
          (codes.includes(code) || (code === 'HOST_DEAD' && mayBeDead())) &&
          hosts.every(({ name }) => new RegExp(`\\b${name}\\b`).test(text)),
      );
      const seen = (found ? [found] : details).map(({ code, text }) => `${code} ${text}`);
      return [found !== undefined, seen.join('; ') || 'green'];
    });

  /** Call it as the fault begins. */
  const expectSteppingAside = async (host: AgentHost) => {
    await Promise.all([
      expect(`${host.name} is not ready`, async () => {
        const { status, body, error } = await get(host, '/cluster/v1/ready');
        const stack = status === 0 ? textOf(`/proc/${host.pid}/stack`).match(/\w+(?=\+)/g) : null;
        const seen = `${status} ${error || body}${stack ? `, in ${stack.join(' < ')}` : ''}`;
        return [status === 503 || (status === 0 && lacksPage(host)), seen];
      }),
      expectFinding(['HOST_SICK'], [host], () => lacksPage(host)),
      expect(
        `no guest is left on ${host.name}`,
        async () => {
          const { status, body, error } = await get(witnessOf([host]), `${servers}/detail?name=^writer-`);
          if (status !== 200) return [false, `${status} ${error}`];
          const places = JSON.parse(body.toString()).servers.map((server) => server['OS-EXT-SRV-ATTR:host']);
          return [places.every((name) => name && name !== host.name), `on ${places.join(', ')}`];
        },
        minuteMs,
      ),
    ]);
    await world.progress();
  };

  /** Drops the packets between the host and another that match, in nftables' words. */
  const badLink =
    (codes: readonly string[], matchOf: (draw: Prng) => string, isOneWay = false) =>
    async (host: AgentHost, draw: Prng): Promise<void> => {
      const ends = [host, draw.pick(town.hosts.filter((other) => other !== host))];
      const match = matchOf(draw);
      history.fault(`${ends[0].name} and ${ends[1].name} lose packets ${match}`);
      try {
        await network.drop(ends[0].index, ends[1].index, match);
        if (!isOneWay) await network.drop(ends[1].index, ends[0].index, match);
        await Promise.all([hold(draw), expectFinding(codes, ends)]);
      } finally {
        for (const { index } of ends) await network.pass(index);
      }
    };
  const { peer, bulk } = portsOf({ port: portOf });

  return {
    async 'lossy cable'(host: AgentHost, draw: Prng) {
      const half = 'numgen random mod 2 0';
      try {
        for (const { index } of town.hosts.filter((other) => other !== host)) {
          await network.drop(host.index, index, half);
          await network.drop(index, host.index, half);
        }
        await Promise.all([hold(draw), expectFinding(['LINK_LOSSY'], [host])]);
      } finally {
        for (const { index } of town.hosts) await network.pass(index);
      }
    },
    async 'slow disk'(host: AgentHost, draw: Prng) {
      await host.setDisk('slow');
      await Promise.all([hold(draw), expectFinding(['DISK_SLOW'], [host])]);
      await host.setDisk('well');
    },
    /** A file system that has seen such errors works again only after a reboot. */
    async 'failing disk'(host: AgentHost) {
      await host.setDisk('failing');
      await expectSteppingAside(host).finally(() => town.cutPower([host]));
      host.launch();
    },
    /** The same agent must recover. */
    async 'hung disk'(host: AgentHost) {
      await host.hangDisk(4 * noticedMsMax);
      await expectSteppingAside(host).finally(() => host.setDisk('well'));
      await expect(`${host.name} is ready again`, async () => {
        const { status, body, error } = await get(host, '/cluster/v1/ready');
        return [status === 200, `${status} ${error || body}`];
      });
    },
    /** In free space and in rows alike. The round's checks would show a wrong byte or listing that has spread. */
    async 'flipped bits'(host: AgentHost, draw: Prng) {
      await host.stop();
      const path = join(host.dataDir, 'rows/data.mdb');
      const bytes = readFileSync(path);
      for (let flips = 0; flips < flipsMax; flips++) bytes[draw.int(bytes.length)] ^= 1 << draw.int(8);
      writeFileSync(path, bytes, { flush: true });
      await host.start();
      await town.untilHealthy(noticedMsMax);
      const aside = globSync(join(host.dataDir, 'rows.*.old'));
      say(`${host.name} has ${aside.length > 0 ? 'copied its metadata again' : 'kept its metadata'}`);
      for (const folder of aside) rmSync(folder, { recursive: true });
    },
    'lossy link': badLink(['LINK_LOSSY', 'LINK_BROKEN'], () => 'numgen random mod 100 < 40'),
    'one-way link': badLink(['LINK_BROKEN'], () => '', true),
    'closed port': badLink(['LINK_BROKEN'], (draw) => draw.pick([`tcp dport ${peer}`, `tcp dport ${bulk}`])),
    'small MTU': badLink(['LINK_DROPS_LARGE_PACKETS'], () => 'meta length > 1400'),
  };
};
