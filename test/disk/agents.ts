/** A cluster of `agent.ts` processes on loopback. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { initHost } from '../../agent/compose/host.ts';
import { joinHost } from '../../agent/compose/join-host.ts';
import { systemRuntime } from '../../agent/runtime/system/runtime.ts';
import { agentEnv, agentFlags } from '../../cli/command/agent.ts';
import { takePorts } from '../ports.ts';
import { until } from '../until.ts';

const program = fileURLToPath(new URL('./agent.ts', import.meta.url));
const runtime = systemRuntime({ level: 'error' });

const openAgent = (directory, hostId, socketFolder) => {
  const waiting = new Map();
  let [child, count] = [undefined, 0];
  const answer = (id) => waiting.set(id, Promise.withResolvers()).get(id).promise;
  const agent = {
    hostId,
    directory,
    socketOf: (diskId) => join(socketFolder, `${hostId.slice(-6)}-${diskId}`),
    signal: (name) => child.kill(name),
    async start() {
      child = fork(program, [directory], { execArgv: [...agentFlags], env: agentEnv() });
      child.on('message', ({ id, value, error }) => {
        if (error) waiting.get(id).reject(Object.assign(new Error(error.message), error));
        else waiting.get(id).resolve(value);
        waiting.delete(id);
      });
      child.on('exit', () => {
        for (const { reject } of waiting.values()) reject(new Error('the agent has ended'));
        waiting.clear();
      });
      await answer(0);
    },
    async kill() {
      if (child?.kill('SIGKILL')) await once(child, 'exit');
    },
    call(name, ...args) {
      child.send({ id: ++count, name, args });
      return answer(count);
    },
    /** Resolves with the NBD URI. */
    async attach(diskId, epoch = 1, more = {}) {
      const socketPath = agent.socketOf(diskId);
      await agent.call('export', { diskId, writer: { id: 'server', epoch }, socketPath, ...more });
      return `nbd+unix:///?socket=${socketPath}`;
    },
    stateOf: async (diskId) => (await agent.call('exports')).find((each) => each.diskId === diskId)?.state,
  };
  return agent;
};

/** `parent` holds the data directories. */
export const startAgents = async (size, parent = tmpdir()) => {
  await using parts = new AsyncDisposableStack();
  const home = await mkdtemp(join(parent, 'shoal-disks-'));
  parts.defer(() => rm(home, { recursive: true, force: true }));
  const agents = [];
  while (agents.length < size) {
    const hostName = `host-${agents.length + 1}`;
    const port = String(await takePorts(10));
    const options = {
      data: join(home, hostName),
      hostName,
      address: '127.0.0.1',
      port,
      profile: 'rehearsal',
    };
    await mkdir(options.data);
    const joining = { ...options, seeds: [], bootstrap: [], wait: true, onRetry() {} };
    const { hostId } = agents[0]
      ? await joinHost({ runtime }, await agents[0].call('invite'), joining)
      : (await initHost({ runtime }, options, 'disks')).host;
    const agent = openAgent(options.data, hostId, home);
    agents.push(agent);
    parts.defer(agent.kill);
    await agent.start();
    if (agents.length === 1) await until('the founder has a layout', () => agent.call('isSettled', 1));
  }
  for (const agent of agents) await until('the layout has settled', () => agent.call('isSettled', size));
  const running = parts.move();
  return { agents, [Symbol.asyncDispose]: () => running.disposeAsync() };
};
