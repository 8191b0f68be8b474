/** Three hosts of `../cloud.ts` on simulated time, which can crash, lose power, be overloaded and have a failing driver. */
import { ShoalError } from '../../../proto/error.ts';
import { fakeHypervisor } from '../../fake/hypervisor.ts';
import { callApi, startCloud } from '../cloud.ts';

const hostNames = ['a', 'b', 'c'];
const headers = { 'OpenStack-API-Version': 'compute 2.93, volume 3.66' };
/** Gossip takes this long to call a host dead. */
const detectionMs = 5_000;
const instantCalls = new Set(['handle', 'notify', 'exports', 'onChange', 'keysLed', 'read', 'companion']);

/** The same object, with `around` about each of its methods that `picks`. */
const intercept = (part, picks, around) =>
  new Proxy(part, {
    get: (target, name) =>
      typeof target[name] === 'function' && picks(name)
        ? (...args) => around(() => target[name](...args), name)
        : target[name],
  });

export const startWorld = async (t, time, random, trace) => {
  const cloud = await startCloud(t);
  const { sleep } = time.timers;
  const world = { cloud, hosts: [], faultRate: 0, lossRate: 0, bugs: [] };

  const runtimeOf = (name, life) => {
    const tell = (message, { error, server = '', reason = '' } = {}) => {
      if (life.isOver) return;
      if (error instanceof TypeError || error?.cause instanceof TypeError)
        world.bugs.push(error.cause ?? error);
      trace(`  ${name}: ${message} ${server} ${reason} ${error ?? ''}`);
    };
    const log = { debug() {}, info: tell, warn: tell, error: tell, with: () => log };
    const bytes = (length) => Uint8Array.from({ length }, () => random.int(256));
    return { clock: time.clock, timers: time.timers, chance: { random: random.random, bytes }, log };
  };

  /** Each call takes a while, so that others overtake it. A host that has crashed reaches nothing and hears nothing. */
  const slowly = (host, life) => async (call) => {
    const requireAlive = () => {
      if (life.isOver) throw new ShoalError('UNREACHABLE', 'This agent has crashed');
    };
    await sleep(random.exponential(host.isSlow ? 400 : 3));
    requireAlive();
    const result = await call();
    requireAlive();
    return result;
  };

  /** The caller cannot know whether the call took effect. */
  const unreliably = (host, life) => (call) =>
    slowly(
      host,
      life,
    )(async () => {
      if (!life.isStarted || !random.chance(world.lossRate)) return call();
      if (random.chance(0.5)) await call();
      throw new ShoalError('QUORUM_MISSED', 'Injected: no answer');
    });

  const throughOf = (host, life) => (part, name) => {
    const delayed = (target, table?) =>
      intercept(
        target,
        (call) => !instantCalls.has(call),
        (table === 'server-event' ? slowly : unreliably)(host, life),
      );
    if (name === 'http') {
      const counted = (handler) => async (request) => {
        time.travel(-1);
        try {
          return await handler(request);
        } finally {
          time.travel(1);
        }
      };
      return { ...part, serve: (route, handler) => part.serve(route, counted(handler)) };
    }
    if (name === 'rpc') return { ...delayed(part), notify: (...args) => life.isOver || part.notify(...args) };
    if (name !== 'tables') return delayed(part);
    return {
      ...part,
      rows: (schema) => delayed(part.rows(schema), schema.name),
      registers: (schema) => delayed(part.registers(schema)),
    };
  };

  const hypervisorOf = (host, life) => {
    const fabric = { plug: async () => undefined, unplug: async () => undefined };
    const soon = (work) => time.timers.after(0, work);
    const driver = fakeHypervisor(host.machines, fabric, { nowMs: time.clock.monotonicMs, soon });
    driver.onStep = (step, id) =>
      slowly(
        host,
        life,
      )(async () => {
        await sleep(random.exponential(host.isSlow ? 8_000 : 150));
        if (life.isOver) throw new ShoalError('UNREACHABLE', 'This agent has crashed');
        if (step === world.broken?.step)
          throw new ShoalError(world.broken.code, `Injected: "${step}" never works`);
        if (!random.chance(world.faultRate)) return;
        trace(`  ${host.name}: "${step}" fails for ${id}`);
        throw new ShoalError(
          random.pick(['INTERNAL', 'INTERNAL', 'TIMEOUT']),
          `Injected: cannot do "${step}"`,
        );
      });
    return driver;
  };

  world.start = async (host) => {
    const life = { isOver: false };
    const { keyValue, directory } = host.agent ?? {};
    const agent = await cloud.addHost(host.name, {
      ...{ keyValue, directory, hasFabric: true },
      runtime: runtimeOf(host.name, life),
      through: throughOf(host, life),
      hypervisor: hypervisorOf(host, life),
    });
    agent.volumes.start();
    agent.rewind.start();
    life.isStarted = true;
    Object.assign(host, { agent, life });
  };

  /** Resolves when the others know. Without power its machines stop too. */
  world.crash = async (host, { losesPower }) => {
    host.life.isOver = true;
    if (losesPower) for (const machine of host.machines.values()) machine.power = 'stopped';
    await sleep(random.between(0, detectionMs));
    await host.agent.kill();
  };

  world.upHosts = () => world.hosts.filter(({ life }) => !life.isOver);

  /** Through any host that is up. */
  world.call = async (method, path, body?, token = 'admin') => {
    const { url } = random.pick(world.upHosts()).agent;
    time.travel(1);
    try {
      return await callApi(`${url}${path}`, method, { body, token, headers });
    } finally {
      time.travel(-1);
    }
  };

  world.ok = async (...request) => {
    const answer = await world.call(...request);
    if (answer.status >= 300) throw new Error(`${request[0]} ${request[1]}: ${answer.status} ${answer.text}`);
    return answer.body;
  };

  for (const name of hostNames) {
    const host = { name, machines: new Map(), isSlow: false };
    await world.start(host);
    world.hosts.push(host);
  }
  return world;
};
