/** The requests for restores, forks and purges. */

import { resultOf } from '../../../../proto/copy-result.ts';
import { copiedItem } from '../../../../proto/restore-result.ts';
import { admin, isOk } from '../../whole/site.ts';
import { cluster, identity, network, volume } from '../../whole/tenants.ts';
import { differs } from '../compare.ts';
import {
  checkBucket,
  checkCopies,
  copyName,
  deleteCopies,
  deleteProject,
  newProject,
  purge,
  untilEnded,
} from '../copies.ts';
import { swiftPath } from './buckets.ts';
import { isLocal } from './machines.ts';
import { isIn } from './server-states.ts';

export const ownIn = (saved, project, ...kinds) =>
  kinds.flatMap((kind) => saved[kind].filter((doc) => doc.$project === project));
export const isSound = (doc) => !['error', 'ERROR'].includes(doc.status);
export const isUnlimited = ({ model, tenant }) =>
  ['computeQuota', 'volumeQuota', 'networkQuota', 'balancerQuota'].every((kind) => {
    const { limits, $defaults = limits } = model.get(kind, tenant.id);
    return !differs('', $defaults, limits);
  });
/** It finds its networks and groups as they were, so that the restore makes nothing else. */
const isIntact = ({ model }, saved, doc): boolean =>
  saved.port
    .filter(({ device_id }) => device_id === doc.id)
    .every(
      (port) =>
        !differs(
          '',
          JSON.parse(
            JSON.stringify({ ...port, status: undefined, updated_at: undefined, revision_number: undefined }),
          ),
          model.get('port', port.id),
        ),
    );

export const restoreOne = (turn, backup, saved) => {
  const { random, tenant, other } = turn;
  const kind = random.pick(['server', 'volume', 'bucket']);
  const isForeign = random.chance(0.1);
  const [doc] = random.sample(
    ownIn(saved, (isForeign ? other : tenant).id, kind).filter(
      (each) => isSound(each) && isIntact(turn, saved, each),
    ),
    1,
  );
  const [as, stopped] = [copyName(turn), kind === 'server' && random.chance(0.3)];
  return (
    doc &&
    isUnlimited(turn) && {
      body: { kind, name: doc.id, backup: backup.id, as, stopped },
      refused: isForeign,
      may: /flavor/,
      async effect(json) {
        const restore = await untilEnded(turn, json);
        const seen = [
          await other.read(`${cluster}/restores/${restore.id}`),
          await other.read(`${cluster}/restores`),
        ];
        turn.judge(JSON.stringify(seen).includes(restore.id) && `${other.name} is shown the restore`);
        if (restore.status === 'failed' && /flavor|type/.test(restore.error.message)) return;
        await checkCopies(
          turn,
          saved,
          restore,
          kind === 'bucket' ? [] : [stopped ? { ...doc, status: 'SHUTOFF' } : doc],
        );
        if (kind === 'bucket') await checkBucket(turn, saved, doc.id, tenant.id, as);
        await deleteCopies(turn, restore);
      },
    }
  );
};

export const restoreProject = async (turn, backup, saved) => {
  const { tenant } = turn;
  const into = await newProject(turn);
  // Another project's network may not be shared with the new project.
  const hasNetwork = ({ vip_network_id }) =>
    !vip_network_id || ownIn(saved, tenant.id, 'network').some(({ id }) => id === vip_network_id);
  return {
    by: admin,
    body: { kind: 'project', name: tenant.id, backup: backup.id, into },
    async effect(json) {
      const restore = await untilEnded(turn, json);
      // Names of buckets are global.
      const items = restore.items.filter(({ kind }) => kind !== 'bucket');
      const status =
        restore.status === 'incomplete' && resultOf(items.map(copiedItem)).isComplete
          ? 'succeeded'
          : restore.status;
      await checkCopies(
        turn,
        saved,
        { ...restore, items, status },
        ownIn(saved, tenant.id, 'server', 'volume', 'network', 'router', 'balancer')
          .filter(isSound)
          .filter(hasNetwork),
      );
      await deleteProject(turn, into);
    },
  };
};

export const canFork = (turn) =>
  isUnlimited(turn) &&
  turn.model
    .where('server', '$project', turn.tenant.id)
    .every((server) => isIn(server, 'ACTIVE SHUTOFF PAUSED') && !isLocal(turn.cloud, server));
export const forkOf = (turn) => ({ project: turn.tenant.id, as: copyName(turn) });
export const sealed = async ({ read }, id) =>
  (await read(`${cluster}/sealed-projects`)).projects.find((each) => each.id === id);
export const deleteFork = (turn, id) => turn.must('DELETE', `${cluster}/sealed-projects/${id}`);
export const withFork = (effect) => ({
  weight: 0.2,
  async plan(turn) {
    if (!canFork(turn)) return undefined;
    const { projectId } = await untilEnded(turn, await turn.must('POST', `${cluster}/forks`, forkOf(turn)));
    return { by: turn.tenant.caller, ids: [projectId], effect: () => effect(turn, projectId) };
  },
});

/** A project with a little of each service is deleted. */
export const purgeProject = async (turn) => {
  const { cloud, must } = turn;
  const id = await newProject(turn);
  const caller = await cloud.addCaller(copyName(turn), 'member', 'project', id);
  const call = async (...request) => {
    const answer = await cloud.site.call(caller, ...request);
    turn.judge(!isOk(answer) && `a new project gets ${answer.text}`);
  };
  await call('POST', `${network}/networks`, { network: {} });
  await call('POST', `${network}/floatingips`, { floatingip: { floating_network_id: cloud.outsideId } });
  await call('POST', `${volume}/volumes`, { volume: { size: 1 } });
  await call('POST', '/image/v2/images', { name: 'x' });
  await call('POST', '/compute/v2.1/servers', {
    server: { name: 'x', flavorRef: 'small', imageRef: cloud.imageId, networks: 'none' },
  });
  await call('PUT', swiftPath(id, 'left'));
  await call('PUT', swiftPath(id, 'left', 'x'), 'x');
  await must('DELETE', `${identity}/users/${caller.id}`);
  await must('DELETE', `${identity}/projects/${id}`);
  const after = async () =>
    turn.judge((await turn.read(swiftPath(id, 'left', 'x'))) && 'a purged project keeps an object');
  return { ids: [id], effect: () => purge(turn, id), after };
};
