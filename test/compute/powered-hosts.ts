/** Hosts of `cloud.ts` on simulated time, which can be powered off and booted, and whose guests use CPU. */
import { ShoalError } from '../../proto/error.ts';
import { fakeRuntime } from '../fake/http.ts';
import { fakeHypervisor } from '../fake/hypervisor.ts';
import { startCloud } from './cloud.ts';
import { openTime } from './time.ts';

const headers = { 'openstack-api-version': 'compute 2.80' };
const cpus = 2;

/** `body` gets the world. Each host has two CPUs, and room for `vcpus` servers. */
export const withHosts = (body) => async (t) => {
  const time = openTime();
  const { clock, timers } = time;
  const cloud = await startCloud(t);
  const hosts = {};
  /** By server id. */
  const guests = new Map();
  /** What the guests and hosts did, in order. */
  const story = [];
  const tell = (what) => story.push({ what, atMs: clock.monotonicMs() });
  const world = { cloud, hosts, story, settings: {}, sleep: timers.sleep, hasQuorum: true };
  world.runtime = () => ({ ...fakeRuntime(), clock, timers });
  const runningOn = ({ machines }) => [...machines].filter(([, { power }]) => power === 'running');
  const needOn = (host) => runningOn(host).reduce((sum, [id]) => sum + (guests.get(id)?.need ?? 0), 0);

  const hypervisorOf = (host) => {
    const fabric = { plug: async () => undefined, unplug: async () => undefined };
    const fake = fakeHypervisor(host.machines, fabric, {
      nowMs: clock.monotonicMs,
      soon: (work) => timers.after(0, work),
    });
    const { setPower } = fake;
    fake.setPower = async (id, power, { graceMs = 0, isForced, signal } = {}) => {
      const [guest, before] = [guests.get(id), host.machines.get(id)?.power];
      if (guest && power === 'stopped' && before === 'running' && !isForced) {
        tell(`${guest.name} shuts down`);
        await timers.sleep(guest.isStuck ? 1e9 : Math.min(graceMs, guest.shutdownMs ?? 3_000), signal);
      }
      await setPower(id, power);
      if (guest && power === 'running' && before === 'stopped') tell(`${guest.name} boots`);
    };
    const counters = new Map();
    fake.diagnose = async (id) => {
      const { atMs = clock.monotonicMs(), ran = 0, waited = 0 } = counters.get(id) ?? {};
      const wanted = ((guests.get(id)?.need ?? 0) * (clock.monotonicMs() - atMs)) / 1_000;
      const served = wanted * Math.min(1, cpus / needOn(host));
      const now = { atMs: clock.monotonicMs(), ran: ran + served, waited: waited + wanted - served };
      counters.set(id, now);
      return {
        uptimeSeconds: 1,
        residentMiB: 1,
        cpuSeconds: [now.ran],
        stealSeconds: [now.waited],
        disks: [],
      };
    };
    return fake;
  };

  /** Without `isBoot`, only the agent starts again. */
  world.start = async (name, { vcpus = 8, isBoot = true, hold = undefined } = {}) => {
    hosts[name] ??= { name, vcpus, machines: new Map(), boots: 0 };
    const host = hosts[name];
    if (isBoot) Object.assign(host, { boots: host.boots + 1, bootMs: clock.monotonicMs() });
    let [busySeconds, readAtMs] = [0, clock.monotonicMs()];
    const failing = (table) =>
      Object.fromEntries(
        Object.entries(table).map(([call, work]) => [
          call,
          (...args) =>
            world.hasQuorum ? work(...args) : Promise.reject(new ShoalError('QUORUM_MISSED', 'None')),
        ]),
      );
    host.agent = await cloud.addHost(name, {
      ...{ keyValue: host.agent?.keyValue, directory: host.agent?.directory, hasFabric: true },
      zone: name,
      hold,
      formats: world.formats,
      runtime: world.runtime(),
      capacity: { vcpus: host.vcpus, memoryMiB: 4_096, diskGiB: 100 },
      hypervisor: hypervisorOf(host),
      load: () => world.settings,
      power: {
        bootId: `${name} ${host.boots}`,
        uptimeMs: () => clock.monotonicMs() - host.bootMs,
        async powerOff() {
          if (host.staysOn) throw new Error('No way to power off');
          tell(`${name} powers off`);
          void world.cutPower(name);
        },
      },
      async readHost() {
        busySeconds += (Math.min(cpus, needOn(host)) * (clock.monotonicMs() - readAtMs)) / 1_000;
        readAtMs = clock.monotonicMs();
        return { size: { cpu: cpus, memory: 8_192 }, busySeconds, memoryWaitSeconds: 0, usedMiB: 0 };
      },
      through(part, kind) {
        if (kind === 'tables') return { ...part, registers: (schema) => failing(part.registers(schema)) };
        if (kind === 'rpc')
          return {
            ...part,
            request: (to, method, ...rest) =>
              world.isOld?.(to) && /load|powerState|haveStarted/.test(method)
                ? Promise.reject(new ShoalError('NOT_IMPLEMENTED', method))
                : part.request(to, method, ...rest),
          };
        if (kind !== 'http') return part;
        // Time stands still while a request is in a socket, and passes while its handler runs.
        const counted = (handler) => (request) => {
          time.travel(-1);
          return Promise.try(handler, request).finally(() => time.travel(1));
        };
        return { ...part, serve: (route, handler) => part.serve(route, counted(handler)) };
      },
    });
    host.isUp = true;
    return host;
  };
  world.cutPower = async (name) => {
    const host = hosts[name];
    host.isUp = false;
    for (const machine of host.machines.values()) machine.power = 'stopped';
    // The agent gets no time to park its lease.
    delete host.machines.permits;
    await host.agent.kill();
  };
  world.until = async (what, holds, withinMs = 120_000) => {
    for (const endMs = clock.monotonicMs() + withinMs; !(await holds()); await timers.sleep(500))
      if (clock.monotonicMs() > endMs) throw new Error(`Not ${what}: ${world.told().join(', ')}`);
  };
  world.told = (pattern = /./) => story.map(({ what }) => what).filter((what) => pattern.test(what));
  world.timeOf = (what) => story.find((entry) => entry.what === what)?.atMs;
  world.nowMs = clock.monotonicMs;
  world.call = (method, path, body, token = 'member:p1') => {
    time.travel(1);
    const { agent } = Object.values(hosts).find(({ isUp }) => isUp);
    return agent.call(method, `/v2.1${path}`, { body, token, headers }).finally(() => time.travel(-1));
  };
  world.record = ({ id, projectId }) => cloud.records.servers.get(projectId, id);
  world.hostOf = async (guest) => {
    const { host } = await world.record(guest);
    return Object.values(hosts).find(({ agent }) => agent.id === host)?.name;
  };
  /** Resolves when it runs or has failed. */
  world.create = async (name, host, { projectId = 'p1', priority, metadata, ...behaviour } = {}) => {
    const server = {
      ...{ name, imageRef: cloud.image.id, flavorRef: '42', networks: 'none' },
      ...(host && { availability_zone: host }),
      metadata: { ...metadata, ...(priority !== undefined && { 'shoal:priority': String(priority) }) },
    };
    const answer = await world.call('POST', '/servers', { server }, `member:${projectId}`);
    if (answer.status !== 202) throw new Error(answer.text);
    const guest = { id: answer.body.server.id, name, projectId, ...behaviour };
    await world.until(`${name} built`, async () => (await world.record(guest)).vmState !== 'building');
    guests.set(guest.id, guest);
    return guest;
  };

  await time.run(async () => {
    try {
      await body(t, world);
    } finally {
      await Promise.all(Object.values(hosts).map(({ agent }) => agent.kill()));
    }
  });
};
