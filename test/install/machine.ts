/** A place to run shell commands as an operator would: a set of namespaces, or a container. Needs root. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { run } from '../e2e/cloud.ts';
import { until } from '../until.ts';

export const shellWith = (...prefix) => {
  const attempt = (command) => run('env', [...prefix, 'sh', '-ec', command]);
  return {
    attempt,
    async sh(command) {
      const { status, out, err } = await attempt(command);
      if (status !== 0) throw new Error(`${command} ended with ${status}: ${out}${err}`);
      return out.trim();
    },
    /** Repeats the command until it succeeds. */
    waitFor: (command) =>
      until(command, { everyMs: 2_000 }, async () => (await attempt(command)).status === 0),
  };
};

export const childOf = (pid) => readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim();

/** Has its own network, host name, processes and /run (so no systemd). Stopping it ends all its processes. */
export const startMachine = async (environment = []) => {
  const boot = 'mount -t tmpfs run /run && ip link set lo up && echo up && read -r _';
  const holder = spawn('unshare', [
    '--net',
    '--uts',
    '--pid',
    '--kill-child',
    '--mount-proc',
    'bash',
    '-c',
    boot,
  ]);
  const ended = once(holder, 'exit');
  await Promise.race([once(holder.stdout, 'data'), ended]);
  const pid = childOf(holder.pid);
  return {
    pid,
    ...shellWith(...environment, 'nsenter', '--target', pid, '--net', '--uts', '--pid', '--mount'),
    async stop() {
      holder.stdin.end();
      await ended;
    },
  };
};

export const bootServer = async (machine, image, options = '') => {
  await machine.sh(`shoal image create guest --file ${image} ${options}`);
  await machine.sh(`shoal server create one --image guest --flavor m1.tiny --wait ${options}`);
  await machine.waitFor(`shoal server console-log one ${options} | grep 'shoal-guest: ready'`);
};
