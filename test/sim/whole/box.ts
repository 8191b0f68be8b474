/** One simulated server with a whole agent: its power, its supervisor, and what outlives both. */

import type { World as AgentWorld } from '../../../agent/compose/machine.ts';
import { version } from '../../../agent/compose/version.ts';
import { startAgent } from '../../../agent/compose.ts';
import { newHostKey } from '../../../agent/peer/host-key.ts';
import { secondMs } from '../../../proto/units.ts';
import { unlocksWith } from '../../fake/unlock.ts';
import { node } from '../node.ts';
import { diskProcessesOf } from '../program/disk-processes.ts';
import { shellRuntime } from '../shell-runtime.ts';
import { healthy } from './ailments.ts';
import { startGuests } from './guests.ts';
import { runGuard } from './installation.ts';
import { simMachine } from './machine.ts';

export const dataDirectory = '/data';
/** As systemd has them. */
const [restartDelayMs, stopTimeoutMs] = [2 * secondMs, 90 * secondMs];

/** No fault explains these. */
const isBug = (error) =>
  [TypeError, ReferenceError, RangeError].some((kind) => error instanceof kind) ||
  (error?.cause && isBug(error.cause));

export type Box = ReturnType<typeof newBox>;

/** A clone has the `key` of its original. */
export const newBox = (cloud, name: string, key = newHostKey()) => {
  const { world, network } = cloud;
  const place = cloud.boxes.some(({ hostId }) => hostId === key.hostId) ? name : key.hostId;
  let bootedMs = 0;
  /** Runs in place of the agent, once. */
  let command: ((own: AgentWorld) => Promise<void>) | undefined;

  const watchLog = (level, message, { error, ...fields }) => {
    if (isBug(error)) world.fail(error.cause ?? error);
    else if (/^(Type|Reference|Range)Error/m.test(error)) world.fail(new Error(error));
    if (message === 'member' && fields.state === 'dead') box.onDeath?.(fields.name);
    if (level !== 'debug')
      world.note('log', name, level, message, JSON.stringify(fields), error?.message ?? error ?? '');
  };

  const supervise = async (own: AgentWorld) => {
    const { program } = box.node;
    for (;;) {
      const agent = await startAgent(own, dataDirectory);
      box.agent = { ...agent, release: own.machine.programs.release };
      for (const equip of cloud.onAgent) equip(box);
      await agent.outdated;
      // It may be stopping already.
      if (!box.agent || box.node.program !== program) return;
      box.agent = undefined;
      await agent.stop();
    }
  };

  const boot = (host) => {
    if (!host.shared.has('boot')) {
      host.shared.set('boot', true);
      [bootedMs, box.bootId] = [world.nowMs(), `${name} ${world.nowMs()}`];
      box.files.set('/proc/sys/kernel/random/boot_id', Buffer.from(box.bootId));
      startGuests(host.spawn().host, box);
      void runGuard(host, box);
    }
    box.runtime = shellRuntime(host, watchLog);
    const own = { runtime: box.runtime, machine: simMachine(host, box), say() {} };
    for (const equip of cloud.onMachine) equip(own.machine, box);
    const run = command ?? supervise;
    box.runtime.timers.after(0, () =>
      run(own).catch((error) => {
        if (isBug(error)) world.fail(error);
        world.tell(name, 'has ended:', error.message);
        box.lastWords = error.message;
        box.killAgent();
      }),
    );
    return {
      handleMessage: (from, frame) =>
        box.ports.peer ? box.ports.peer.receive(from, frame) : refuse(from, frame),
    };
  };

  const refuse = (from, frame) => frame.kind === 'ask' && network.send(place, from, { kind: 'reset' });
  const endAgent = () => {
    if (box.node.shared.get('commit') && box.random.chance(0.5)) box.node.shared.get('commit')();
    box.node.shared.delete('commit');
    [box.agent, box.ports] = [undefined, {}];
  };
  const closeConnections = () => {
    for (const close of box.connections) close(false);
  };

  const box = {
    cloud,
    name,
    key,
    place,
    hostId: key.hostId,
    address: `10.0.0.${cloud.boxes.length + 1}`,
    random: world.random.fork(),
    node: node(cloud, place, boot, {
      clockRate: world.random.between(0.999, 1.001),
      syncMs: { min: 0.2, max: 3 },
    }),
    files: new Map([
      [`${dataDirectory}/key`, Buffer.from(key.privateKey.export({ format: 'pem', type: 'pkcs8' }))],
    ]),
    rows: undefined,
    events: [],
    machines: new Map(),
    release: version,
    ailments: healthy(),
    /** Undefined: its disk never fills up. */
    chunkRoomBytes: undefined,
    /** On all its links. */
    lossRate: 0,
    isOn: false,
    /** Whether its peers unlock it. Otherwise it needs no passphrase, or gets it at once. */
    isBound: false,
    isLocked: false,
    powered: () => cloud.boxes.filter(({ isOn }) => isOn),
    /** While it is, the supervisor starts no agent. */
    isAgentHeld: false,
    agent: undefined,
    /** The last error that has ended its agent. */
    lastWords: undefined,
    /** Gets the name of each host that its agent comes to hold dead. */
    onDeath: undefined,
    ports: {},
    connections: new Set(),
    uptimeMs: () => world.nowMs() - bootedMs + 60 * secondMs,
    devices: () => diskProcessesOf(world, box.node).devices,

    closePeerPort() {
      delete box.ports.peer;
      for (const other of cloud.boxes) if (other !== box) network.send(place, other.place, { kind: 'reset' });
    },
    powerOn() {
      if (box.isRetired) return;
      box.isOn = true;
      box.isLocked &&= box.isBound && !unlocksWith(box, box.powered());
      if (box.isLocked) world.after(restartDelayMs, () => box.isOn && box.isLocked && box.powerOn());
      else if (!box.isAgentHeld) box.node.start();
    },
    cutPower() {
      endAgent();
      box.isOn = false;
      box.isLocked = true;
      box.node.crash();
      for (const machine of box.machines.values()) machine.power = 'stopped';
      box.machines.permits = undefined;
      closeConnections();
    },
    /** Guests and disk processes run on. */
    killAgent() {
      if (!box.node.program) return;
      endAgent();
      diskProcessesOf(world, box.node).killAgent();
      box.closePeerPort();
      closeConnections();
      world.after(restartDelayMs, () => box.isOn && !command && box.powerOn());
    },
    /** Resolves when the agent has ended, unless the power fails first. */
    async restartAgent() {
      const { agent, node, runtime } = box;
      if (!node.program) return;
      box.agent = undefined;
      if (agent) await Promise.race([agent.stop().catch(() => {}), runtime.timers.sleep(stopTimeoutMs)]);
      box.killAgent();
    },
    /** As `systemctl reboot`, but the guests get no time: a rollout has moved those that it can. */
    async reboot() {
      await box.runtime.timers.sleep(secondMs);
      await box.restartAgent();
      box.cutPower();
      box.isRebooting = true;
      world.after(box.random.between(5, 20) * secondMs, () => {
        box.isRebooting = false;
        box.powerOn();
      });
    },
    /** Runs a command such as `shoal init`, and then the agent if that has succeeded. */
    run(work) {
      const { promise, resolve, reject } = Promise.withResolvers();
      command = (own) =>
        work(own)
          .finally(() => {
            command = undefined;
            box.cutPower();
          })
          .then((result) => resolve([result, box.powerOn()][0]), reject);
      box.powerOn();
      return promise;
    },
  };
  cloud.boxes.push(box);
  cloud.boxAt.set(place, box);
  return box;
};
