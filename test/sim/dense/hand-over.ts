/** The end of some runs: the cloud is handed over to a standby while work is under way, and must there be what the model says. */
import { secondMs } from '../../../proto/units.ts';
import { buildSite } from '../whole/prepare.ts';
import { isOk } from '../whole/site.ts';
import { cluster, compute } from '../whole/tenants.ts';
import { access } from '../whole/workload/copies.ts';
import { promote, untilHeld } from '../whole/workload/sites.ts';
import { noteBackup } from './areas/backups.ts';
import { hostField, isCalm, mayBoot, replicatedFlavorOf } from './areas/server-states.ts';
import { any } from './compare.ts';

/** A build then outlasts the steps of a hand-over, but not its grace. */
const [slowStepMs, graceSeconds] = [20 * secondMs, 120];

/** Resolves with whether it was possible. */
export const handOver = async (turn): Promise<boolean> => {
  const { cloud, model, must, tenant } = turn;
  if (model.all('target').length === 0 || !model.all('server').every(isCalm)) return false;
  const from = cloud.site;
  await noteBackup(turn, (await must('POST', `${cluster}/backup-runs`, {})).runs[0].id);
  const to = await buildSite(cloud, 'b', [{}], access);
  await must('POST', `${cluster}/standby/hand-over`, { graceSeconds });
  const slowDown = (stepMs: number) =>
    from.boxes.map(({ ailments }) => Object.assign(ailments, { stepDelayMs: stepMs }));
  slowDown(secondMs);
  // The last phase in which requests are accepted.
  while ((await from.operate('GET', '/standby/hand-over')).json.handOver.phase === 'copying')
    await cloud.sleep(200);
  await cloud.sleep(300);
  slowDown(slowStepMs);
  const fields = { name: turn.name(), imageRef: tenant.imageId, flavorRef: 'small', networks: 'none' };
  const answer = await tenant.call('POST', `${compute}/servers`, { server: fields });
  if (isOk(answer))
    model.add('server', {
      id: answer.json.server.id,
      status: 'ACTIVE',
      $data: model.get('image', tenant.imageId).$data,
      $boots: 0,
    });
  const { backups } = await cloud.until('the hand-over', async (saw) => {
    const shown = (await from.operate('GET', '/standby/hand-over')).json.handOver;
    saw(shown);
    return shown.phase === 'handed-over' && shown;
  });
  await untilHeld(cloud, to, backups[0].id);
  turn.judge(!(await promote(turn, to)) && 'the standby refuses its promotion');
  cloud.world.fault('hand-over');

  // What belongs to the hosts or to the target stays behind, and so do restore points. `promote` has changed a flavor.
  await turn.observer.accept(turn, [
    'flavor',
    'service',
    'aggregate',
    'invite',
    'target',
    'savedCloud',
    'settings',
  ]);
  Object.assign(model.deleted, { server: [], volume: [] });
  for (const doc of [...model.all('server'), ...model.all('volume')]) doc.timeline = any;
  // Unfinished uploads are in no backup.
  for (const object of model.all('object')) object.upload = null;
  for (const image of model.where('image', 'status', 'uploading'))
    Object.assign(image, { status: 'queued', size: any });
  // A status that an admin has only set is corrected, and so is that of a backup without its objects or its parent.
  const isDoubtful = model.all('backup').some(({ status, $isFixed }) => status === 'error' || $isFixed);
  for (const doc of model.all('snapshot', ({ status }) => status === 'error'))
    Object.assign(doc, { status: any, 'os-extended-snapshot-attributes:progress': any });
  if (isDoubtful) await turn.observer.accept(turn, ['backup']);
  if (isDoubtful) for (const doc of model.where('backup', 'status', 'error')) doc.$parent = undefined;
  for (const server of model.all('server')) Object.assign(mayBoot(server), { [hostField]: any });
  for (const server of model.all('server', ({ flavor }) => flavor))
    server.flavor = replicatedFlavorOf(server);
  return true;
};
