/** Who may give up flushed writes, and what the operator is told of it, on whole agents. */
import test from 'ava';
import { hourMs, minuteMs, secondMs } from '../../../proto/units.ts';
import { runSeed } from '../scenario.ts';
import { runCloud } from './cloud.ts';
import { harm } from './faults.ts';
import { buildSite } from './prepare.ts';
import { admin } from './site.ts';
import { addTenants } from './tenants.ts';
import { createVolume, serve } from './workload/volumes.ts';
import { destroy } from './zones/rooms.ts';

/** The last host serves a volume. `lose` cuts the power of hosts, and waits until they are missed. */
const withServedVolume = async (t, shapes, work) => {
  const direct = async (cloud) => {
    const random = cloud.world.random.fork();
    const site = await buildSite(cloud, 'a', shapes);
    site.boxes.sort((a, b) => a.name.localeCompare(b.name));
    cloud.site = site;
    Object.assign(cloud, await addTenants(cloud));
    const turn = { cloud, random, tenant: cloud.tenants[0] };
    t.true(await createVolume(turn, { size: 1, name: 'ledger' }));
    const [volume] = turn.tenant.volumes;
    void cloud.spawn(serve(turn, volume, hourMs, site.boxes.at(-1)));
    await cloud.sleep(5 * secondMs);
    const operate = (method, path, body?) => site.operate(method, path, body, { box: site.boxes[0] });
    await work({
      cloud,
      site,
      operate,
      volume: `volume "ledger" (${volume.id})`,
      volumeId: volume.id,
      async lose(...boxes) {
        const ends = boxes.map((box) => harm(cloud, 'power cut', box, random, site));
        await cloud.sleep(minuteMs);
        return ends;
      },
      detailOf: async (action) =>
        (await operate('GET', '/events?limit=200')).json.events.find((event) => event.action === action)
          .detail,
    });
  };
  const { violation } = await runSeed({ name: 'last copies', run: (world) => runCloud(world, direct) }, 1);
  t.is(violation, undefined);
};

/** The writer owns no partition, so only the log is a reason to keep it and the third host. */
const withWriter = [{}, {}, {}, { zone: 'a1', capacity: '0' }];

test.serial('last copies: a plain removal is refused, and the repair takes the volume by its id', (t) =>
  withServedVolume(t, withWriter, async ({ cloud, site, operate, volume, volumeId, lose, detailOf }) => {
    const [, , third, writer] = site.boxes;
    await lose(third, writer);
    for (const { name } of [third, writer]) {
      const { status, json } = await operate('DELETE', `/hosts/${name}?abandonServers=true`);
      t.is(status, 409);
      t.true(json.error.message.includes(`flushed writes to ${volume}`), json.error.message);
    }
    const waiting = async () =>
      (await site.health(site.boxes[0])).details.find(({ code }) => code === 'DISK_LOG_UNREACHABLE');
    const { text, subject } = await cloud.until('the finding', waiting);
    t.true(
      text.includes(`"ledger" (${volumeId})`) && text.includes(`repair disk ${volumeId} --accept`),
      text,
    );
    t.false(text.includes(subject.id));
    t.is((await operate('DELETE', `/hosts/${writer.name}?force=true`)).status, 204);
    for (let look = 0; look < 10; look++, await cloud.sleep(secondMs)) t.truthy(await waiting());
    t.is((await operate('POST', `/repair/disks/${volumeId}`)).status, 202);
    t.like(await detailOf('repair.disk'), { lastWritesOf: volume });
    t.is((await operate('DELETE', `/hosts/${third.name}`)).status, 204);
  }),
);

test.serial('last copies: a host whose membership expires stays until they are safe', (t) =>
  withServedVolume(t, withWriter, async ({ cloud, site, operate, lose }) => {
    const [, , third, writer] = site.boxes;
    const isListed = async () => (await operate('GET', `/hosts/${writer.name}`)).status === 200;
    await operate('PATCH', `/hosts/${writer.name}`, { expiresInSeconds: 45 });
    const [startThird] = await lose(third, writer);
    await cloud.sleep(minuteMs);
    t.true(await isListed());
    startThird();
    await cloud.until('its end', async () => !(await isListed()));
  }),
);

test.serial('last copies: force names them first and in the journal, also without any quorum', (t) =>
  withServedVolume(t, [{}, {}, {}], async ({ cloud, site, operate, volume, lose, detailOf }) => {
    const [, second, writer] = site.boxes;
    const [{ id }] = (await site.call(admin, 'GET', '/identity/v3/projects?name=admin')).json.projects;
    const container = `/object-store/v1/AUTH_${id}/coded`;
    await site.call(admin, 'PUT', container, undefined, { headers: { 'x-storage-policy': 'ec-2-1' } });
    const content = Array.from({ length: 60_000 }, () => cloud.world.random.int(1e9)).join();
    t.is((await site.call(admin, 'PUT', `${container}/key`, content)).status, 201);
    await lose(second, writer);
    const { removalCosts } = (await operate('GET', `/hosts/${writer.name}`)).json.host;
    const [told, named] = removalCosts;
    t.is(
      told,
      'Only a3 and a2 may have the last acknowledged and flushed writes to 100% of the partitions and 1 disk, ' +
        'and enough fragments to read data with erasure code ec-2-1',
    );
    t.is(named, `At stake are the last flushed writes to ${volume}`);
    t.is((await operate('DELETE', `/hosts/${writer.name}?force=true`)).status, 204);
    t.like(await detailOf('host.remove'), { forced: true, mayLose: told });
    t.like(await detailOf('host.remove.loss'), { lastWritesOf: volume });

    t.true(
      (await operate('DELETE', `/hosts/${second.name}?abandonServers=true`)).json.error.message.includes(
        volume,
      ),
    );

    // The stripe that is lost for good must not keep new hosts out of the layout.
    t.is((await operate('DELETE', `/hosts/${second.name}?force=true`)).status, 204);
    destroy(cloud, [second, writer]);
    await Promise.all([site.join(), site.join()]);
    await cloud.until('three replicas', async () => {
      const { layout } = (await operate('GET', '/layout')).json;
      return layout.settled && layout.replicas === 3;
    });
    t.not((await site.health()).status, 'green');
  }),
);

test.serial('last copies: hosts that are up without their metadata hold none', async (t) => {
  const direct = async (cloud) => {
    const site = await buildSite(cloud, 'a', [{}, {}, {}]);
    cloud.site = site;
    const [first, second, intact] = site.boxes.toSorted((a, b) => a.name.localeCompare(b.name));
    const operate = (method, path, body?) => site.operate(method, path, body, { box: intact });
    const reasons = async () => (await site.health(intact)).details.map(({ reason }) => reason);
    await operate('PATCH', `/hosts/${intact.name}`, { expiresInSeconds: 90 });
    for (const box of [first, second]) {
      box.killAgent();
      box.rows = undefined;
    }
    await cloud.until('the finding', async () => (await reasons()).includes('METADATA_LOST'));
    const { removalCosts } = (await operate('GET', `/hosts/${first.name}`)).json.host;
    t.is(
      removalCosts[0],
      'Only a1 and a2 may have the last acknowledged and flushed writes to 100% of the partitions',
    );

    await cloud.sleep(2 * minuteMs);
    const { hosts, details } = await site.health(first);
    t.is(details.find(({ code }) => code === 'HOST_EXPIRED')?.subject.name, intact.name);
    t.is(hosts.alive, 3, 'the only intact host stays');
    await operate('PATCH', `/hosts/${intact.name}`, { expiresInSeconds: null });
    t.is((await operate('DELETE', `/hosts/${first.name}?force=true`)).status, 204);
    // Until their next try, findings quote errors with the removed host's id.
    await cloud.sleep(2 * minuteMs);
    t.not((await site.health(intact)).status, 'red');
    t.is((await site.call(admin, 'GET', '/identity/v3/projects', undefined, { box: intact })).status, 200);
  };
  const { violation } = await runSeed({ name: 'last copies', run: (world) => runCloud(world, direct) }, 1);
  t.is(violation, undefined);
});

test.serial('last copies: an expired host outlasts the recovery of hosts that return empty', async (t) => {
  const direct = async (cloud) => {
    const site = await buildSite(cloud, 'a', [{}, {}, {}]);
    cloud.site = site;
    const [intact, ...others] = site.boxes;
    await site.operate('PATCH', `/hosts/${intact.name}`, { expiresInSeconds: 20 }, { box: intact });
    for (const box of others) {
      box.cutPower();
      box.rows = undefined;
    }
    await cloud.sleep(minuteMs);
    for (const box of others) box.powerOn();
    await cloud.sleep(2 * minuteMs);
    for (const box of site.boxes) {
      const { hosts, details } = await site.health(box);
      t.is(hosts.alive, 3, box.name);
      t.regex(details.find(({ code }) => code === 'HOST_EXPIRED').text, /--never/);
    }

    // Of the two hosts that are left, neither can change the roster alone.
    await site.operate('DELETE', `/hosts/${others[0].name}?force=true`, undefined, { box: intact });
    await cloud.sleep(2 * minuteMs);
    const last = others[1];
    t.is((await site.health(last)).hosts.total, 1, 'the expired host has gone');
    const renamed = await site.operate('PATCH', `/hosts/${last.name}`, { name: 'last' }, { box: last });
    t.is(renamed.status, 204, 'the roster can still change');
  };
  const { violation } = await runSeed({ name: 'last copies', run: (world) => runCloud(world, direct) }, 1);
  t.is(violation, undefined);
});

test.serial('last copies: a host that has only just failed holds none', async (t) => {
  const direct = async (cloud) => {
    const site = await buildSite(cloud, 'a', [{}, {}, {}]);
    cloud.site = site;
    const [box, failed, other] = site.boxes;
    failed.cutPower();
    const { status, text } = await site.operate('DELETE', `/hosts/${other.name}`, undefined, { box });
    t.is(status, 409);
    t.regex(text, /may have the last acknowledged/);
  };
  const { violation } = await runSeed({ name: 'last copies', run: (world) => runCloud(world, direct) }, 1);
  t.is(violation, undefined);
});
