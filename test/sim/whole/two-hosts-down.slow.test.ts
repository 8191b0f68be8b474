/** Seven whole agents, two of them down. No request is repeated: each has to succeed. */
import test from 'ava';
import { runSeed } from '../scenario.ts';
import { runCloud } from './cloud.ts';
import { harm } from './faults.ts';
import { checkMachine } from './laws/effects.ts';
import { failoverMs } from './laws/status.ts';
import { buildSite, populate } from './prepare.ts';
import { cluster, compute, identity, must } from './tenants.ts';
import { createNetwork } from './workload/networks.ts';
import { createServer, hostOf, settled } from './workload/servers.ts';
import { createVolume, serve } from './workload/volumes.ts';

const tokens = `${identity}/auth/tokens`;
const anonymous = { isAnonymous: true };

const logIn = ({ site, tenants: [{ caller }] }, box) => {
  const { user, scope } = caller.login;
  const auth = { identity: { methods: ['password'], password: { user } }, scope };
  return site.call(anonymous, 'POST', tokens, { auth }, { box });
};

/** The hosts that are down miss the tokens that this adds to `revoked`, and serve in the next outage. */
const useTokens = async (t, cloud, live, revoked) => {
  for (const box of live) {
    const statusOf = async (token, method = 'GET', path = `${compute}/flavors`) => {
      const headers = { 'x-auth-token': token, 'x-subject-token': token };
      return (await cloud.site.call(anonymous, method, path, undefined, { box, headers })).status;
    };
    for (const token of revoked) t.is(await statusOf(token), 401);
    const token = (await logIn(cloud, box)).headers['x-subject-token'];
    t.deepEqual([await statusOf(token), await statusOf(token, 'DELETE', tokens)], [200, 204]);
    revoked.push(token);
  }
};

const useResources = async (t, turn) => {
  const { tenant } = turn;
  t.deepEqual([await createServer(turn), await createVolume(turn)], [true, true]);
  const [network, server, volume] = [tenant.networks, tenant.servers, tenant.volumes].map((all) =>
    [...all].at(-1),
  );
  t.is(await serve(turn, volume, 5_000, hostOf(turn.cloud, server.id)), undefined);
  const path = `${compute}/servers/${server.id}`;
  const body = { interfaceAttachment: { net_id: network.id } };
  t.is((await tenant.call('POST', `${path}/os-interface`, body)).status, 200);
  await settled(turn, server);
  await checkMachine(turn, server.id);
};

test('a host and its first lease watcher are down, and then a host in maintenance and another', async (t) => {
  const direct = async (cloud) => {
    const random = cloud.world.random.fork();
    const site = await buildSite(cloud, 'a', Array(7).fill({}));
    cloud.site = site;
    await populate(cloud, random);
    const turn = { cloud, tenant: cloud.tenants[0], random };
    await createNetwork(turn);
    const [{ id }] = turn.tenant.servers;
    // A host's lease is watched by the next two in this order.
    const byId = site.boxes.toSorted((a, b) => (a.hostId < b.hostId ? -1 : 1));
    const first = byId.indexOf(hostOf(cloud, id));
    const revoked = [];
    for (const [places, isMaintained] of [
      [[0, 1], false],
      [[2, 5], true],
    ]) {
      await site.untilGreen();
      const down = places.map((place) => byId[(first + place) % 7]);
      if (isMaintained) await must(cloud, 'PATCH', `${cluster}/hosts/${down[0].name}`, { maintenance: true });
      await cloud.sleep(20_000);
      const ends = down.map((box) => harm(cloud, 'power cut', box, random, site));
      const live = byId.filter((box) => !down.includes(box));
      await useTokens(t, cloud, live, revoked);
      await useResources(t, turn);
      await cloud.sleep(failoverMs);
      const { details } = await site.health();
      t.truthy(
        hostOf(cloud, id) ??
          details.find(({ code, text }) => code === 'DISK_LOG_UNREACHABLE' && text.includes(id)),
      );
      if (!isMaintained) {
        const isDropped = async () => {
          const { layout } = await must(cloud, 'GET', `${cluster}/layout`);
          return layout.members.length === live.length;
        };
        await cloud.until('a layout without them', isDropped);
        await useTokens(t, cloud, live, revoked);
        await useResources(t, turn);
      }
      for (const end of ends) end();
    }
    for (const box of byId.slice(0, first).concat(byId.slice(first + 1)))
      harm(cloud, 'power cut', box, random, site);
    t.is((await logIn(cloud, byId[first])).status, 503);
  };
  const scenario = { name: 'two down', eventsMax: 2_000_000, run: (world) => runCloud(world, direct) };
  const { violation } = await runSeed(scenario, 1);
  t.is(violation, undefined);
});
