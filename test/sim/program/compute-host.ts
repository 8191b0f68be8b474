/**
 * An agent with the real tables, reconciler, lease, failover and moves. Its machines, disks and ports are models that
 * outlive it, and each call to them takes time. Heartbeats stand in for gossip, so hosts disagree about who is up.
 */
import { openClaims } from '../../../agent/compute/host/claims.ts';
import { openHostCalls } from '../../../agent/compute/host/host-calls.ts';
import { vitalsOf } from '../../../agent/compute/host/host-room.ts';
import { openHost } from '../../../agent/compute/host/open-host.ts';
import { openPromises } from '../../../agent/compute/place/promises.ts';
import { openRecords } from '../../../agent/compute/records.ts';
import { fixedFormats } from '../../../agent/membership/formats.ts';
import { fakeHypervisor } from '../../fake/hypervisor.ts';
import type { Host } from '../node.ts';
import { simPeer } from '../peer.ts';
import { shellRuntime } from '../shell-runtime.ts';
import { soundParts } from './cluster-host.ts';
import { tableHost } from './table-host.ts';

const heartbeatMs = 2_000;

const heartbeats = (host: Host, { gossip, runtime, everyone, vitals, isDraining }) => {
  const heard = new Map(everyone.map((id) => [id, { atMs: host.nowMs() }]));
  const beat = () => {
    const news = { vitals: { ...vitals(), atMs: host.wallMs() }, isDraining: isDraining() };
    heard.set(host.id, { ...news, atMs: Infinity });
    gossip.publish('heartbeat', news);
    runtime.timers.after(heartbeatMs, beat);
  };
  gossip.subscribe('heartbeat', (from, news) => heard.set(from, { ...news, atMs: host.nowMs() }));
  beat();
  const get = (hostId) => {
    const { atMs, vitals, isDraining } = heard.get(hostId) ?? {};
    const silentMs = host.nowMs() - atMs;
    const up = isDraining ? 'draining' : 'alive';
    return atMs === undefined
      ? undefined
      : {
          hostId,
          name: hostId,
          vitals,
          state: silentMs < 5_000 ? up : silentMs < 9_000 ? 'suspect' : 'dead',
        };
  };
  return {
    self: host.id,
    get,
    list: () => everyone.map(get),
    isReachable: (id) => get(id)?.state !== 'dead',
  };
};

/** The named methods wait before they act, so that the agent may die or stall there. */
const slowed = (subject, names, wait, after = () => {}) => ({
  ...subject,
  ...Object.fromEntries(
    names.map((name) => [
      name,
      (...values) =>
        wait()
          .then(() => subject[name](...values))
          .finally(after),
    ]),
  ),
});

/** `machine` is what survives the agent: `guests`, `claims`, `disks` and `isDraining`. */
export const computeHost = (host: Host, { everyone, machine, ports, capacity, check, plantBug }) => {
  const { world, random } = host;
  const watch = (level, message, fields) => {
    if (level === 'error' || fields.error instanceof TypeError)
      world.fail(fields.error ?? new Error(message));
    if (level === 'warn' || level === 'info')
      world.tell(host.id, message, fields.server ?? '', fields.reason ?? `${fields.error ?? ''}`);
  };
  const layout = {
    everyone,
    versions: [{ version: 1, hosts: everyone }],
    partitionCount: 2,
    life: machine.life,
  };
  const storage = tableHost(host, {
    ...layout,
    parts: { ...soundParts, tableSettings: {} },
    watch: () => {},
  });
  const { tables: opened } = storage.calls;
  const tables = {
    keysLed: opened.keysLed,
    rows: opened.rows,
    registers: (schema) => opened.registers({ ...schema, wide: false }),
  };
  const peer = simPeer(
    Object.create(host, { send: { value: (to, message) => host.send(to, { compute: message }) } }),
    everyone,
  );
  const runtime = shellRuntime(host, watch);
  const wait = () =>
    runtime.timers.sleep(random.chance(0.01) ? random.between(0, 3_000) : random.exponential(10));
  const claims = slowed(openClaims(machine.claims), ['take', 'release'], wait);
  const vitals = () => vitalsOf(claims, capacity, { name: 'model' });
  const members = heartbeats(host, {
    ...peer,
    runtime,
    everyone,
    vitals,
    isDraining: () => machine.isDraining,
  });

  const model = fakeHypervisor(machine.guests, undefined, {
    nowMs: host.nowMs,
    soon: (work) => runtime.timers.after(0, work),
  });
  model.onStep = (step) => (step === 'send' ? runtime.timers.sleep(random.exponential(2_000)) : undefined);
  const hypervisor = {
    ...slowed(
      model,
      ['define', 'setPower', 'destroy', 'defineTwin', 'awaitMemory', 'sendMemory', 'receiveMemory'],
      wait,
      check,
    ),
    guard: { ...model.guard, setPermits: (permits) => model.guard.setPermits(permits).then(check) },
  };
  const disks = {
    ...slowed(machine.disks, ['create', 'export', 'release'], wait),
    // A host that is cut off does not learn that it lost a disk, so nothing may rely on that.
    exports: () => machine.disks.exports().map((status) => ({ ...status, state: 'serving' })),
    onChange: () => () => {},
  };
  const records = openRecords(tables);
  const parts = plantBug({
    ...{ runtime, tables, records, members, claims, disks, hypervisor, rpc: peer.rpc, bulk: peer.bulk },
    ports: slowed(ports, ['rebind', 'prepareMove'], wait),
    hosts: openHostCalls(peer.rpc),
    promises: openPromises({ clock: runtime.clock, members }),
    placer: {
      rulesFor: async () => ({ zone: null }),
      reserve: async (_, [best]) => best,
      release: async () => {},
    },
    formats: fixedFormats(),
    capacity: () => capacity,
    imageFiles: { prune: async () => {} },
    baseImages: { release: async () => {} },
    journal: { append() {} },
  });
  const compute = openHost(parts, parts.hypervisor);
  compute.start();
  return {
    ...{ compute, records, hosts: parts.hosts },
    handleMessage: (from, message) =>
      message.compute ? peer.handleMessage(from, message.compute) : storage.handleMessage(from, message),
  };
};
