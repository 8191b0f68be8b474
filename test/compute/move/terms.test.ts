/** A server's record names the term of the lease under which it runs. Of a thaw and a failover, only one may change it. */
import test from 'ava';
import { checkCopy } from '../../../agent/compute/host/copy-check.ts';
import { findServer, openRecords } from '../../../agent/compute/record/records.ts';
import { fakeTables } from '../../fake/tables.ts';
import { boot } from '../calls.ts';
import { startCloud } from '../cloud.ts';
import { aServer } from '../samples.ts';

test('terms: a machine gets the permit of a new term only once its record names that term', async (t) => {
  const records = openRecords(fakeTables());
  const server = aServer({ host: 'a', leaseTerm: 1 });
  const store = (next) => records.servers.change(server.projectId, server.id, () => next);
  const permits = [];
  const parts = {
    records,
    disks: { exports: () => [] },
    hypervisor: { definition: async () => undefined },
    lease: {
      hold: async () => 2,
      isOvertaken: () => false,
      guard: async (_id, term) => void permits.push(term),
    },
  };
  await store({ ...server, host: 'b', epoch: server.epoch + 1 });
  t.is(await checkCopy(parts, server), 'changed');
  t.like(await records.servers.get(server.projectId, server.id), { leaseTerm: 1 }, 'the failover has won');
  await store(server);
  t.is(await checkCopy(parts, server), 'changed');
  t.deepEqual(permits, []);
  t.is(await checkCopy(parts, await records.servers.get(server.projectId, server.id)), 'current');
  t.deepEqual(permits, [2]);
});

test('terms: a failover leaves a server that its host has taken into a newer term, at either step', async (t) => {
  const cloud = await startCloud(t);
  const record = (id) => findServer(cloud.records, id);
  const thaw = async (id) =>
    cloud.records.servers.change((await record(id)).projectId, id, (server) => ({
      ...server,
      leaseTerm: 99,
    }));
  const offered = [];
  const through = (part, name) => {
    const request = async (to, method, body) => {
      if (method !== 'compute.takeOver') return part.request(to, method, body);
      await thaw(body.server.id);
      return part.request(to, method, body).finally(() => offered.push(body.server.id));
    };
    return name === 'rpc' ? { ...part, request } : part;
  };
  const lost = await cloud.addHost('a');
  for (const name of ['b', 'c']) await cloud.addHost(name, { through });
  const onLost = { availability_zone: ':a' };
  const [early, late] = [
    (await boot(lost, cloud, onLost, { token: 'admin:p1' })).id,
    (await boot(lost, cloud, onLost, { token: 'admin:p1' })).id,
  ];
  await lost.kill();
  cloud.setState(lost.id, 'dead');
  await thaw(early);
  await cloud.expireLeasesUntil('a server is offered to another host', async () => offered.length > 0);
  t.deepEqual(offered, [late]);
  t.like(await record(early), { host: lost.id, move: undefined });
  t.like(await record(late), { host: lost.id });
});
