/** The servers, volumes and images of an episode's project. Their documents carry `$data`, as those of the model do. */
import { admin } from '../../whole/site.ts';
import { cluster, compute, volume } from '../../whole/tenants.ts';
import { showCopy } from '../copies.ts';
import { blank, visitExport, visitGuest } from '../disks.ts';

export const openWorkshop = ({ turn, api, me, name }) => {
  const [nova, cinder, glance] = [compute, volume, '/image/v2'].map((base) => api(base, me));
  const until = async (kind: string, id: string, fields, $data?) => {
    const idle = kind === 'server' && { 'OS-EXT-STS:task_state': null };
    await api(kind === 'server' ? compute : volume, admin).has(`GET ${kind}s/${id}`, {
      [kind]: { ...idle, ...fields },
    });
    return { ...(await showCopy(turn, kind, id)), $kind: kind, $data };
  };
  const plain = { name: 'x', flavorRef: 'small', imageRef: turn.cloud.imageId, networks: 'none' };
  return {
    nova,
    cinder,
    glance,
    shoal: api(cluster, me),
    operator: api(compute, admin),
    until,
    plain,
    async boot(fields = {}, shows = {}, headers?) {
      const { json } = await nova.ok('POST servers', { server: { ...plain, ...fields } }, headers);
      return until('server', json.server.id, { status: 'ACTIVE', ...shows });
    },
    async act({ id }, body, shows = {}) {
      const { json } = await nova.ok(`POST servers/${id}/action`, body);
      await until('server', id, shows);
      return json;
    },
    async addVolume(fields = {}, shows = {}) {
      const { json } = await cinder.ok('POST volumes', { volume: { size: 1, name: name(), ...fields } });
      return until('volume', json.volume.id, { status: 'available', ...shows }, blank);
    },
    async addImage(fields = {}, bytes = 'boot'.repeat(128)): Promise<string> {
      const { json } = await glance.ok('POST images', {
        disk_format: 'raw',
        container_format: 'bare',
        ...fields,
      });
      await glance.ok(`PUT images/${json.id}/file`, bytes);
      return json.id;
    },
    async attach(server, disk) {
      await nova.ok(`POST servers/${server.id}/os-volume_attachments`, {
        volumeAttachment: { volumeId: disk.id },
      });
      Object.assign(disk, await until('volume', disk.id, { status: 'in-use' }, disk.$data));
    },
    /** Checks the data, and writes more. Resolves with what each then holds. */
    async visit(doc, ...volumes) {
      await (doc.$kind === 'server' ? visitGuest(turn, doc, volumes) : visitExport(turn, doc));
      return [doc, ...volumes].map(({ $data }) => $data);
    },
    async remove(...docs): Promise<void> {
      for (const { $kind, id } of docs) {
        const client = $kind === 'server' ? nova : cinder;
        await client.ok(`DELETE ${$kind}s/${id}`);
        await client.has(`GET ${$kind}s/${id}`, 404);
      }
    },
  };
};
