/** Restore points that outlast their servers, forks of the past, and restores into the project itself. */
import { minuteMs } from '../../../../proto/units.ts';
import { admin } from '../../whole/site.ts';
import { cluster, compute } from '../../whole/tenants.ts';
import { noteBackup } from '../areas/backups.ts';
import { differs } from '../compare.ts';
import { untilEnded } from '../copies.ts';
import { eventually } from '../observer.ts';
import type { Episode } from './scene.ts';
import { openWorkshop } from './workshop.ts';

const volumesField = 'os-extended-volumes:volumes_attached';
const madeBy = ({ items }, { id }) =>
  items.find((item) => item.id === id && item.status === 'restored')?.newId;

export const keptPoints: Episode = async (scene) => {
  const { turn, me } = scene;
  const { shoal, nova, boot, addVolume, attach, visit, until, remove } = openWorkshop(scene);
  const operator = scene.api(cluster, admin);
  const [server, disk, later] = [await boot(), await addVolume(), await addVolume()];
  const path = `servers/${server.id}`;
  await attach(server, disk);
  const [rootData, diskData] = await visit(server, disk);
  await operator.ok(`PUT projects/${me.project}/rewind-quota`, { quotaGiB: 0 });
  await shoal.no(`POST ${path}/restore-points`, {});
  await operator.ok(`PUT projects/${me.project}/rewind-quota`, { quotaGiB: null });
  const { id: to, takenAt } = (await shoal.ok(`POST ${path}/restore-points`, {})).json;
  await attach(server, later);
  await visit(server, disk, later);
  // A volume's past is also in the points of its server.
  const { id } = (await shoal.ok(`POST volumes/${disk.id}/rewind`, { to: takenAt, as: 'past' })).json;
  await visit(await until('volume', id, { status: 'available', name: 'past' }, diskData));
  // A volume that has left the server since, or has come, stays as it is.
  await nova.ok(`DELETE ${path}/os-volume_attachments/${disk.id}`);
  await until('volume', disk.id, { status: 'available' });
  // The server's record follows a moment later.
  await eventually(turn, async () => {
    const { status, told } = await shoal.call(`POST ${path}/rewind`, { to });
    return status !== 202 && told;
  });
  await visit(
    await until('server', server.id, { status: 'ACTIVE' }, rootData),
    await until('volume', later.id, {}, later.$data),
  );
  await visit(disk);
  await shoal.ok(`PUT ${path}/restore-points/${to}/lock`, { for: '1d' });
  await shoal.no(`DELETE ${path}/restore-points/${to}/lock`);
  await remove(server, disk);
  await turn.cloud.sleep(minuteMs);
  await scene.api(cluster, scene.stranger).no(`POST ${path}/rewind`, { to, as: 'taken' });
  await shoal.no(`POST ${path}/rewind`, { to });
  await shoal.has(`GET projects/${me.project}/locked-points`, {
    locked: [{ id: server.id, isDeleted: true }],
  });
  const { json } = await shoal.ok(`POST ${path}/rewind`, { to, as: 'back' });
  const copy = await until('server', json.id, { status: 'ACTIVE', [volumesField]: [{}] }, rootData);
  await visit(copy, await until('volume', copy[volumesField][0].id, { status: 'in-use' }, diskData));
};

export const pastForks: Episode = async (scene) => {
  const { turn, me } = scene;
  const { shoal, operator, plain, boot, addVolume, visit, until } = openWorkshop(scene);
  const [server, disk] = [await boot(), await addVolume()];
  const [[rootData], [diskData]] = [await visit(server), await visit(disk)];
  // The project's policy gives the volume a point, unasked.
  await shoal.ok(`PUT projects/${me.project}/rewind-policy`, { policy: '1h:1d' });
  await shoal.has(`GET volumes/${disk.id}/restore-points`, {
    policy: '1h:1d',
    points: [{ kind: 'scheduled' }],
  });
  const { takenAt: at } = (await shoal.ok(`POST servers/${server.id}/restore-points`, {})).json;
  await visit(server);
  await visit(disk);
  await shoal.ok(`POST servers/${server.id}/restore-points`, {});
  const fork = await untilEnded(
    turn,
    (await shoal.ok('POST forks', { project: me.project, as: scene.name(), at })).json,
  );
  await visit(
    await until('server', madeBy(fork, server), { status: 'ACTIVE', tenant_id: fork.projectId }, rootData),
  );
  await visit(await until('volume', madeBy(fork, disk), { status: 'available' }, diskData));
  await visit(server);
  // It has its original's members, and uses its original's quota.
  const inFork = { login: { ...me.login, scope: { project: { id: fork.projectId } } } };
  await scene.api(compute, inFork).has('GET servers', { servers: [{ id: madeBy(fork, server) }] });
  await operator.has(`GET os-quota-sets/${me.project}/detail`, { quota_set: { instances: { in_use: 2 } } });
  await operator.ok(`PUT os-quota-sets/${me.project}`, { quota_set: { instances: 2 } });
  await scene.api(compute, inFork).refuses('servers', plain);
  await scene.api(cluster, scene.stranger).no(`DELETE sealed-projects/${fork.projectId}`);
  await shoal.ok(`DELETE sealed-projects/${fork.projectId}`);
  await operator.has(`GET servers/${madeBy(fork, server)}`, 404);
};

/** Only what the project lacks comes back, from the newest backup. */
export const lostAndRestored: Episode = async (scene) => {
  const { turn, me } = scene;
  if (turn.model.all('target').length === 0) return;
  const { shoal, boot, addVolume, visit, until, remove } = openWorkshop(scene);
  const [server, lost, kept] = [await boot({ name: 'lost' }), await addVolume(), await addVolume()];
  for (let count = 0; count < 2; count++) {
    for (const doc of [server, lost, kept]) await visit(doc);
    await noteBackup(turn, (await turn.must('POST', `${cluster}/backup-runs`, {})).runs[0].id);
  }
  await visit(kept);
  await remove(server, lost);
  const restore = async (body) => untilEnded(turn, (await shoal.ok('POST restores', body)).json);
  await scene.api(cluster, scene.stranger).no('POST restores', { kind: 'server', name: server.id });
  const single = await restore({ kind: 'server', name: 'lost' });
  await visit(
    await until('server', madeBy(single, server), { status: 'ACTIVE', name: 'lost' }, server.$data),
  );
  const whole = await restore({ kind: 'project', name: me.project });
  turn.judge(
    differs(
      'what a restore has made twice',
      [undefined, undefined],
      [server, kept].map((doc) => madeBy(whole, doc)),
    ),
  );
  await visit(
    await until('volume', madeBy(whole, lost), { status: 'available', name: lost.name }, lost.$data),
  );
  await visit(kept);
};
