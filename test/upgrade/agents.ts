/** Real agents on loopback, each run from a source tree of the test's choice. */
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  closeSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  symlinkSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parse } from 'yaml';
import { eventually, run } from '../e2e/cloud.ts';
import { takePorts } from '../ports.ts';
import { call, login } from './api.ts';

export const current = resolve(import.meta.dirname, '../..');

export const lacksHistory = (oldCommit) =>
  spawnSync('git', ['cat-file', '-e', oldCommit], { cwd: current }).status !== 0 &&
  `commit ${oldCommit} is not in this checkout (git fetch --unshallow)`;

export const checkOutOldRelease = (t, oldCommit) => {
  const tree = mkdtempSync(join(tmpdir(), 'shoal-old-'));
  t.teardown(() => rmSync(tree, { recursive: true }));
  const archive = join(tree, 'source.tar');
  execFileSync('git', ['archive', '-o', archive, oldCommit, 'agent', 'cli', 'proto', 'package.json'], {
    cwd: current,
  });
  execFileSync('tar', ['-xf', archive], { cwd: tree });
  // The old release runs on today's node_modules. This library is a development dependency for its sake alone.
  import.meta.resolve('@libp2p/mdns');
  symlinkSync(join(current, 'node_modules'), join(tree, 'node_modules'));
  return tree;
};

export const waitFor = (what, holds) => eventually(what, 120_000, holds);

const makeHost = (folder, name, port) => {
  const data = join(folder, name);
  const logFile = `${data}.log`;
  const argsOf = (tree, words) => [join(tree, 'agent/main.ts'), ...words, '--data', data];
  const options = [
    '--host-name',
    name,
    '--address',
    '127.0.0.1',
    '--port',
    `${port}`,
    '--profile',
    'rehearsal',
  ];
  let child: ChildProcess | undefined;
  mkdirSync(data);
  const host = {
    name,
    data,
    apiUrl: `http://127.0.0.1:${port}`,
    log: () => readFileSync(logFile, { encoding: 'utf8', flag: 'a+' }),
    format: () => JSON.parse(readFileSync(join(data, 'cluster.json'), 'utf8')).format ?? 1,
    command: (tree, ...words) => run(process.execPath, argsOf(tree, words)),
    /** `init` or `join`. Throws with the command's message. */
    async enter(tree, ...words) {
      const { status, err } = await host.command(tree, ...words, ...options, '--capacity', `${2 ** 30}`);
      if (status !== 0) throw new Error(err);
    },
    isUp: () => child?.exitCode === null && child.signalCode === null,
    launch(tree) {
      const log = openSync(logFile, 'a');
      child = spawn(process.execPath, argsOf(tree, ['run']), { stdio: ['ignore', log, log] });
      closeSync(log);
    },
    async start(tree) {
      host.launch(tree);
      await waitFor(`${name} is ready`, async () => (await call(host, '', 'GET', '/cluster/v1/ping')).ready);
    },
    async stop(signal = 'SIGTERM') {
      if (child?.kill(signal)) await once(child, 'exit');
    },
  };
  return host;
};

/** Resolves when all hosts are in a settled layout. `spare` is a host that has not joined. */
export const startAgents = async (t, tree, count) => {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-agents-'));
  const port = await takePorts(10 * (count + 1));
  const all = Array.from({ length: count + 1 }, (_, at) =>
    makeHost(folder, `host-${at + 1}`, port + 10 * at),
  );
  t.teardown(async () => {
    await Promise.all(all.map((host) => host.stop('SIGKILL')));
    for (const host of all) {
      if (!t.passed) t.log(host.name, host.log().slice(-2_000));
      if (existsSync(join(host.data, 'config.json'))) await host.command(current, 'halt');
    }
    rmSync(folder, { recursive: true, force: true });
  });

  const hosts = all.slice(0, count);
  const [first, ...others] = hosts;
  await first.enter(tree, 'init');
  await first.start(tree);
  const [{ auth }] = Object.values(parse(readFileSync(join(first.data, 'clouds.yaml'), 'utf8')).clouds);
  const { token } = await login(first, { name: 'admin', password: auth.password });
  const invite = async () =>
    (await call(first, token, 'POST', '/cluster/v1/invites', { expiresInSeconds: 600 })).invite.token;
  for (const host of others) {
    await host.enter(tree, 'join', await invite());
    await host.start(tree);
  }
  await waitFor('the layout has settled', async () => {
    const { layout } = await call(first, token, 'GET', '/cluster/v1/layout');
    return layout.settled && layout.members.length === count;
  });
  for (const { name, s3Url } of (await call(first, token, 'GET', '/cluster/v1/hosts')).hosts)
    hosts.find((host) => host.name === name).s3Url = s3Url;
  return { hosts, spare: all[count], admin: token, invite };
};
