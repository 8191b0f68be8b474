/** The cloud's backups, and what is made of them or of a running project. The model keeps all that it knew at each backup. */
import { admin } from '../../whole/site.ts';
import { cluster } from '../../whole/tenants.ts';
import { access } from '../../whole/workload/copies.ts';
import { type Area, creation, inApi, on, removal, update } from '../action.ts';
import { any, differs } from '../compare.ts';
import { checkCopies, copyName, deleteCopies, save, untilEnded } from '../copies.ts';
import { eventually } from '../observer.ts';
import { currentOf } from './buckets.ts';
import {
  canFork,
  deleteFork,
  forkOf,
  isSound,
  ownIn,
  purgeProject,
  restoreOne,
  restoreProject,
  sealed,
  withFork,
} from './restores.ts';

const targets = `${cluster}/backup/targets`;
const retention = { last: 2, daily: 0, weekly: 0, monthly: 0 };

const kinds = {
  target: {
    max: 1,
    list: async ({ read }) => (await read(targets)).targets.map((doc) => ({ ...doc, id: doc.name })),
  },
  savedCloud: {
    refs: { $target: ['target', 'cascade'] },
    ignored: ['state'],
    async list({ model, read }) {
      const [target] = model.all('target');
      const { backups = [] } = (target && (await read(`${targets}/${target.id}/backups`))) ?? {};
      return backups.map((doc) => ({ ...doc, $target: target.id, $path: [target.id, doc.id] }));
    },
  },
};

const newestFirst = (model) => model.all('savedCloud').toSorted((a, b) => b.$number - a.$number);
const prune = (model): void => {
  const all = newestFirst(model);
  const complete = all.find(({ $lacks }) => !$lacks);
  model.drop(
    ...all.slice(model.all('target')[0].retention.last).filter((doc) => !doc.isPinned && doc !== complete),
  );
};
const untilOver = ({ cloud, read }, find) =>
  cloud.until('the end of a run', async () => {
    const run = find((await read(`${cluster}/backup-runs`)).targets[0]);
    return run?.endedAtMs && run;
  });

/** `$lacks` is a server whose disks are out of reach. */
export const noteBackup = async (turn, id: string, $lacks?): Promise<void> => {
  const saved = save(turn.model);
  const run = await untilOver(turn, ({ runs }) => runs.find((each) => each.id === id));
  turn.judge(
    differs(`the run ${JSON.stringify(run.problems)}`, { status: $lacks ? 'incomplete' : 'succeeded' }, run),
  );
  turn.model.add('savedCloud', {
    id,
    isPinned: false,
    $saved: () => saved,
    $number: turn.number(),
    $lacks,
    $run: run,
  });
  prune(turn.model);
};

const withBackup = (plan, more?) =>
  on(
    'savedCloud',
    (turn, backup) => !turn.alien && !backup.$lacks && backup.$saved && plan(turn, backup, backup.$saved()),
    { isAdmins: false, ...more },
  );

const actions = {
  addBackupTarget: creation('target', undefined, (turn) => {
    const shown = {
      name: turn.name(),
      url: access.url,
      everyMs: null,
      retention,
      buckets: ['*'],
      drillTimeoutMs: 10_000,
    };
    // Each target begins in an empty place.
    turn.cloud.target.objects.clear();
    return { body: { ...shown, key: access.key }, shows: { ...shown, id: shown.name } };
  }),
  changeBackupTarget: update('target', undefined, (turn) => ({
    fields: turn.some({
      retention: { ...retention, last: 1 + turn.random.int(3) },
      drillTimeoutMs: 10_000 + turn.number(),
    }),
  })),
  removeBackupTarget: { ...removal('target'), weight: 0.1 },
  startBackupRuns: on(
    'target',
    (turn, { id }) => ({ body: { target: id }, effect: ({ runs }) => noteBackup(turn, runs[0].id) }),
    { weight: 1.5 },
  ),
  pruneBackups: on('target', (turn, { id }) => ({
    body: { target: id },
    async effect({ runs }) {
      await untilOver(turn, ({ prune }) => prune?.id === runs[0].id && prune);
      prune(turn.model);
    },
  })),
  cancelBackupRuns: on(
    'target',
    async (turn, { id: target }) => {
      if (turn.alien) return undefined;
      turn.cloud.target.isAway = true;
      const [{ id }] = (await turn.must('POST', `${cluster}/backup-runs`, { target })).runs;
      return {
        body: { target },
        async effect() {
          turn.cloud.target.isAway = false;
          turn.judge(
            differs(
              'the run',
              { status: (status) => ['cancelled', 'failed'].includes(status) },
              await untilOver(turn, ({ runs }) => runs.find((each) => each.id === id)),
            ),
          );
        },
      };
    },
    { weight: 0.2 },
  ),
  pinBackup: update('savedCloud', undefined, (_turn, { isPinned }) => ({ fields: { isPinned: !isPinned } })),
  verifyBackup: withBackup(
    (turn, { id, $target }) => ({
      by: admin,
      ids: [$target],
      body: { backupId: id },
      effect: () =>
        eventually(turn, async () =>
          differs(
            'the verification',
            { backupId: id, state: 'intact' },
            (await turn.read(`${targets}/${$target}/verification`)).verification,
          ),
        ),
    }),
    { weight: 0.4 },
  ),
  startRestore: withBackup(
    (turn, ...backup) => (turn.random.chance(0.25) ? restoreProject : restoreOne)(turn, ...backup),
    { weight: 6 },
  ),
  cancelRestore: withBackup(
    async (turn, backup, saved) => {
      const [doc] = ownIn(saved, turn.tenant.id, 'volume').filter(isSound);
      if (!doc) return undefined;
      const json = await turn.must('POST', `${cluster}/restores`, {
        kind: 'volume',
        name: doc.id,
        backup: backup.id,
        as: copyName(turn),
      });
      return {
        by: admin,
        ids: [json.restore.id],
        effect: async () => deleteCopies(turn, await untilEnded(turn, json)),
      };
    },
    { weight: 0.3 },
  ),
  getBackupFile: withBackup(
    (turn, backup, saved) => {
      const [object] = turn.random.sample(ownIn(saved, turn.tenant.id, 'object').filter(currentOf), 1);
      return (
        object && {
          body: { kind: 'bucket', name: object.$bucket, path: object.$path[1], backup: backup.id },
          effect: (_json, { text }) =>
            turn.judge(
              !text.includes(currentOf(object).data.slice(0, 20)) && `the file is ${text.slice(0, 200)}`,
            ),
        }
      );
    },
    { weight: 0.5 },
  ),
  forkProject: {
    weight: 0.6,
    plan: (turn) =>
      canFork(turn) && {
        body: forkOf(turn),
        async effect(json) {
          const [saved, restore] = [save(turn.model), await untilEnded(turn, json)];
          await checkCopies(
            turn,
            saved,
            restore,
            ownIn(saved, turn.tenant.id, 'server', 'volume', 'network', 'router', 'balancer').filter(isSound),
          );
          await deleteFork(turn, restore.projectId);
        },
      },
  },
  keepProject: withFork(async (turn, id) => {
    turn.judge(differs('the kept fork', { expiresAt: null, name: any }, await sealed(turn, id)));
    await deleteFork(turn, id);
  }),
  deleteSealedProject: withFork((turn, id) =>
    eventually(turn, async () => (await sealed(turn, id)) && 'the fork is still listed'),
  ),
  purgeProject: { weight: 0.3, plan: purgeProject },
};

/** These actions work on whole projects, so all is compared after each. */
export const backups: Area = {
  kinds,
  actions: inApi('cluster ', actions),
  async probe(turn) {
    if (/Restore|Project/.test(turn.title)) await turn.observer.settle(turn, 'all');
  },
};
