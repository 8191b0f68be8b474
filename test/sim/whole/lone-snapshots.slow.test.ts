/** Snapshots that a transfer has left without their volume, in the backups of whole agents. */
import test from 'ava';
import { deleteProject, newProject, untilEnded } from '../dense/copies.ts';
import { runSeed } from '../scenario.ts';
import { runCloud } from './cloud.ts';
import { buildSite } from './prepare.ts';
import { admin } from './site.ts';
import { addTenants, volume as api, cluster, must, read } from './tenants.ts';
import { access, addTarget, backUp } from './workload/copies.ts';
import { promote, untilHeld } from './workload/sites.ts';
import { withExport } from './workload/volumes.ts';

const sector = (text) => Buffer.from(text.padEnd(512, '.'));

const openTurn = async (cloud) => {
  cloud.site = await buildSite(cloud, 'a', [{}]);
  Object.assign(cloud, await addTenants(cloud, 0), { backups: new Map() });
  await addTarget(cloud);
  let count = 0;
  const turn = {
    cloud,
    random: cloud.world.random.fork(),
    number: () => ++count,
    read: (path) => read(cloud, admin, path),
    must: (...call) => must(cloud, ...call),
    untilAvailable: (kind, id) =>
      cloud.until(
        `${kind} ${id}`,
        async () => (await turn.read(`${api}/${kind}s/${id}`))[kind].status === 'available',
      ),
    async create(caller, kind, fields) {
      const { json } = await cloud.site.call(caller, 'POST', `${api}/${kind}s`, { [kind]: fields });
      await turn.untilAvailable(kind, json[kind].id);
      return json[kind].id;
    },
    async useDisk(id, work) {
      await withExport(turn, id, work);
      await turn.untilAvailable('volume', id);
    },
    /** Of a volume that is made from it. */
    async textOf(snapshot_id) {
      let text: string;
      await turn.useDisk(await turn.create(admin, 'volume', { snapshot_id }), async (device) => {
        text = Buffer.from(await device.read(0, 512)).toString();
      });
      return text.replace(/\.+$/, '');
    },
  };
  return turn;
};

/** Each tenant in turn writes its name, takes a snapshot, and gives the volume away without it. */
const leaveSnapshots = async (turn) => {
  const [ant, bee] = turn.cloud.tenants;
  const id = await turn.create(ant.caller, 'volume', { size: 1 });
  const snapshots = [];
  for (const [from, to] of [
    [ant, bee.caller],
    [bee, admin],
  ]) {
    await turn.useDisk(id, (device) => device.write(0, sector(from.name)).then(() => device.flush()));
    snapshots.push(await turn.create(from.caller, 'snapshot', { volume_id: id }));
    const offer = { transfer: { volume_id: id, no_snapshots: true } };
    const { transfer } = (await from.call('POST', `${api}/volume-transfers`, offer)).json;
    const accept = { accept: { auth_key: transfer.auth_key } };
    await turn.cloud.site.call(to, 'POST', `${api}/volume-transfers/${transfer.id}/accept`, accept);
  }
  return { id, snapshots };
};

const restoreProject = async (turn, name, into?) => {
  const begun = await turn.must('POST', `${cluster}/restores`, { kind: 'project', name, into });
  return (await untilEnded(turn, begun)).items.filter(({ kind }) => kind === 'snapshot');
};

for (const isDeleted of [true, false])
  test.serial(
    `they come back with a project and with the cloud, if the volume is ${isDeleted ? 'deleted' : "another's"}`,
    async (t) => {
      const direct = async (cloud) => {
        const turn = await openTurn(cloud);
        const [ant] = cloud.tenants;
        const { id, snapshots } = await leaveSnapshots(turn);
        if (isDeleted) await turn.must('DELETE', `${api}/volumes/${id}`);
        t.true(await backUp(turn));
        const [backup] = cloud.backups.keys();
        const standby = await buildSite(cloud, 'b', [{}], access);
        await untilHeld(cloud, standby, backup);

        t.like(await restoreProject(turn, ant.id), [{ id: snapshots[0], status: 'exists' }]);
        const into = await newProject(turn);
        const [copy, ...others] = await restoreProject(turn, ant.id, into);
        t.deepEqual([copy.id, copy.status, others], [snapshots[0], 'restored', []]);
        t.like(await restoreProject(turn, ant.id, into), [{ newId: copy.newId, status: 'exists' }]);
        t.is(await turn.textOf(copy.newId), 'ant');
        await deleteProject(turn, into);
        t.is(await turn.read(`${api}/snapshots/${copy.newId}`), undefined);

        for (const box of cloud.site.boxes) box.cutPower();
        t.true(await promote(turn, standby, { force: true }));
        t.deepEqual([await turn.textOf(snapshots[0]), await turn.textOf(snapshots[1])], ['ant', 'bee']);
      };
      const scenario = { name: 'lone snapshots', run: (world) => runCloud(world, direct) };
      t.is((await runSeed(scenario, 1)).violation, undefined);
    },
  );
