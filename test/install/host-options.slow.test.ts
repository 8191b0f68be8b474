/** Walks the options of `init` and `join`: each takes effect or is refused, and what cannot work yet is said. */
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import type { Option } from 'commander';
import { joinHost } from '../../agent/compose/join-host.ts';
import { program } from '../../cli/program.ts';
import { run, shoalBin } from '../e2e/cloud.ts';
import { startCluster, tempDirectory } from '../peer/cluster.ts';
import { runSeed } from '../sim/scenario.ts';
import { dataDirectory } from '../sim/whole/box.ts';
import { type Cloud, runCloud } from '../sim/whole/cloud.ts';
import { buildSite } from '../sim/whole/prepare.ts';

const optionsOf = (name: string): readonly Option[] =>
  program.commands.find((command) => command.name() === name)?.options ?? [];
const shoal = (...words: string[]) => run(process.execPath, [shoalBin, ...words]);
const configIn = (data: string): Record<string, unknown> =>
  JSON.parse(readFileSync(join(data, 'config.json'), 'utf8'));

/** These say how the command runs, not what the host is to be. */
const ofTheRun = ['--data', '--output', '--token-file', '--seed', '--wait'];

test.serial(
  'a repeated join stores each changed option and nothing else, and advises a restart',
  async (t) => {
    const { hosts, register } = await startCluster(t, 1);
    const { token, inviteId } = hosts[0].peer.invites.issue();
    register.issued.set(inviteId, undefined);
    const [data, disk] = [await tempDirectory(t), await tempDirectory(t)];
    const enter = (...words: string[]) => shoal('join', token, '--data', data, ...words);
    const changes: Record<string, [string, object]> = {
      '--address': ['127.0.0.2', { address: '127.0.0.2' }],
      '--storage-address': ['127.0.0.3', { storageAddress: '127.0.0.3' }],
      '--port': ['9800', { port: 9800 }],
      '--host-name': ['other', { name: 'other' }],
      '--zone': ['dc2', { zone: 'dc2' }],
      '--capacity': ['1G', { capacityBytes: 2 ** 30 }],
      '--chunks': [disk, { chunkDirectories: [disk] }],
      '--mdns': ['off', { mdns: false }],
      '--bootstrap': ['127.0.0.1:1', { bootstrap: ['127.0.0.1:1'] }],
    };
    t.like(await enter('--host-name', 'host-2'), { status: 0, err: '' });
    for (const { long = '' } of optionsOf('join').filter(({ long = '' }) => !ofTheRun.includes(long))) {
      t.truthy(changes[long], `add ${long} to this test`);
      const [[value, fields], before] = [changes[long], configIn(data)];
      const { status, err } = await enter(long, value);
      t.deepEqual([status, configIn(data)], [0, { ...before, ...fields }], long);
      t.regex(err, /^[^\n]*restart it to apply[^\n]*\n$/, long);
    }
    const same = Object.entries(changes).flatMap(([long, [value]]) => [long, value]);
    t.like(await enter(...same), { status: 0, err: '' });
  },
);

test.serial('each option that takes an address names one that is on no network of the machine', async (t) => {
  const { hosts, register } = await startCluster(t, 1);
  for (const command of ['init', 'join'])
    for (const { long = '' } of optionsOf(command).filter(({ flags }) => flags.endsWith('<ip>'))) {
      const { token, inviteId } = hosts[0].peer.invites.issue();
      register.issued.set(inviteId, undefined);
      const words = [command, ...(command === 'join' ? [token] : []), '--host-name', `host${long}`];
      const { err } = await shoal(...words, '--data', await tempDirectory(t), long, '203.0.113.99');
      t.regex(err, /203\.0\.113\.99/, `${command} ${long}`);
    }
});

test.serial('an init that finishes an earlier one names the cluster that exists', async (t) => {
  const data = await tempDirectory(t);
  const init = (name: string) => shoal('init', '--data', data, '--address', '127.0.0.1', '--cluster', name);
  await init('first');
  rmSync(join(data, 'config.json'));
  const { status, out, err } = await init('second');
  t.is(status, 0);
  t.regex(out, /^Created cluster first /);
  t.regex(err, /keeps the name first/);
});

test.serial('a join of a cluster on a LAN warns of a loopback address', async (t) => {
  const warnings: string[] = [];
  const direct = async (cloud: Cloud): Promise<void> => {
    const site = await buildSite(cloud, 'a', [{}, {}]);
    const { token } = (await site.operate('POST', '/invites', {})).json.invite;
    const options = { data: dataDirectory, address: '127.0.0.1', capacity: '1G', seeds: [], bootstrap: [] };
    site.boxes[1].cutPower();
    await site.boxes[1].run((own) =>
      joinHost(own, token, { ...options, onRetry() {}, warn: (line) => warnings.push(line) }),
    );
  };
  const { violation } = await runSeed({ name: 'loopback', run: (world) => runCloud(world, direct) }, 1);
  t.is(violation, undefined);
  t.regex(warnings.join(), /Other machines cannot reach 127\.0\.0\.1/);
});
