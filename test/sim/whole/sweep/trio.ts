/** Three hosts with one server each, of which the first is the emptiest. What can happen to those servers, and its laws. */
import { secondMs } from '../../../../proto/units.ts';
import { untilIn } from '../../until.ts';
import { type Cloud, check } from '../cloud.ts';
import { watchMemory } from '../laws/once.ts';
import { failoverMs } from '../laws/status.ts';
import { buildSite } from '../prepare.ts';
import { noFloor } from '../records.ts';
import { admin, isOk } from '../site.ts';
import { addCommons, compute, must, network } from '../tenants.ts';
import { hostOf } from '../workload/servers.ts';

/** A watcher's longest wait, and then a start that hangs on the first host that is tried. */
const recoveryMs = failoverMs + 60 * secondMs;
/** For a record and a machine to agree. */
const lagMs = 30 * secondMs;

export const victimName = 'a1';
/** Each brings a server to the first host, or needs a start there. */
export const eventNames = [
  'failover',
  'create',
  'live migration',
  'cold migration',
  'crash',
  'hard reboot',
  'rebuild',
  'unshelve',
] as const;

export const openTrio = async (cloud: Cloud) => {
  const { world } = cloud;
  watchMemory(cloud);
  const hypervisors = new Map();
  cloud.onHypervisor.push((hypervisor, box) => hypervisors.set(box, hypervisor));
  const site = await buildSite(cloud, 'a', [{}, {}, {}]);
  cloud.site = site;
  const [victim, witness, third] = cloud.boxes;
  const { imageId } = await addCommons(cloud);
  const { id: networkId } = (await must(cloud, 'POST', `${network}/networks`, { network: {} })).network;
  const subnet = { network_id: networkId, ip_version: 4, cidr: '10.1.0.0/24' };
  await must(cloud, 'POST', `${network}/subnets`, { subnet });
  const ids = [];

  const call = (method, path, body?) => site.call(admin, method, compute + path, body, { box: witness });
  const show = async (id) => (await call('GET', `/servers/${id}`)).json?.server ?? {};
  const health = () => site.health(witness);
  const until = (failure, look, withinMs = recoveryMs) =>
    untilIn(world, failure, look, { withinMs, everyMs: 2 * secondMs });
  const untilStatus = (id, status) =>
    until(`True status: server ${id} does not become ${status}`, async (saw) => {
      const shown = await show(id);
      saw([shown.status, shown['OS-EXT-SRV-ATTR:host'], shown.fault?.message]);
      return shown.status === status && !shown['OS-EXT-STS:task_state'] && shown;
    });
  /** Resolves with its host, once it writes there and is shown so. */
  const untilRuns = (id) => {
    const sinceMs = world.nowMs();
    return until(`True status: server ${id} does not run, although a host could run it`, async (saw) => {
      const { status, fault, 'OS-EXT-SRV-ATTR:host': host, 'OS-EXT-STS:task_state': task } = await show(id);
      const box = hostOf(cloud, id);
      saw([status, task, host, box?.name, fault?.message]);
      const hasWritten = cloud.records.diskOf(id).wroteAtMs > sinceMs;
      return status === 'ACTIVE' && !task && box?.name === host && hasWritten && box;
    });
  };
  const untilAllRun = () => Promise.all(ids.map(untilRuns));
  const act = async (id, body) => {
    const answer = await call('POST', `/servers/${id}/action`, body);
    check(isOk(answer), 'True status', `${JSON.stringify(body)} is refused: ${answer.text}`);
  };
  const request = async (fields) => {
    const server = { name: 'vm', imageRef: imageId, flavorRef: 'small', networks: [{ uuid: networkId }] };
    const { json, text } = await call('POST', '/servers', { server: { ...server, ...fields } });
    check(json?.server, 'True status', `a server is refused: ${text}`);
    return json.server.id;
  };
  const create = async (fields = {}) => {
    const id = await request(fields);
    ids.push(id);
    await untilRuns(id);
    return id;
  };
  const [own, kept, far] = await Promise.all([
    create({ host: victim.name }),
    create({ host: witness.name, flavorRef: 'large' }),
    create({ host: third.name, flavorRef: 'large' }),
  ]);
  await site.untilGreen();

  /** The law True status, in both directions. */
  const watch = async () => {
    const wrongSince = new Map();
    for (; ; await cloud.sleep(10 * secondMs))
      for (const id of ids) {
        const { status } = await show(id);
        const runs = hostOf(cloud, id) !== undefined;
        const isDown = !runs && ['ACTIVE', 'ERROR'].includes(status);
        const isWrong = runs
          ? ['ERROR', 'SHUTOFF'].includes(status)
          : isDown && (await health())?.status === 'green';
        if (!isWrong) wrongSince.delete(id);
        else if (!wrongSince.has(id)) wrongSince.set(id, world.nowMs());
        check(
          !(world.nowMs() - wrongSince.get(id) > lagMs),
          'True status',
          `server ${id} is ${status}, and ${runs ? 'runs' : 'does not run under green health'}`,
        );
      }
  };
  void cloud.spawn(watch());

  const move = async (body, settle = async () => {}) => {
    const before = await untilRuns(far);
    await act(far, body);
    await settle();
    check(
      (await untilRuns(far)) !== before,
      'True success',
      `${JSON.stringify(body)} has tried no other host`,
    );
  };
  const confirm = async () => {
    await untilStatus(far, 'VERIFY_RESIZE');
    await act(far, { confirmResize: null });
  };
  const crash = (id) => hypervisors.get(hostOf(cloud, id))?.guestTurns(id, 'stopped');

  const events: Record<(typeof eventNames)[number], () => Promise<unknown>> = {
    create: () => create(),
    'live migration': () => move({ 'os-migrateLive': { host: null, block_migration: 'auto' } }),
    'cold migration': () => move({ migrate: null }, confirm),
    crash: async () => crash(own),
    'hard reboot': () => act(own, { reboot: { type: 'HARD' } }),
    rebuild: async () => {
      const answered = cloud.records.excuse(noFloor(own));
      await act(own, { rebuild: { imageRef: imageId } });
      answered(202);
    },
    async unshelve() {
      await act(far, { shelve: null });
      await untilStatus(far, 'SHELVED_OFFLOADED');
      await act(far, { unshelve: null });
    },
    /** The law True green. A host that only fails to start servers still counts for the quorums. */
    async failover() {
      await cloud.sleep(lagMs);
      const { status, details } = await health();
      const isSpare = status === 'green' || details.every(({ reason }) => reason === 'STARTS_FAILING');
      const lost = isSpare ? third : victim;
      lost.cutPower();
      await untilAllRun();
      lost.powerOn();
    },
  };

  return {
    victim,
    witness,
    third,
    own,
    kept,
    far,
    events,
    act,
    create,
    request,
    crash,
    health,
    show,
    until,
    untilRuns,
    untilAllRun,
    untilStatus,
  };
};
