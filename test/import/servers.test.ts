/** Imports and exports through the APIs of fake hosts, as a member. */
import { existsSync } from 'node:fs';
import test from 'ava';
import { exportServer } from '../../cli/export/export-server.ts';
import { importServer } from '../../cli/import/import-server.ts';
import { openServices } from '../../proto/client/client.ts';
import { messageOf } from '../../proto/client/error-message.ts';
import { deleteServer } from '../../proto/client/launch.ts';
import { neutron } from '../../proto/client/network.ts';
import { encodeData } from '../../proto/disk-stream.ts';
import { ShoalError } from '../../proto/error.ts';
import { MiB } from '../../proto/units.ts';
import { clientOf as novaOf } from '../compute/calls.ts';
import { openRig } from '../rewind/rig.ts';
import { lacking, skipIf } from '../skip.ts';
import { until } from '../until.ts';
import { domain, domainDisk, scratch, vma } from './samples.ts';

const codes = { 400: 'BAD_REQUEST', 403: 'FORBIDDEN', 404: 'NOT_FOUND', 409: 'CONFLICT', 413: 'TOO_LARGE' };

/** `around` gets each request, and a function that sends it. */
const clientOf = ({ api }, token = 'member:p1', around = (_request, send) => send()) => {
  const send = async ({ method, path, headers, body, signal }) => {
    const response = await fetch(api.url + path, {
      method,
      headers: { 'x-auth-token': token, ...headers },
      body,
      signal,
      duplex: 'half',
    });
    if (response.ok) return response;
    throw new ShoalError(codes[response.status] ?? 'INTERNAL', messageOf(await response.text()));
  };
  const transport = (request) => around(request, () => send(request));
  return { ...openServices(transport, { compute: '2.93', volume: '3.66' }), projectId: token.split(':')[1] };
};

const open = async (t, token?) => {
  const rig = await openRig(t, { isScheduling: false });
  const member = clientOf(rig, token);
  return {
    ...{ rig, member, ...scratch(t) },
    /** Of volumes, of ports that an import has made, and of servers. */
    counts: async () => [
      (await member.volume.list('GET /volumes/detail')).length,
      (await neutron.port.list(member)).filter(({ name }) => name.includes('-nic')).length,
      (await member.compute.list('GET /servers/detail')).length,
    ],
    /** The words in each disk, by the offset of their block. */
    wordsOf: async (id) =>
      (await rig.cloud.records.servers.get(member.projectId, id)).disks.map((disk) =>
        Object.fromEntries(
          Array.from(rig.cloud.disks.blocksOf(disk.id), ([offset, bytes]) => [
            offset,
            Buffer.from(bytes).toString().replaceAll('\0', ''),
          ]),
        ),
      ),
  };
};

test.before(() => {
  process.stderr.write = () => true;
});

skipIf(test, lacking('qemu-utils'))(
  'a sparse disk of 2 TiB sends only its data, and comes back the same from an OVA',
  async (t) => {
    const { rig, member, at, write, sparse, sh, counts, wordsOf } = await open(t);
    const words = [{ 0: 'boot' }, { 0: 'first', [2 ** 41 - 4096]: 'last' }, { 8192: 'third' }];
    for (const [index, size] of [MiB, 2 ** 41, MiB].entries()) sparse(`d${index}`, size, words[index]);
    const devices = domainDisk('hda', '/x/d0') + domainDisk('hdb', '/x/d1') + domainDisk('vda', '/x/d2');
    let sentBytes = 0;
    const counting = clientOf(rig, 'member:p1', (request, send) => {
      if (request.path.endsWith('shoal-data')) sentBytes += request.body.length;
      return send();
    });
    const server = await importServer(
      counting,
      write('db.xml', domain({ devices, name: 'a &lt;b&gt;' })),
      {},
    );
    t.like(server, { name: 'a <b>', status: 'ACTIVE', flavor: { id: '1' } });
    t.is(sentBytes, 4 * (4096 + 12));
    const shapeOf = async (id) => {
      const { hardware, disks } = await rig.record(id);
      const ports = await neutron.port.list(member, { device_id: id });
      return [
        hardware,
        disks.map(({ device, sizeBytes }) => [device, sizeBytes]),
        ports.map((port) => port.mac_address),
        await wordsOf(id),
      ];
    };
    const shape = [
      { diskBus: 'ide' },
      [
        ['/dev/sda', 2 ** 30],
        ['/dev/sdb', 2 ** 41],
        ['/dev/vda', 2 ** 30],
      ],
      ['52:54:00:12:34:56'],
      words,
    ];
    t.deepEqual(await shapeOf(server.id), shape);
    const { volumeId } = (await rig.record(server.id)).disks[1];
    await t.throwsAsync(
      member.compute.call('DELETE /servers/:serverId/os-volume_attachments/:volumeId', {
        serverId: server.id,
        volumeId,
      }),
      { message: /Stop the server/ },
    );

    await exportServer(member, server, at('out.ova'));
    await t.throwsAsync(exportServer(member, server, at('out.ova')), { code: 'CONFLICT' });
    await until('the point is gone', () => rig.storedPoints().length === 0);
    t.regex(
      sh('tar -xvf out.ova; sha256sum --quiet -c *.mf; qemu-io -r -c "read -v 2199023251456 4" *disk2.vmdk'),
      /^a_b_\.ovf\na_b_\.mf\n.*last/s,
    );
    await t.throwsAsync(importServer(member, at('out.ova'), {}), {
      message: /A server named "a <b>" exists/,
    });
    await t.throwsAsync(importServer(member, at('out.ova'), { name: 'twin' }), {
      message: /Cannot keep the MAC address .* --new-macs/,
    });
    await deleteServer(member, server);
    await until('all is gone', async () => (await counts()).join() === '0,0,0');
    t.deepEqual(await shapeOf((await importServer(member, at('out.ova'), {})).id), shape);
  },
);

const config = (more = '') =>
  `name: mail\nvirtio0: a\nvirtio1: b\nnet0: virtio=BC:24:11:00:00:01,bridge=vmbr0\n${more}`;
const backup = (more?) =>
  vma(config(more), {
    'drive-virtio0': Buffer.alloc(MiB).fill('a', 0, 1),
    'drive-virtio1': Buffer.alloc(MiB).fill('b', 4096, 4097),
  });

test('an import that dies after each of its changes in turn is resumed, and nothing is doubled or sent twice', async (t) => {
  const { rig, member, write, counts, wordsOf } = await open(t);
  const path = write('a.vma', backup());
  const seen = new Map();
  let server: { id: string } | undefined;
  for (let run = 0; !server && run < 40; run++) {
    let isDead = false;
    const mortal = clientOf(rig, 'member:p1', async ({ method, path, body }, send) => {
      const response = isDead || (await send());
      const key = `${method} ${path} ${body}`;
      if (!isDead && method !== 'GET') isDead = seen.set(key, (seen.get(key) ?? 0) + 1).get(key) === 1;
      if (isDead) throw new Error('killed');
      return response;
    });
    server = await importServer(mortal, path, {}).catch((error) => void t.is(error.message, 'killed'));
  }
  t.deepEqual(
    [await counts(), await wordsOf(server.id)],
    [
      [2, 1, 1],
      [{ 0: 'a' }, { 4096: 'b' }],
    ],
  );
  // Each was repeated once, because the run died before it could record the write.
  t.deepEqual(
    [...seen].filter(([key]) => key.includes('shoal-data')).map(([, count]) => count),
    [2, 2],
  );
  t.deepEqual(
    (await member.volume.list('GET /volumes/detail')).map(({ metadata }) => metadata),
    [{}, {}],
  );
});

test('a server that finds no host keeps the data for the next run, and damage leaves nothing', async (t) => {
  const { rig, member, write, counts, wordsOf } = await open(t, 'member:p-admin');
  await t.throwsAsync(importServer(member, write('cut.vma', backup().subarray(0, -1)), {}), {
    code: 'UNPROCESSABLE',
  });
  await until('all is gone', async () => (await counts()).join() === '0,0,0');
  const admin = clientOf(rig, 'admin:p-admin');
  const path = write('a.vma', backup('memory: 9000000'));
  await t.throwsAsync(importServer(member, path, {}), {
    message: /shoal flavor create import.1c.9000000m --vcpus 1 --ram 9000000/,
  });
  await admin.compute.call('PUT /os-quota-sets/:projectId', {
    projectId: 'p-admin',
    body: { quota_set: { ram: -1 } },
  });
  await t.throwsAsync(importServer(admin, path, {}), { code: 'NO_CAPACITY' });
  await t.throwsAsync(importServer(member, write('b.vma', backup()), {}), { message: /from other files/ });
  const noData = clientOf(rig, 'member:p-admin', (request, send) =>
    request.path.endsWith('shoal-data') ? t.fail() : send(),
  );
  const { id } = await importServer(noData, path, { flavor: 'm1.nano' });
  t.deepEqual(
    [await counts(), await wordsOf(id)],
    [
      [2, 1, 1],
      [{ 0: 'a' }, { 4096: 'b' }],
    ],
  );
  t.like(await importServer(member, path, { abandon: true }), { deleted_volumes: 0, deleted_ports: 0 });

  const plan = (more, options?) =>
    importServer(member, write('c.vma', backup(more)), { dryRun: true, ...options });
  t.like(await plan('memory: 3000'), { flavor: 'm1.medium' });
  const second = 'net1: virtio=BC:24:11:00:00:02,bridge=dmz';
  await t.throwsAsync(plan(second), { message: /Add --network "vmbr0=NETWORK" --network "dmz=NETWORK"/ });
  for (const name of ['dmz', 'lan']) await neutron.network.create(member, { name });
  t.like(await plan(second, { network: ['vmbr0=lan'] }), { nics: [{ network: 'lan' }, { network: 'dmz' }] });
});

test('a write is refused if the volume changes hands while its body arrives', async (t) => {
  const begun = Promise.withResolvers();
  const { rig, member } = await open(t);
  const id = await rig.newVolume();
  const diskId = await rig.diskOf(id);
  async function* slowly() {
    yield encodeData({ offset: 0, bytes: Buffer.from('late'.padEnd(4096)) });
    await begun.promise;
    await rig.transfer(id, 'member:p2');
  }
  const through = (part, name) =>
    name === 'disks' ? { ...part, update: (...args) => begun.resolve() ?? part.update(...args) } : part;
  const slow = clientOf({ api: await rig.cloud.addHost('slow', { through }) });
  await t.throwsAsync(slow.volume.call('PUT /volumes/:id/shoal-data', { id, bytes: slowly() }), {
    code: 'NOT_FOUND',
  });
  t.is(rig.read(diskId), '');

  const { id: serverId, volumeId } = await rig.newServer();
  await t.throwsAsync(member.volume.call('PUT /volumes/:id/shoal-data', { id: volumeId }), {
    message: /must be available/,
  });
  await rig.attach(serverId, id, novaOf(rig.api, 93, 'admin:p1'));
  const { at, sh } = scratch(t);
  await exportServer(member, { id: serverId, name: 's' }, at('s.ova'));
  t.is(
    sh('tar -tf s.ova'),
    's.ovf\ns.mf\ns-disk1.vmdk\ns-disk2.vmdk\n',
    "the other project's volume is left out",
  );
  await t.throwsAsync(exportServer(clientOf(rig, 'member:p2'), { id: serverId, name: 's' }, at('t.ova')), {
    code: 'NOT_FOUND',
  });
  t.false(existsSync(at('t.ova')) || existsSync(at('t.ova.partial')));
});
