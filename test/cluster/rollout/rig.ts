/** Hosts with the real rollouts and job runner, on one set of tables. Their machines are models of `guard.sh` and of a reboot. */

import { layoutQuorums } from '../../../agent/cluster/loss/quorums.ts';
import { trialSeconds } from '../../../agent/cluster/rollout/limits.ts';
import { openRollouts } from '../../../agent/cluster/rollout/open-rollouts.ts';
import { fixedFormats } from '../../../agent/membership/formats.ts';
import { majorityOf } from '../../../agent/register/voters.ts';
import { ShoalError } from '../../../proto/error.ts';
import { fakeRuntime } from '../../fake/http.ts';
import { steadyTimers } from '../../fake/steady-time.ts';
import { fakeTables } from '../../fake/tables.ts';
import { layouts, testRing } from '../../table/network.ts';
import { until } from '../../until.ts';

export const [old, next] = ['1.9.0', '1.10.0'];
const { sleep, after } = steadyTimers;
/** Any file will do: the model of `inspect` does not read it. */
const path = import.meta.filename;

export const openRig = (t, size = 3) => {
  const hosts = Array.from({ length: size }, (_, at) => ({
    name: `h${at + 1}`,
    release: old,
    boots: 0,
    blockers: [],
    findings: [],
  }));
  const byId = (id) => hosts.find(({ name }) => name === id);
  const ring = testRing('h1', layouts([{ version: 1, hosts: hosts.map(({ name }) => name) }]), 4);
  const tables = fakeTables();
  const opened = new Map();
  const shared = {
    registers: (schema) =>
      opened.get(schema.name) ?? opened.set(schema.name, tables.registers(schema)).get(schema.name),
  };
  const memberOf = ({ name, release }) => ({ hostId: name, name, card: { version: release } });
  const packages = new Set();
  const content = {
    async write(_source, { user }) {
      packages.add(user);
      return { content: { user } };
    },
    read: ({ user }) => packages.has(user),
    release: async (_content, user) => packages.delete(user),
    keep() {},
    judgeBy() {},
  };
  let held: { hostId: string } | undefined;
  const maintenance = {
    current: () => held,
    refresh: async () => held,
    begin: async (hostId) => (held = { hostId }),
    end: async () => (held = undefined),
    unplaceableOn: async () => [],
    pinnedOn: async (id) => byId(id).pinned ?? [],
    movesOf: async (id) =>
      held?.hostId === id
        ? { goal: byId(id).goal ?? 'maintenance', servers: byId(id).servers ?? [] }
        : { goal: byId(id).goal ?? 'return', servers: [] },
  };

  const restart = async (host, release) => {
    rig.restarts.push(`${host.name} ${release}`);
    rig.kill(host);
    rig.downMax = Math.max(rig.downMax, hosts.filter(({ agent }) => !agent).length);
    await sleep(3_000);
    host.release = release;
    if (!host.isBroken || release === old) rig.boot(host);
  };
  const goBack = async (host, why) => {
    Object.assign(host.folder, { stage: 'returning', why });
    await restart(host, old);
    host.folder.stage = 'returned';
  };
  const install = async (host) => {
    const { folder } = host;
    folder.stage = 'installing';
    await restart(host, next);
    if (!host.agent) return goBack(host, 'it did not start');
    folder.stage = 'trial';
    after(trialSeconds * 1_000, () => folder.stage === 'trial' && goBack(host, 'it was not healthy'));
  };
  const machineOf = (host) => ({
    bootId: () => String(host.boots),
    blockers: async () => host.blockers,
    inspect: (_source, use) => use(rig.package, path),
    async prepare(rolloutId, _sha256, isStored) {
      await sleep(2_000);
      if (host.isFull || !isStored) throw new ShoalError('UNPROCESSABLE', 'No space left on device');
      host.folder = { rolloutId, stage: 'ready' };
    },
    prepared: () => host.folder && { ...host.folder },
    async guard(command) {
      if (command === 'begin') after(1_000, () => install(host));
      if (command === 'begin') host.folder.stage = 'installing';
      if (command === 'keep') host.folder.stage = 'kept';
      if (command === 'return') void goBack(host);
    },
    discard: async () => delete host.folder,
    async reboot() {
      if (host.isBroken) throw new ShoalError('UNPROCESSABLE', 'Failed to reboot');
      host.wasInMaintenance = held?.hostId === host.name;
      after(2_500, () => {
        host.boots++;
        restart(host, host.release);
      });
    },
  });

  const runtime = fakeRuntime();
  let isClosed = false;
  const rig = {
    hosts,
    log: runtime.records,
    packages,
    maintenance,
    package: { release: next, sha256: 'a' },
    restarts: [],
    downMax: 0,
    boot(host) {
      // A restart may be under way when the test ends, or when it boots the host itself. No agent may be left running.
      if (isClosed) return;
      rig.kill(host);
      const [handlers, routes, stopping] = [new Map(), new Map(), new AbortController()];
      const api = { serve: ({ name }, handler) => routes.set(name, handler) };
      const request = async (to, method, body) => {
        if (!byId(to).agent || stopping.signal.aborted) throw new ShoalError('UNREACHABLE', 'It is down');
        return byId(to).agent.handlers.get(method)(host.name, body);
      };
      host.isHeld = host.folder !== undefined;
      const rollouts = openRollouts({
        runtime,
        timers: steadyTimers,
        rpc: { request, handle: (method, handler) => handlers.set(method, handler) },
        members: {
          self: host.name,
          list: () => hosts.map(memberOf),
          get: (id) => memberOf(byId(id)),
          isReachable: (id) => byId(id)?.agent !== undefined,
        },
        layout: { describe: () => ({ members: hosts.map(memberOf) }) },
        maintenance,
        quorums: () => layoutQuorums(Object.assign(ring, { voters: () => majorityOf([]) })),
        askHealth: async () => ({ details: hosts.flatMap(({ findings }) => findings) }),
        tables: shared,
        formats: fixedFormats(),
        content,
        release: host.release,
        installation: machineOf(host),
        stopping: stopping.signal,
        releaseFormat: () => (host.isHeld = false),
        http: api,
        socket: api,
      });
      host.agent = { handlers, routes, stopping, rollouts };
      if (host.startMs) after(host.startMs, () => stopping.signal.aborted || rollouts.start());
      else rollouts.start();
    },
    kill(host) {
      host.agent?.stopping.abort();
      void host.agent?.rollouts.stop();
      host.agent = undefined;
    },
    /** Calls a route by its name, by default on the first host that is up. */
    call: async (name, host = hosts.find(({ agent }) => agent)) =>
      (await host.agent.routes.get(name)({ body: { path }, record() {} })).body.rollout,
    /** Waits until the rollout passes the check, and returns it. */
    until: (check, seconds = 900) =>
      until('the rollout passes the check', { withinMs: seconds * 1_000, everyMs: 1_000 }, async (saw) => {
        const rollout = await rig.call('showRollout');
        return check(rollout) ? rollout : saw(JSON.stringify(rollout));
      }),
    /** Also lets the job end. */
    async reach(wanted, seconds) {
      const rollout = await rig.until(({ state }) => state === wanted, seconds);
      await sleep(2_000);
      return rollout;
    },
    releases: () => hosts.map(({ release }) => release),
  };
  for (const host of hosts) rig.boot(host);
  t.teardown(() => {
    isClosed = true;
    hosts.forEach(rig.kill);
  });
  return rig;
};
