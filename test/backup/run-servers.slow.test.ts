/** A backup of real servers in every state. Their guests only halt. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { openArchive } from '../../agent/backup/archive/open-archive.ts';
import { parseRecoveryKey } from '../../proto/backup-target.ts';
import { qemuMissing, startCloud } from '../e2e/cloud.ts';
import { fakeRuntime } from '../fake/http.ts';
import { skipIf } from '../skip.ts';
import { patienceMs, until } from '../until.ts';

const haltingDisk = Buffer.alloc(65_536);
haltingDisk.set([0xfa, 0xf4, 0xeb, 0xfd]);
haltingDisk.set([0x55, 0xaa], 510);

skipIf(test, qemuMissing())(
  'a backup has servers in every state, and names one that it cannot reach',
  async (t) => {
    t.timeout(3 * patienceMs);
    const cloud = await startCloud(3);
    t.teardown(() => cloud.stop());
    const [first, second, last] = await cloud.hosts();
    const { token } = await cloud.token('shoal');
    const json = async (...words) => JSON.parse(await cloud.shoalOk(...words, '--output', 'json'));
    const nova = async (method, path, body?) => {
      const headers = {
        'x-auth-token': token,
        'content-type': 'application/json',
        'openstack-api-version': 'compute 2.60',
      };
      const answer = await fetch(`${first.apiUrl}/compute/v2.1${path}`, {
        method,
        headers,
        body: JSON.stringify(body),
      });
      const text = await answer.text();
      t.true(answer.ok, text);
      return text && JSON.parse(text);
    };
    const [file, url, keyFile] = ['halt.raw', 'target', 'recovery.key'].map((name) =>
      join(cloud.directory, name),
    );
    writeFileSync(file, haltingDisk);
    const image = await json('image', 'create', 'halt', '--file', file);
    for (const [id, ram, storage] of [
      ['replicated', 64, 'replicated'],
      ['larger', 96, 'replicated'],
      ['local', 64, 'local'],
    ]) {
      await nova('POST', '/flavors', { flavor: { id, name: id, ram, vcpus: 1, disk: 1 } });
      await nova('POST', `/flavors/${id}/os-extra_specs`, { extra_specs: { 'shoal:root_disk': storage } });
    }

    const reach = (id, status) =>
      until(`${id} is ${status}`, { catches: true }, async () => {
        const { server } = await nova('GET', `/servers/${id}`);
        return server.status === status && !server['OS-EXT-STS:task_state'];
      });
    const addServer = async (name, fields, action?, status?) => {
      const server = {
        name,
        imageRef: image.id,
        flavorRef: 'replicated',
        networks: 'none',
        availability_zone: (name.startsWith('local') ? second : first).name,
      };
      const { id } = (await nova('POST', '/servers', { server: { ...server, ...fields } })).server;
      await reach(id, 'ACTIVE');
      if (action) await nova('POST', `/servers/${id}/action`, action).then(() => reach(id, status));
      return name;
    };
    const rootVolume = {
      uuid: image.id,
      source_type: 'image',
      destination_type: 'volume',
      volume_size: 1,
      boot_index: 0,
    };
    const names = await Promise.all([
      addServer('running', {}),
      addServer('suspended', {}, { suspend: null }, 'SUSPENDED'),
      addServer('shelved', {}, { shelve: null }, 'SHELVED_OFFLOADED'),
      addServer('rescued', {}, { rescue: {} }, 'RESCUE'),
      addServer('resizing', {}, { resize: { flavorRef: 'larger' } }, 'VERIFY_RESIZE'),
      addServer('on-volume', { imageRef: '', block_device_mapping_v2: [rootVolume] }),
      addServer('local-paused', { flavorRef: 'local' }, { pause: null }, 'PAUSED'),
      addServer('local-suspended', { flavorRef: 'local' }, { suspend: null }, 'SUSPENDED'),
      addServer('local-rescued', { flavorRef: 'local' }, { rescue: {} }, 'RESCUE'),
      addServer(
        'local-resizing',
        { flavorRef: 'local' },
        { resize: { flavorRef: 'larger' } },
        'VERIFY_RESIZE',
      ),
      addServer('far', { availability_zone: last.name }),
      addServer('far-local', { flavorRef: 'local', availability_zone: last.name }),
    ]);
    await cloud.shoalOk('volume', 'create', 'data', '--size', '1', '--wait');
    await cloud.shoalOk('volume', 'snapshot', 'create', 'monday', '--volume', 'data', '--wait');
    mkdirSync(url);
    await cloud.shoalOk('backup', 'target', 'add', 'nas', '--url', url, '--key-file', keyFile);

    const newestItems = async () => {
      const archive = await openArchive(fakeRuntime(), { url, key: parseRecoveryKey(readFileSync(keyFile)) });
      const [manifest] = (await archive.backups()).backups;
      const items = [];
      for await (const part of archive.parts(manifest))
        if (part.kind === 'disks')
          items.push(...(await Array.fromAsync(archive.readPart(manifest.clusterId, part))));
      return new Map(items.map((item) => [item.server?.record.name ?? (item.volume.name || 'root'), item]));
    };
    await cloud.shoalOk('backup', 'run', '--wait');
    const items = await newestItems();
    t.deepEqual([...items.keys()].sort(), [...names, 'data', 'root'].sort());
    for (const name of names) t.is(items.get(name).disks.length, name === 'on-volume' ? 0 : 1, name);
    t.is(items.get('root').serverId, items.get('on-volume').server.record.id);
    t.like(items.get('data').snapshots, [{ record: { name: 'monday' } }]);

    // The resize may have moved a second server with local disks to that host.
    const { servers } = await nova('GET', `/servers/detail?host=${last.name}`);
    const unreachable = servers.map(({ name }) => name).filter((name) => name.includes('local'));
    await cloud.shoalOk('dev', 'kill', last.name, '--power');
    const { status, err } = await cloud.shoal('backup', 'run', '--wait');
    t.is(status, 1);
    t.regex(err, /is incomplete: [\s\S]+Cannot back up server "far-local" .+ has its copy from /);
    const named = Array.from(err.matchAll(/Cannot back up \w+ "(.+?)"/g), ([, name]) => name);
    t.deepEqual(named.sort(), unreachable.sort(), err);
    const later = await newestItems();
    t.deepEqual(later.get('far-local'), items.get('far-local'));
    t.true(later.get('far').atMs > items.get('far').atMs);
    const verified = await cloud.shoal('backup', 'verify');
    t.is(verified.status, 1);
    t.regex(verified.out, /is intact/);
    t.regex(verified.err, /Missing:\n[\s\S]*"far-local"[\s\S]*is incomplete/);
  },
);
