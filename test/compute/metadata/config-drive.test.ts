import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { buildConfigDrive } from '../../../agent/compute/metadata/config-drive.ts';
import { buildIso } from '../../../agent/hypervisor/iso9660.ts';
import { lacking, skipIf } from '../../skip.ts';
import { clientOf, serverBody } from '../calls.ts';
import { untilStatus } from '../cloud.ts';
import { startNetworkedCloud } from '../networks.ts';
import { aServer } from '../samples.ts';

/** A reader of its own: finds files by walking the Joliet tree. */
const readIso = (image: Uint8Array): Map<string, string> => {
  const bytes = Buffer.from(image);
  const found = new Map<string, string>();
  const walk = (sector: number, length: number, path: string): void => {
    for (let at = sector * 2048; at < sector * 2048 + length;) {
      const size = bytes[at] ?? 0;
      if (size === 0) {
        at = (Math.floor(at / 2048) + 1) * 2048;
        continue;
      }
      const name = Buffer.from(bytes.subarray(at + 33, at + 33 + (bytes[at + 32] ?? 0)));
      const [to, bytesLong] = [bytes.readUInt32LE(at + 2), bytes.readUInt32LE(at + 10)];
      if (name.length > 1) {
        const full = `${path}/${name.swap16().toString('utf16le')}`;
        if ((bytes[at + 25] ?? 0) & 2) walk(to, bytesLong, full);
        else found.set(full, bytes.subarray(to * 2048, to * 2048 + bytesLong).toString());
      }
      at += size;
    }
  };
  const joliet = 17 * 2048;
  walk(bytes.readUInt32LE(joliet + 158), bytes.readUInt32LE(joliet + 166), '');
  return found;
};

test('config drive: its files come back byte for byte, in many folders, also across sectors', (t) => {
  const files = Array.from({ length: 120 }, (_, n) => ({
    path: `openstack/${n % 3 === 0 ? 'latest' : 'other'}/file-number-${n}.json`,
    bytes: Buffer.from('x'.repeat(n * 37)),
  }));
  const image = buildIso('config-2', files, Date.UTC(2026, 0, 2, 3, 4, 5));
  const read = readIso(image);
  t.is(read.size, files.length);
  for (const { path, bytes } of files) t.is(read.get(`/${path}`), bytes.toString());
  t.is(Buffer.from(image).toString('latin1', 16 * 2048 + 40, 16 * 2048 + 48), 'config-2');
  t.is(image.length % 2048, 0);
});

/** Of Debian's genisoimage. */
const isoReader = 'isoinfo';

skipIf(test, lacking('genisoimage'))('config drive: isoinfo reads it too', (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-iso-'));
  t.teardown(() => rmSync(folder, { recursive: true, force: true }));
  const file = join(folder, 'config.iso');
  const data = Buffer.from('#!/bin/sh\n'.repeat(5000));
  writeFileSync(
    file,
    buildIso('config-2', [{ path: 'openstack/latest/user_data', bytes: data }], Date.now()),
  );
  const read = execFileSync(isoReader, ['-J', '-x', '/openstack/latest/user_data', '-i', file]);
  t.is(createHash('md5').update(read).digest('hex'), createHash('md5').update(data).digest('hex'));
  t.regex(execFileSync(isoReader, ['-d', '-i', file]).toString(), /Volume id: config-2/);
});

test('config drive: metadata holds name, keys and properties as Nova writes them', (t) => {
  const server = aServer({
    name: 'Web 1',
    hostName: 'web-1',
    key: { name: 'k', publicKey: 'ssh-ed25519 AAAA c' },
    metadata: { role: 'db' },
  });
  const boot = { userData: null, adminPassword: 'pw' };
  const drive = buildConfigDrive({ server, boot, ports: [], zone: 'a', seed: new Uint8Array(3) }, 0);
  const data = JSON.parse(readIso(drive).get('/openstack/latest/meta_data.json'));
  t.like(data, {
    uuid: server.id,
    name: 'Web 1',
    hostname: 'web-1',
    public_keys: { k: 'ssh-ed25519 AAAA c' },
    keys: [{ name: 'k', type: 'ssh', data: 'ssh-ed25519 AAAA c' }],
    meta: { role: 'db' },
    admin_pass: 'pw',
    random_seed: 'AAAA',
  });
});

test('config drive: it has the folders and files of each version that Nova writes', (t) => {
  const boot = { userData: btoa('x'.repeat(40_000)), adminPassword: 'pw' };
  const drive = buildConfigDrive(
    { server: aServer(), boot, ports: [], zone: 'a', seed: new Uint8Array(3) },
    0,
  );
  const files = readIso(drive);
  const namesIn = (folder) =>
    [...files.keys()].flatMap((path) => path.split(`${folder}/`)[1] ?? []).join(' ');
  const fieldsIn = (path) => Object.keys(JSON.parse(files.get(path)));
  t.is(namesIn('/openstack/2012-08-10'), 'meta_data.json user_data');
  t.is(namesIn('/openstack/2015-10-15'), 'meta_data.json network_data.json user_data vendor_data.json');
  t.is(namesIn('/openstack/2025-04-04'), namesIn('/openstack/latest'));
  t.is(
    namesIn('/ec2'),
    '2009-04-04/meta-data.json 2009-04-04/user-data latest/meta-data.json latest/user-data',
  );
  t.deepEqual(
    ['2013-10-17', '2016-06-30'].map((version) =>
      fieldsIn(`/openstack/${version}/meta_data.json`).includes('devices'),
    ),
    [false, true],
  );
  t.like(JSON.parse(files.get('/ec2/latest/meta-data.json')), {
    hostname: 'one',
    'instance-type': 'm1.nano',
    placement: { 'availability-zone': 'a' },
  });
  t.true(drive.length < 500_000, 'the user data is stored once');
});

test('personality: the files of the last build or rebuild are on the config drive, within the quotas', async (t) => {
  const { cloud, host, boot } = await startNetworkedCloud(t);
  const old = clientOf(host, 56);
  const fileOf = (text, path = '/etc/motd') => ({ path, contents: btoa(text) });
  const filesOf = (id) => {
    const drive = readIso(Buffer.from(host.hypervisor.disk.get(id).drive, 'latin1'));
    const { files = [] } = JSON.parse(drive.get('/openstack/latest/meta_data.json'));
    return files.map(({ path, content_path }) => [path, drive.get(`/openstack${content_path}`)]);
  };
  const rebuild = async (id, fields) => {
    t.is(await old.act(id, { rebuild: { imageRef: cloud.image.id, ...fields } }), 202);
    await untilStatus(host, id, 'ACTIVE');
  };
  const longest = ['/'.repeat(255), 'x'.repeat(10_240)];
  const { id } = await boot({ personality: [fileOf(''), fileOf(longest[1], longest[0])] });
  t.deepEqual(filesOf(id), [['/etc/motd', ''], longest]);
  await rebuild(id, {});
  t.deepEqual(filesOf(id), []);

  const root = {
    source_type: 'image',
    uuid: cloud.image.id,
    destination_type: 'volume',
    volume_size: 1,
    boot_index: 0,
  };
  const onVolume = await boot({ imageRef: '', block_device_mapping_v2: [root] });
  await rebuild(onVolume.id, { personality: [fileOf('new')] });
  t.deepEqual(filesOf(onVolume.id), [['/etc/motd', 'new']]);

  for (const [personality, status] of [
    [Array(6).fill(fileOf('')), 403],
    [[fileOf('x'.repeat(10_241))], 403],
    [[fileOf('', '/'.repeat(256))], 403],
    [[{ path: '/a', contents: 'not base64!' }], 400],
    [[{ path: '/a' }], 400],
  ]) {
    t.is(await old.status('POST', '/servers', serverBody(cloud, { personality })), status);
    t.is(await old.act(id, { rebuild: { imageRef: cloud.image.id, personality } }), status);
  }
  t.is(await clientOf(host, 57).status('POST', '/servers', serverBody(cloud, { personality: [] })), 400);
  t.like((await old.get('/limits')).limits.absolute, { maxPersonality: 5, maxPersonalitySize: 10_240 });
});
