/** Five real agents lose the two that have the quorum of a server's log, and they stay away. */
import { randomBytes } from 'node:crypto';
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { MiB, minuteMs, secondMs } from '../../proto/units.ts';
import { recordsIn } from '../chunk/stored.ts';
import { notIsolated } from '../fabric/box.ts';
import { startDevCloud } from '../network/dev-cloud.ts';
import { lacking, skipIf } from '../skip.ts';
import { until } from '../until.ts';

process.env.SHOAL_TEST_REMOVAL_MS = String(40 * secondMs);
process.env.NODE_OPTIONS = `${process.env.NODE_OPTIONS ?? ''} --import ${import.meta.resolve('./short-removal.ts')}`;

const obstacle = notIsolated() || lacking('qemu-system-x86') || (process.getuid() !== 0 && 'it needs root');
const slowly = { withinMs: 2 * minuteMs, everyMs: secondMs, catches: true };
const filesIn = (host, folder) => readdirSync(join(host.dataDir, folder), { recursive: true });
const chunksOn = (host) => recordsIn(join(host.dataDir, 'chunks')).map(({ name }) => name);

skipIf(test.serial, obstacle)('a disk whose log is on two dead hosts starts at one command', async (t) => {
  t.timeout(10 * minuteMs);
  const cloud = await startDevCloud(5);
  t.teardown(() => cloud.stop());
  await cloud.shoalOk('health', '--wait');
  // It boots nothing, which keeps the guest cheap.
  const file = join(cloud.directory, 'image.raw');
  writeFileSync(file, randomBytes(48 * MiB).fill(0, 0, 512));
  const [imageRef, writer] = [await cloud.addImage(file), cloud.hosts[0]];
  const imageChunks = new Set(cloud.hosts.flatMap(chunksOn));
  const { id } = await cloud.addServer(writer, cloud.external, { name: 'guest', flavorRef: '42', imageRef });
  const [{ id: diskId }] = (await cloud.nova('GET', `/servers/${id}/shoal-disks`)).disks;
  const partner = cloud.hosts.slice(1).find((host) => filesIn(host, 'disk-logs').join().includes(diskId));
  const live = cloud.hosts.filter((host) => host !== writer && host !== partner);
  const shoal = (...words) => cloud.shoal(...words, '--cloud', live[0].name);
  const json = async (...words) => JSON.parse((await shoal(...words, '--output', 'json')).out);
  const findingOf = async (wanted) => (await json('health')).details.find(({ code }) => code === wanted);
  const repair = ['repair', 'disk', id, '--accept-data-loss'];
  t.regex((await shoal(...repair.with(2, diskId))).err, /is not waiting/);
  t.regex((await shoal(...repair)).err, /Cannot find a volume, server or disk/);

  await Promise.all([writer, partner].map(({ name }) => cloud.shoalOk('dev', 'kill', name, '--power')));
  const { text } = await until('health names the disk', slowly, () => findingOf('DISK_LOG_UNREACHABLE'));
  t.log(text);
  for (const part of [`server "guest" (${id})`, writer.name, partner.name, `shoal ${repair.join(' ')}`])
    t.true(text.includes(part));

  const stalled = await until('the layout has dropped them', slowly, () => findingOf('REBALANCING_STALLED'));
  t.true(stalled.text.includes(writer.name) && stalled.text.includes(partner.name));
  t.truthy(await findingOf('QUORUM_LOST'));
  await until('every chunk has three copies', slowly, () =>
    live.every((host) => imageChunks.isSubsetOf(new Set(chunksOn(host)))),
  );
  t.log((await shoal('repair', 'status')).out, (await shoal('health')).out);

  t.regex((await shoal(...repair.slice(0, -1))).err, /may lose .* flushed/);
  t.truthy(await findingOf('DISK_LOG_UNREACHABLE'));
  t.regex(
    (await shoal('host', 'remove', partner.name)).err,
    /flushed writes to a disk of server "guest".* --force/s,
  );
  const repaired = await shoal(...repair);
  t.is(repaired.status, 0);
  t.regex(repaired.err, /^Giving up the last flushed writes to a disk of server "guest"/);
  const isMoved = async () => {
    const { server } = await cloud.nova('GET', `/servers/${id}`, undefined, live[0]);
    return server.status === 'ACTIVE' && live.some(({ name }) => name === server['OS-EXT-SRV-ATTR:host']);
  };
  await until('the server has failed over', slowly, isMoved);
  await until('the finding is gone', slowly, async () => !(await findingOf('DISK_LOG_UNREACHABLE')));
  t.regex((await shoal('event', 'list')).out, /repair\.disk/);

  await Promise.all([writer, partner].map(({ name }) => cloud.shoalOk('dev', 'start', name)));
  await until('health is green', slowly, async () => (await json('health')).status === 'green');
  t.true(await isMoved());
});
