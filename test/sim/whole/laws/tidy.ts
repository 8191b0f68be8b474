/** The end of a run: the law Kept for all that is left, and then Tidy. Deleting everything leaves no row, body, chunk, port or quota in use. */

import { sub } from '../../../../agent/store/namespace.ts';
import { partitionOfKey } from '../../../../agent/table/storage/keys.ts';
import { listGroups, scanGroup } from '../../../../agent/table/storage/row-store.ts';
import { minuteMs } from '../../../../proto/units.ts';
import { bodiesIn } from '../../../table/bodies.ts';
import { admin } from '../site.ts';
import { cluster, compute, network, read, readKept, volume } from '../tenants.ts';
import { checkImageKept } from '../workload/images.ts';
import { checkObject } from '../workload/objects.ts';
import { settled as serverSettled } from '../workload/servers.ts';
import { serve, settled as volumeSettled } from '../workload/volumes.ts';
import { checkEffects, checkMachine } from './effects.ts';

/** It makes nothing, and does not wait for green health. */
export const readBack = async (cloud, random) => {
  for (const tenant of cloud.tenants) {
    const turn = { cloud, tenant, random };
    for (const key of tenant.bucket.keys) await checkObject(tenant, key);
    for (const each of tenant.networks)
      await readKept(tenant, tenant.networks, each, `${network}/networks/${each.id}`);
    for (const each of tenant.servers) if (await serverSettled(turn, each)) await checkMachine(turn, each.id);
    for (const each of tenant.volumes) {
      const status = (await volumeSettled(turn, each))?.status;
      if (each.imageId && ['available', 'in-use'].includes(status)) checkImageKept(cloud, each);
      if (status !== 'available') continue;
      const box = cloud.site.boxes.includes(each.servedOn) ? each.servedOn : undefined;
      const look = async (saw) => {
        const refusal = await serve(turn, each, 0, box);
        saw(refusal);
        return !refusal;
      };
      await cloud.until(`an export of the available volume ${each.id}`, look, {
        law: 'True status',
        withinMs: 90_000,
      });
    }
  }
};

export const checkKept = async (cloud, random) => {
  await readBack(cloud, random);
  if (cloud.world.seed % 2 === 0) await checkEffects({ cloud, tenant: cloud.tenants[0], random });
};

/** In the order in which users delete them: where they are listed, and under which key. */
const kinds = [
  [`${compute}/servers`, 'servers'],
  [`${volume}/snapshots`, 'snapshots'],
  [`${volume}/volumes`, 'volumes'],
  [`${network}/floatingips`, 'floatingips'],
  [`${network}/routers`, 'routers'],
  [`${network}/ports`, 'ports'],
  [`${network}/networks`, 'networks'],
];

/** Resolves with what it has found. */
const deleteOwn = async (tenant) => {
  for (const [path, key] of kinds) {
    const query = path.startsWith(network) ? `?project_id=${tenant.id}` : '';
    const found = (await tenant.read(path + query))[key];
    for (const { id } of found) {
      if (key === 'routers')
        for (const port of (await tenant.read(`${network}/ports?device_id=${id}`)).ports)
          if (port.device_owner.includes('interface'))
            await tenant.call('PUT', `${path}/${id}/remove_router_interface`, { port_id: port.id });
      // No tenant makes a port by itself, so each must go with its server or router.
      if (key !== 'ports') await tenant.call('DELETE', `${path}/${id}`);
    }
    if (found.length > 0) return `${key} ${found.map(({ id }) => id)}`;
  }
  const account = `/object-store/v1/AUTH_${tenant.id}`;
  const namesIn = async (path) =>
    [(await tenant.read(`${path}?format=json`)) || []].flat().map(({ name }) => name);
  const buckets = await namesIn(account);
  for (const bucket of buckets) {
    for (const name of await namesIn(`${account}/${bucket}`))
      await tenant.call('DELETE', `${account}/${bucket}/${name}`);
    await tenant.call('DELETE', `${account}/${bucket}`);
  }
  return buckets.length > 0 && `containers ${buckets}`;
};

const usedIn = (quotas) =>
  Object.entries(quotas).flatMap(([name, { in_use, used, reserved }]) =>
    (in_use || used || reserved) && !name.startsWith('security_group') ? name : [],
  );

const quotasInUse = async ({ id, read }) => [
  ...usedIn((await read(`${compute}/os-quota-sets/${id}/detail`)).quota_set),
  ...usedIn((await read(`${volume}/os-quota-sets/${id}?usage=true`)).quota_set),
  ...usedIn((await read(`${network}/quotas/${id}/details`)).quota),
];

/** By table, the live rows in the stores of a site's hosts. */
export const liveRows = ({ boxes }) => {
  const counts = {};
  for (const { rows } of boxes)
    for (const { record } of listGroups(sub(rows.writer, 'tables'), undefined, Infinity))
      if (record.rows > 0) counts[record.table] = (counts[record.table] ?? 0) + record.rows;
  return counts;
};

/** True if the only chunks with references are those of one version of one disk. */
const isOneDiskVersionLeft = ({ boxes }) => {
  const users = new Set<string>();
  for (const { rows } of boxes) {
    const reader = sub(rows.writer, 'tables');
    for (const { key, record } of listGroups(reader, undefined, Infinity)) {
      if (!record.table.includes('chunk-ref') || record.rows === 0) continue;
      const place = { partition: partitionOfKey(key), group: key.subarray(3) };
      const all = { from: new Uint8Array(), to: null, limit: Infinity, values: true };
      for (const { sortKey } of scanGroup(reader, place, all).rows) users.add(sortKey);
    }
  }
  return users.size === 1 && users.values().every((user) => user.startsWith('disk:'));
};

/**
 * Those of the cluster, of projects and users, of the external network, and of history. Any other must be empty. Chunks
 * are collected once `chunk-ref` has no row for them, which the scenario `cluster` checks.
 */
const lastingTables = new RegExp(
  `^wide:(${[
    'api-address|host-lease|host-liveness|invite|key-rotation|syslog|rollout.*|restore|standby.*|site.*|compute-.*|flavor.*|identity\\..*|backup-.*',
    'network\\.(seal|host|network|rbac_policy|subnet|segment|usage|rebuilt-index|default-group|security_group.*)|block-storage\\.(usage|message)',
    'server-(deleted.*|event|migration)|image-(id|index-build)|object-account',
  ].join('|')})$`,
);

export const checkTidy = async (cloud) => {
  const { site, tenants } = cloud;
  const untilNone = (what, look, options?) =>
    cloud.until(
      `the deletion of ${what}`,
      async (saw) => {
        const left = await look();
        saw(left);
        cloud.world.note('left of', what, String(left));
        return !left || left.length === 0;
      },
      options,
    );
  for (const tenant of tenants) tenant.servers.clear();
  await untilNone('the copies', async () => {
    const { projects } = await read(cloud, admin, `${cluster}/sealed-projects`);
    for (const { id } of projects) await site.call(admin, 'DELETE', `${cluster}/sealed-projects/${id}`);
    return projects;
  });
  // The admin's project has the external network, which the others must have left.
  for (const tenant of tenants) await untilNone(`the resources of ${tenant.name}`, () => deleteOwn(tenant));
  await untilNone('the images', async () => {
    const { images } = await read(cloud, admin, '/image/v2/images?visibility=all');
    for (const { id } of images) await site.call(admin, 'DELETE', `/image/v2/images/${id}`);
    return images.map(({ id }) => id);
  });
  for (const tenant of tenants) await untilNone(`the quotas of ${tenant.name}`, () => quotasInUse(tenant));
  await untilNone('the machines, sockets and ports', async () =>
    site.boxes.flatMap((box) => {
      const { plugs = {} } = JSON.parse(box.files.get('/data/network.json') ?? '{}');
      return [...box.machines.keys(), ...box.devices().keys(), ...Object.keys(plugs)].map(
        (what) => `${what} on ${box.name}`,
      );
    }),
  );
  await untilNone('the bodies of rows', () =>
    site.boxes.flatMap(({ name, rows }) => (bodiesIn(sub(rows.writer, 'tables')).length > 0 ? name : [])),
  );
  // A promoted site keeps the chunks of the backups that it has fetched.
  const isLasting = (table) => lastingTables.test(table) || (cloud.sites && table.includes('chunk-ref'));
  // Some sweepers come only every ten minutes, which would double the cost of each run.
  if (cloud.world.seed % 3 !== 0) return;
  const tablesLeft = () => Object.keys(liveRows(site)).filter((table) => !isLasting(table));
  await untilNone('the rows', tablesLeft).catch(async (error) => {
    // A host that could not write has not noted what it failed to release, and a storm can delay a fenced writer's
    // references until after their sweep. The manual promises those 20 minutes after this command.
    const mayHaveOrphans = cloud.wasSick || (cloud.hadStorm && isOneDiskVersionLeft(site));
    if (!mayHaveOrphans || !tablesLeft().every((table) => table.includes('chunk-ref'))) throw error;
    await site.operate('POST', '/repair', {});
    await untilNone('the orphaned references', tablesLeft, { withinMs: 25 * minuteMs });
  });
};
