/** Real agents on loopback, each run from a source tree of the test's choice. */
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parse } from 'yaml';
import { current, openHosts } from '../agents/host.ts';
import { until } from '../until.ts';
import { call, login } from './api.ts';

export { current };

export const lacksHistory = (oldCommit) =>
  spawnSync('git', ['cat-file', '-e', oldCommit], { cwd: current }).status !== 0 &&
  `commit ${oldCommit} is not in this checkout (git fetch --unshallow)`;

/** 0.10.0 and 0.11.0 came with Node 24. On today's Node they need what `nextBuffer` does in today's version of this file. */
const adaptToNode = (tree) => {
  const file = join(tree, 'agent/peer/bulk/body/body-connection.ts');
  if (!existsSync(file)) return;
  const adapted = readFileSync(file, 'utf8').replace(
    'wanted?.into.subarray(at) ?? first',
    "(wanted ? Object.defineProperty(wanted.into.subarray(at), 'buffer', { value: first.buffer }) : first)",
  );
  writeFileSync(file, adapted);
};

export const checkOutOldRelease = (t, oldCommit) => {
  const tree = mkdtempSync(join(tmpdir(), 'shoal-old-'));
  t.teardown(() => rmSync(tree, { recursive: true }));
  const archive = join(tree, 'source.tar');
  execFileSync('git', ['archive', '-o', archive, oldCommit, 'agent', 'cli', 'proto', 'package.json'], {
    cwd: current,
  });
  execFileSync('tar', ['-xf', archive], { cwd: tree });
  adaptToNode(tree);
  // The old release runs on today's node_modules. This library is a development dependency for its sake alone.
  import.meta.resolve('@libp2p/mdns');
  symlinkSync(join(current, 'node_modules'), join(tree, 'node_modules'));
  return tree;
};

/** Today's code in another place, which its agents take for another release. */
export const copyCurrent = (t) => {
  const tree = mkdtempSync(join(tmpdir(), 'shoal-next-'));
  t.teardown(() => rmSync(tree, { recursive: true }));
  for (const part of ['agent', 'cli', 'proto', 'package.json'])
    cpSync(join(current, part), join(tree, part), { recursive: true });
  symlinkSync(join(current, 'node_modules'), join(tree, 'node_modules'));
  return tree;
};

export const retrying = { withinMs: 120_000, catches: true };

/** Resolves when all hosts are in a settled layout. `spare` is a host that has not joined. */
export const startAgents = async (t, tree, count) => {
  const { hosts: all, close } = await openHosts(count + 1, { capacityBytes: 2 ** 30 });
  t.teardown(() => {
    if (!t.passed) for (const host of all) t.log(host.name, host.log().slice(-2_000));
    return close();
  });

  const hosts = all.slice(0, count);
  const [first, ...others] = hosts;
  await first.enter(tree, 'init');
  await first.start(tree);
  const [{ auth }] = Object.values(parse(readFileSync(join(first.dataDir, 'clouds.yaml'), 'utf8')).clouds);
  const { token } = await login(first, { name: 'admin', password: auth.password });
  const invite = async () =>
    (await call(first, token, 'POST', '/cluster/v1/invites', { expiresInSeconds: 600 })).invite.token;
  // Up to 0.10.0, a write can fail if a joining host changes the layout at that moment.
  const invites = await Array.fromAsync(others, invite);
  for (const host of others) {
    await host.enter(tree, 'join', invites.shift());
    await host.start(tree);
  }
  await until('the layout has settled', retrying, async () => {
    const { layout } = await call(first, token, 'GET', '/cluster/v1/layout');
    return layout.settled && layout.members.length === count;
  });
  for (const { name, s3Url } of (await call(first, token, 'GET', '/cluster/v1/hosts')).hosts)
    hosts.find((host) => host.name === name).s3Url = s3Url;
  return { hosts, spare: all[count], admin: token, invite };
};
