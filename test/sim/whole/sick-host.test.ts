/** Faults that the seeds of `npm test` seldom draw, on whole agents. */
import test from 'ava';
import { secondMs } from '../../../proto/units.ts';
import { runSeed } from '../scenario.ts';
import { dataDirectory } from './box.ts';
import { runCloud } from './cloud.ts';
import { harm } from './faults.ts';
import { checkSickHost, checkSmallMtu } from './laws/status.ts';
import { withOneAgent } from './one-agent.ts';
import { buildSite } from './prepare.ts';
import { admin } from './site.ts';

const containerOf = async ({ site }) => {
  const [{ id }] = (await site.call(admin, 'GET', '/identity/v3/projects?name=admin')).json.projects;
  const path = `/object-store/v1/AUTH_${id}/box`;
  await site.call(admin, 'PUT', path);
  return path;
};
const content = 'x'.repeat(100_000);

const checkRotation = async (t, { site }, other, box) => {
  const { token } = (await site.operate('POST', '/admin/tokens', {}, { box: other })).json;
  const headers = { 'x-auth-token': token };
  const use = async () =>
    (await site.call({ isAnonymous: true }, 'GET', '/identity/v3/projects', undefined, { box, headers }))
      .status;
  t.is(await use(), 200);
  const { json } = await site.operate('POST', '/admin/keys', { overlapSeconds: 0 }, { box: other });
  t.is(await use(), 401);
  t.is(json.keys.hosts.find(({ name }) => name === box.name).keys, 'behind');
};

test.serial(
  'sick host: it answers uploads, follows a key rotation, can be maintained, and is not called dead while it is heard',
  async (t) => {
    const direct = async (cloud) => {
      const random = cloud.world.random.fork();
      const site = await buildSite(cloud, 'a', [{}, {}, {}]);
      cloud.site = site;
      const [other, , box] = site.boxes;
      const path = await containerOf(cloud);
      const bucket = { exists: true, keys: [{ path: `${path}/key`, doubtful: new Set() }] };
      const tenants = [{ caller: admin, bucket, newName: () => 'name' }];
      for (const kind of ['read-only disk', 'hung disk', 'small MTU']) {
        await site.untilGreen();
        const end = harm(cloud, kind, box, random, site);
        if (kind === 'small MTU') await checkSmallMtu(cloud, random, box);
        else {
          t.is(
            (await site.call(admin, 'PUT', `${path}/${random.int(1e9)}`, kind + content, { box: other }))
              .status,
            201,
          );
          await cloud.sleep(30 * secondMs);
          await checkSickHost({ ...cloud, tenants }, random, box);
          await checkRotation(t, cloud, other, box);
        }
        end();
      }
    };
    const { violation } = await runSeed({ name: 'sick host', run: (world) => runCloud(world, direct) }, 1);
    t.is(violation, undefined);
  },
);

test.serial('one host: damaged rows go by an upload, a deletion or the word of the operator', (t) =>
  withOneAgent(async (cloud) => {
    const { site } = cloud;
    const [box] = site.boxes;
    const path = await containerOf(cloud);
    const status = async (method, name, body?) => (await site.call(admin, method, path + name, body)).status;
    for (const name of ['rotten-1', 'rotten-2', 'rotten-3', 'sound'])
      await status('PUT', `/${name}`, content);
    const rot = () => {
      for (const { key, value } of [...box.rows.writer.range({})])
        if (/rotten-\d$/.test(Buffer.from(key)) && value.length > 100)
          box.rows.writer.put(key, value.with(50, value[50] ^ 1));
    };
    rot();
    t.deepEqual([await status('GET', ''), await status('GET', '/rotten-1')], [503, 503]);
    t.deepEqual([await status('PUT', '/rotten-1', 'new'), await status('DELETE', '/rotten-2')], [201, 204]);
    t.is(await status('GET', '/rotten-3'), 503);
    box.files.set(`${dataDirectory}/rows/discard`, Buffer.alloc(0));
    await box.restartAgent();
    await cloud.until('a listing', async () => (await status('GET', '')) === 200);
    t.is((await site.call(admin, 'GET', path)).text, 'rotten-1\nsound\n');
    t.false(box.files.has(`${dataDirectory}/rows/discard`));
    await site.untilGreen();

    await status('PUT', '/rotten-4', content);
    rot();
    t.is(await status('GET', '/rotten-4'), 503);
    await cloud.sleep(60 * secondMs);
    t.is(await status('GET', '/rotten-4'), 503, 'later damage is not given up');
  }),
);

test.serial('one host: a failed chunk directory is not called full', (t) =>
  withOneAgent(async (cloud) => {
    const { site } = cloud;
    const path = await containerOf(cloud);
    site.boxes[0].chunkDirectories[0].retire('EROFS while writing');
    await cloud.sleep(30 * secondMs);
    t.is((await site.call(admin, 'PUT', `${path}/key`, content)).status, 503);
    const codes = (await site.health()).details.map(({ code }) => code);
    t.deepEqual(
      codes.filter((code) => /DISK|STORAGE/.test(code)),
      ['DISK_FAILED'],
    );
  }),
);
