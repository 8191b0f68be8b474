/** Servers with replicated disks on fake hosts, whose disks hold a word each. */

import { boot, clientOf } from '../compute/calls.ts';
import { callApi, startCloud, untilStatus } from '../compute/cloud.ts';
import { untilSettled } from '../fake/idle.ts';

const noRoom = { vcpus: 8, memoryMiB: 64, diskGiB: 100 };

/** Servers run on `a`. `through` stands between that host and what it shares. */
export const openRig = async (t, { through = undefined, isScheduling = true, formats = undefined } = {}) => {
  const cloud = await startCloud(t);
  const a = await cloud.addHost('a', { hasFabric: true, through });
  const api = await cloud.addHost('api', { hasFabric: true, formats, capacity: noRoom });
  const third = await cloud.addHost('third', { hasFabric: true, capacity: noRoom });
  if (isScheduling) for (const host of [a, api, third]) host.rewind.start();
  const caller =
    (prefix) =>
    (method, path, body?, token = 'member:p1') =>
      callApi(`${api.url}${prefix}${path}`, method, { body, token });
  const must =
    (call) =>
    async (...request) => {
      const { status, text, body } = await call(...request);
      if (status >= 300) throw new Error(`${request[0]} ${request[1]}: ${status} ${text}`);
      return body;
    };
  const call = caller('/cluster/v1');
  const [ok, cinder, nova] = [must(call), must(caller('/volume/v3')), clientOf(api)];
  const record = (id) => cloud.records.servers.get('p1', id);
  const volumeReaches = (id, status) =>
    untilSettled(
      `volume ${status}`,
      async () => (await cinder('GET', `/volumes/${id}`, undefined, 'admin:p1')).volume.status === status,
    );
  const diskOf = async (volumeId) => (await api.volumes.rewinds.find(volumeId)).diskId;
  const read = (diskId) =>
    Buffer.from(cloud.disks.blocksOf(diskId).get(0) ?? [])
      .toString()
      .trim();
  const write = (diskId, word) => void cloud.disks.blocksOf(diskId).set(0, Buffer.from(word.padEnd(4096)));
  const newVolume = async (token = 'member:p1') => {
    const { id } = (await cinder('POST', '/volumes', { volume: { size: 1, name: 'data' } }, token)).volume;
    await volumeReaches(id, 'available');
    return id;
  };
  const attach = async (id, volumeId, client = nova) => {
    await client.ok('POST', `/servers/${id}/os-volume_attachments`, { volumeAttachment: { volumeId } });
    await untilSettled('the attach', async () =>
      (await record(id)).disks.some((disk) => disk.volumeId === volumeId && disk.state === 'attached'),
    );
  };
  return {
    ...{
      cloud,
      a,
      api,
      third,
      call,
      ok,
      cinder,
      nova,
      record,
      volumeReaches,
      diskOf,
      read,
      write,
      newVolume,
      attach,
    },
    reaches: (id, status) => untilStatus(api, id, status),
    async newServer(fields = {}) {
      const [{ id }, volumeId] = [await boot(api, cloud, fields), await newVolume()];
      await attach(id, volumeId);
      return { id, volumeId, path: `/servers/${id}` };
    },
    async detach(id, volumeId) {
      await nova.ok('DELETE', `/servers/${id}/os-volume_attachments/${volumeId}`);
      await untilSettled(
        'the detach',
        async () => !(await record(id)).disks.some((disk) => disk.volumeId === volumeId),
      );
    },
    async transfer(volumeId, token) {
      const { transfer } = await cinder('POST', '/os-volume-transfer', { transfer: { volume_id: volumeId } });
      await cinder(
        'POST',
        `/os-volume-transfer/${transfer.id}/accept`,
        { accept: { auth_key: transfer.auth_key } },
        token,
      );
    },
    writeAll: async (id, word) => {
      for (const disk of (await record(id)).disks) write(disk.id, word);
    },
    readAll: async (id) => (await record(id)).disks.map((disk) => read(disk.id)),
    take: (path, body = {}) => ok('POST', `${path}/restore-points`, body),
    timeline: (path) => ok('GET', `${path}/restore-points`),
    storedPoints: () => cloud.disks.stored().filter((name) => /\/(point|backup)-/.test(name)),
    /** Lets the schedulers look, `stepMs` later each time, until it holds. */
    passUntil: (what, holds, stepMs = 11_000) =>
      untilSettled(what, async () => (await holds()) || void cloud.skipRewindTime(stepMs)),
  };
};
