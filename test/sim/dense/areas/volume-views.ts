/** The other ways to see a project's volumes, and what another project must not see of them. */
import { isOk } from '../../whole/site.ts';
import { volume as api, compute } from '../../whole/tenants.ts';
import { differs, sum } from '../compare.ts';

const sizeOf = (docs) => sum(docs, ({ size }) => size);
const statuses = {
  'in-use': 'attached',
  attaching: 'attaching',
  reserved: 'reserved',
  detaching: 'detaching',
};

/** By path: what the tenant must be shown. */
const viewsOf = ({ model, tenant }) => {
  const [volumes, snapshots, backups, transfers] = ['volume', 'snapshot', 'backup', 'transfer'].map((kind) =>
    model.where(kind, '$project', tenant.id),
  );
  const types = model.all('volumeType', (type) => model.kinds.volumeType.isSharedWith(type, tenant.id));
  const useOf = ({ id, name }) => {
    const [ofVolumes, ofSnapshots] = [volumes, snapshots].map((docs) =>
      docs.filter((doc) => (doc.$type ?? doc.volume_type_id) === id),
    );
    return [
      [`volumes_${name}`, { in_use: ofVolumes.length }],
      [`snapshots_${name}`, { in_use: ofSnapshots.length }],
      [`gigabytes_${name}`, { in_use: sizeOf([...ofVolumes, ...ofSnapshots]) }],
    ];
  };
  const proxied = ({ id, size, status, name }) => ({ id, size, status, displayName: name });
  const { limits } = model.get('volumeQuota', tenant.id);
  return {
    [`${api}/volumes/summary`]: {
      'volume-summary': { total_count: volumes.length, total_size: sizeOf(volumes) },
    },
    [`${api}/volumes?all_tenants=1&with_count=true&limit=1`]: { count: volumes.length },
    [`${api}/volume-transfers/detail`]: {
      transfers: transfers.map(({ id, volume_id }) => ({ id, volume_id, auth_key: undefined })),
    },
    [`${api}/attachments`]: {
      attachments: volumes.flatMap(({ id, status, attachments: [first] }) =>
        statuses[status]
          ? { volume_id: id, status: statuses[status], instance: first?.server_id ?? null }
          : [],
      ),
    },
    [`${api}/types`]: {
      volume_types: types.map(({ id }) => ({ id, extra_specs: { red: undefined }, qos_specs_id: undefined })),
    },
    [`${api}/os-quota-sets/${tenant.id}?usage=true`]: { quota_set: Object.fromEntries(types.flatMap(useOf)) },
    [`${api}/limits`]: {
      limits: {
        absolute: {
          maxTotalVolumes: limits.volumes,
          maxTotalVolumeGigabytes: limits.gigabytes,
          totalVolumesUsed: volumes.length,
          totalSnapshotsUsed: snapshots.length,
          totalBackupGigabytesUsed: sizeOf(backups),
        },
      },
    },
    [`${compute}/os-volumes`]: { volumes: volumes.map(proxied) },
    [`${compute}/os-snapshots`]: { snapshots: snapshots.map(proxied) },
  };
};

export const checkViews = async (turn): Promise<void> => {
  const { tenant, other, random, judge, cloud } = turn;
  if (turn.isPreparing || !random.chance(0.4)) return;
  const [path, wanted] = random.pick(Object.entries(viewsOf(turn)));
  const headers = { 'openstack-api-version': 'compute 2.35, volume 3.71' };
  const ask = ({ caller }, each) => cloud.site.call(caller, 'GET', each, undefined, { headers });
  judge(differs(path, wanted, (await ask(tenant, path)).json));
  const [doc] = turn.touched;
  const hidden = {
    volume: [`volumes/${doc?.id}/metadata`, `attachments/${doc?.attachments?.[0]?.attachment_id}`],
    snapshot: [`snapshots/${doc?.id}`, `snapshots/${doc?.id}/metadata`],
    backup: [`backups/${doc?.id}`, `backups/${doc?.id}/export_record`],
    transfer: [`volume-transfers/${doc?.id}`],
  }[doc?.$project === tenant.id && doc.$kind] ?? [`os-quota-sets/${tenant.id}`];
  const secret = `${api}/${random.pick(hidden)}`;
  judge(isOk(await ask(other, secret)) && `${other.name} may read ${secret}`);
};
