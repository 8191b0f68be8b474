import { once } from 'node:events';
import { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import test from 'ava';
import { readTokenFile } from '../../agent/compose/join-host.ts';
import { parseInvite } from '../../agent/peer/join/invite.ts';
import { parseJoinSeed } from '../../agent/peer/join/join-search.ts';
import { sourceRoot } from '../../cli/packaging/build.ts';
import { run, shoalBin } from '../e2e/cloud.ts';
import { startCluster, tempDirectory } from '../peer/cluster.ts';
import { takePorts } from '../ports.ts';

test('seeds: names, addresses and multiaddrs are understood; anything else is refused', (t) => {
  for (const [seed, expected] of [
    ['10.0.0.1', '/ip4/10.0.0.1/tcp/9702'],
    ['host.example:7002', '/dns/host.example/tcp/7002'],
    ['fd00::1', '/ip6/fd00::1/tcp/9702'],
    ['[fd00::1]:7', '/ip6/fd00::1/tcp/7'],
  ]) {
    t.is(parseJoinSeed(seed), expected);
    t.is(parseJoinSeed(expected), expected);
  }
  for (const seed of ['', 'a b', 'host:0', 'host:65536', 'http://host', '/ip4/10.0.0.1', '/ip4/x/tcp/1'])
    t.throws(() => parseJoinSeed(seed), { code: 'BAD_REQUEST' });
});

test('token file: a BOM, CRLF and wrapped lines are accepted; an endless or missing file is refused', async (t) => {
  const { token, inviteId } = (await startCluster(t, 1)).hosts[0].peer.invites.issue();
  const file = join(await tempDirectory(t), 'token');
  await t.throwsAsync(readTokenFile(file), { code: 'BAD_REQUEST' });
  writeFileSync(file, `\uFEFF${token.replace(/.{70}/g, '$&\r\n')}\r\n`);
  t.is(parseInvite(await readTokenFile(file)).body.inviteId, inviteId);
  await t.throwsAsync(readTokenFile('/dev/zero').then(parseInvite), { code: 'BAD_REQUEST' });
});

test('install.sh: wrong options, or a PREFIX with other files, change nothing', async (t) => {
  const prefix = await tempDirectory(t);
  writeFileSync(join(prefix, 'mine'), '');
  for (const [args, message] of [
    [['--tokn', 'x'], /unknown option --tokn/],
    [['--token', ''], /lacks its value/],
    [['--token-file', join(prefix, 'mine')], /cannot read a token/],
    [[], /not a shoal installation/],
  ]) {
    const { status, err } = await run(join(sourceRoot, 'install.sh'), args, { PREFIX: prefix, BIN: prefix });
    t.is(status, 2);
    t.regex(err, message);
  }
  t.deepEqual(readdirSync(prefix), ['mine']);
});

test('doctor: names a port that is in use, fails, and creates nothing', async (t) => {
  const port = await takePorts(10);
  await using other = createServer().listen(port + 1, '127.0.0.1');
  await once(other, 'listening');
  const data = join(await tempDirectory(t), 'data');
  const options = ['--data', data, '--address', '127.0.0.1', '--port', String(port), '--output', 'json'];
  const { status, out } = await run(process.execPath, [shoalBin, 'doctor', ...options]);
  t.is(status, 1);
  t.like(
    JSON.parse(out).find(({ name }) => name === 'ports'),
    { status: 'fail', detail: `On 127.0.0.1, port ${port + 1} (s3) is in use` },
  );
  t.false(existsSync(data));
});
