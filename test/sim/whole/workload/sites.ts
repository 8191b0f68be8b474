/**
 * What the operator of two sites does. Half of the commands follow the manual, and the others go to any site at any time.
 * Only `--force` is given with care: when no other site runs the cloud.
 */
import { check } from '../cloud.ts';
import { noFloor } from '../records.ts';
import { admin, isOk } from '../site.ts';
import { cluster, compute } from '../tenants.ts';
import { access, backUp } from './copies.ts';
import { newBucket } from './objects.ts';
import { insist, rotateKeys } from './operator.ts';

export const otherThan = (cloud, site) => cloud.sites.find((each) => each !== site);
const handOverOf = async (cloud, site) =>
  (await insist(cloud, site, 'GET', '/standby/hand-over')).json.handOver;

export const standbyOf = async (cloud, site) => (await insist(cloud, site, 'GET', '/standby')).json.standby;

/** Repeats a call of the admin until it succeeds. */
export const achieve = (cloud, site, ...call) =>
  cloud.until(`the success of ${call[0]} ${call[1]}`, async (saw) => {
    const answer = await site.call(admin, ...call);
    saw(answer.text);
    return isOk(answer) && answer;
  });

export const untilFound = (cloud, site, code) =>
  cloud.until(
    `the finding ${code.source} at site ${site.name}`,
    async (saw) => {
      const codes = (await site.health())?.details.map((finding) => finding.code);
      saw(codes);
      return codes?.some((each) => code.test(each));
    },
    { law: 'True status', withinMs: 180_000 },
  );

/** Resolves with the id of a backup that began after the call. */
export const newBackup = async (cloud) => {
  const known = cloud.backups.size;
  await cloud.until('a new backup', async () => (await backUp({ cloud })) && cloud.backups.size > known);
  return [...cloud.backups.keys()].at(-1);
};

/** A later backup will do, if the standby says that it has the newest. */
export const untilHeld = (cloud, site, id) =>
  cloud.until(`the arrival of backup ${id} at site ${site.name}`, async (saw) => {
    const standby = await standbyOf(cloud, site);
    saw(standby);
    return standby.isCurrent && standby.backups.some((each) => each.id >= id);
  });

export const backUpTo = async (cloud, site) => {
  const id = await newBackup(cloud);
  await untilHeld(cloud, site, id);
  return id;
};

/** Resolves with the standby's state once it has the newest backup, or says why it cannot. Undefined: it is no standby. */
const caughtUp = (cloud, site) =>
  cloud
    .until(`the newest backup at site ${site.name}`, async (saw) => {
      const { status, json, text } = await site.operate('GET', '/standby');
      saw(text);
      const { phase, isCurrent, problem } = json?.standby ?? {};
      const isStuck =
        problem && cloud.faults.size === 0 && cloud.world.nowMs() - cloud.faultsChangedMs > 60_000;
      return (
        (status === 404 ||
          status === 409 ||
          ['promoted', 'left'].includes(phase) ||
          (phase === 'following' && (isCurrent || isStuck))) &&
        (json ?? {})
      );
    })
    .then(({ standby }) => standby);

/** The law True success for a site that says that it runs the cloud. */
const untilServing = (cloud, site) =>
  cloud.until(
    `a change at site ${site.name}, which says that it runs the cloud,`,
    async (saw) => {
      const answer = await site.call(admin, 'POST', `${compute}/flavors/small/os-extra_specs`, {
        extra_specs: { era: String(cloud.era) },
      });
      saw(answer.text);
      return isOk(answer);
    },
    { law: 'True success', withinMs: 120_000 },
  );

export const handOver = async ({ cloud }, site) => {
  if (!isOk(await insist(cloud, site, 'POST', '/standby/hand-over', { graceSeconds: 5 }))) return false;
  const { phase } = await cloud.until(`the end of the hand-over of site ${site.name}`, async (saw) => {
    const shown = (await handOverOf(cloud, site)) ?? {};
    saw(shown);
    return (shown.error || !['copying', 'stopping', 'closing', 'sending'].includes(shown.phase)) && shown;
  });
  return phase === 'handed-over';
};

const cancel = async ({ cloud }, site) => {
  if (!(await insist(cloud, site, 'POST', '/standby/hand-over/cancel', {})).json.isCancelled) return false;
  check(site === cloud.site, 'Once', `site ${site.name} has taken the cloud back from one that was promoted`);
  await untilServing(cloud, site);
  // Until the standby has seen a later backup, it could be promoted without --force. The manual tells the operator so.
  await cloud.until('a backup that withdraws the hand-over', () => backUp({ cloud }));
  await cloud.until('the standby has seen the withdrawal', async () => {
    const standby = await caughtUp(cloud, otherThan(cloud, site));
    return standby?.phase !== 'following' || !standby.backups[0]?.isHandedOver;
  });
  return true;
};

/** What was acknowledged since the backup began may be gone. */
const forgiveLoss = (cloud, backupId) => {
  const { startedMs = 0, floors } = cloud.backups.get(backupId) ?? {};
  for (const key of cloud.records.keys()) cloud.records.excuse(floors?.get(key) ?? noFloor(key))(200);
  for (const tenant of cloud.tenants) {
    tenant.bucket = newBucket(tenant);
    for (const each of [...tenant.servers, ...tenant.volumes, ...tenant.networks]) {
      each.mayBeLost ||= each.createdMs > startedMs - 60_000;
      each.isDoubtful = true;
    }
  }
};

export const promote = async ({ cloud }, site, body = {}) => {
  const answer = await insist(cloud, site, 'POST', '/standby/promote', body);
  if (!isOk(answer)) return false;
  const backup = answer.json.standby.backups.find(({ id }) => id === (body.backup ?? id));
  if (site !== cloud.site) {
    if (!backup?.isHandedOver || site.isRival) forgiveLoss(cloud, backup?.id);
    cloud.era++;
  }
  const { promoted } = await cloud.until(`the promotion of site ${site.name}`, async (saw) => {
    const { json, text } = await site.operate('GET', '/standby');
    saw(text);
    return json?.standby?.phase === 'promoted' && json.standby;
  });
  // A build can outlast the hand-over's grace.
  for (const server of cloud.tenants.flatMap(({ servers }) => [...servers]))
    server.mayBeLost ||= promoted?.report.includes(
      `(${server.id}): Dropped, because it was still being built`,
    );
  await untilServing(cloud, site);
  if (site === cloud.site) return false;
  for (const server of cloud.tenants.flatMap(({ servers }) => [...servers])) server.points = [];
  cloud.site = site;
  cloud.era++;
  // It has replaced the other site for good only when the target says so.
  await cloud.until(`a backup of site ${site.name}`, () => backUp({ cloud }));
  return true;
};

export const follow = async ({ cloud }, site) =>
  isOk(await insist(cloud, site, 'POST', '/standby/follow', { access }));

export const pause = ({ cloud }, site, isPaused) =>
  insist(cloud, site, 'PUT', '/standby/following', { isPaused });

/** A standby says that it is up to date only when it has the newest backup, and a paused one fetches nothing. */
const backUpAndFollow = async (turn) => {
  const { cloud, random } = turn;
  const other = otherThan(cloud, cloud.site);
  const isPaused = random.chance(0.3) && isOk(await pause(turn, other, true));
  const known = cloud.backups.size;
  await backUp(turn);
  const id = [...cloud.backups.keys()][known];
  // A standby fetches only the newest, and a site makes one by itself once its notice is delivered.
  const hasIt = (standby) => standby.backups.some((each) => each.id >= id);
  await cloud.sleep(20_000);
  if (isPaused) {
    const { standby } = (await insist(cloud, other, 'GET', '/standby')).json;
    check(!hasIt(standby), 'True success', `site ${other.name} was paused, and has fetched backup ${id}`);
    await pause(turn, other, false);
  }
  const look = async (saw) => {
    const standby = await caughtUp(cloud, other);
    saw(standby);
    return standby?.phase !== 'following' || !standby.isCurrent || hasIt(standby);
  };
  if (id) await cloud.until(`the arrival of backup ${id}`, look, { law: 'True status', withinMs: 60_000 });
  return id !== undefined;
};

/** The law Apart: a site that follows gives its former users nothing of the other's data. */
const intrude = async ({ cloud, random }, site) => {
  const { caller } = random.pick(cloud.tenants);
  if (site === cloud.site || caller === admin) return false;
  const { json } = await site.call(caller, 'GET', `${cluster}/backup-contents?target=standby`);
  check(!json?.items, 'Apart', `a former user reads the backups at site ${site.name}`);
  return true;
};

/** As the manual has it. */
const switchSites = async (turn) => {
  const { cloud } = turn;
  const [from, to] = [cloud.site, otherThan(cloud, cloud.site)];
  // A site that has handed over follows by itself. One that was lost does not.
  if (to.wasLost) await follow(turn, to);
  const isHandedOver = await handOver(turn, from);
  if (isHandedOver) await cloud.sleep(16_000);
  if (isHandedOver && (await caughtUp(cloud, to)) && (await promote(turn, to))) return true;
  return (await cancel(turn, from)) && 'cancel a hand-over';
};

/** The site that runs the cloud loses its power. It returns after `takeOver`, which resolves with whether another was promoted. */
const whileLost = async (cloud, takeOver) => {
  const lost = cloud.site;
  const restore = cloud.loseSite(lost);
  const isPromoted = await takeOver();
  await cloud.until('a target that answers', () => !cloud.target.isAway);
  cloud.keepsTargetUntilMs = cloud.world.nowMs() + 180_000;
  restore();
  lost.wasLost ||= isPromoted;
  return isPromoted;
};

export const failOver = async (turn, site, body = {}) => {
  const isPromoted = await whileLost(turn.cloud, () => promote(turn, site, { force: true, ...body }));
  check(isPromoted, 'True success', `site ${site.name} has a backup, and refuses a forced promotion`);
};

const loseSite = async (turn) => {
  const { cloud, random } = turn;
  const other = otherThan(cloud, cloud.site);
  if (random.chance(0.5)) await follow(turn, other);
  return whileLost(cloud, async () => {
    const { backups = [] } = (await other.operate('GET', '/standby')).json?.standby ?? {};
    const earlier = backups.length > 1 && random.chance(0.3) && { backup: random.pick(backups).id };
    if (earlier) await pause(turn, other, true);
    const isPromoted = await promote(turn, other, { force: true, ...earlier });
    if (earlier && !isPromoted) await pause(turn, other, false);
    return isPromoted;
  });
};

const test = async ({ cloud, random }, site) =>
  isOk(
    await site.call(admin, 'POST', `${cluster}/standby/tests`, { project: random.pick(cloud.tenants).id }),
  );

/** A command that makes no sense there must be refused, or do no harm. */
const anyCommand = async (turn) => {
  const { cloud, random } = turn;
  const site = random.pick(cloud.sites);
  const command = random.pick([promote, cancel, follow, test, intrude, rotateKeys, backUp, handOver]);
  const result = await command(turn, site);
  if (command === handOver) await cancel(turn, site);
  return result && `${command.name} at any site`;
};

export const moving = (action) => async (turn) => {
  turn.cloud.isMoving = true;
  const result = await action(turn);
  Object.assign(turn.cloud, { isMoving: false, era: turn.cloud.era + 1 });
  return result;
};

export const siteActions = {
  'switch sites': [4, moving(switchSites)],
  'lose a site': [2, moving(loseSite)],
  'any command': [4, moving(anyCommand)],
  'back up': [1.5, backUpAndFollow],
};
