import test from 'ava';
import { boot, clientOf } from '../calls.ts';
import { startCloud } from '../cloud.ts';

for (const { replicatesByDefault, storage } of [
  { replicatesByDefault: true, storage: 'replicated' },
  { replicatesByDefault: false, storage: 'local' },
])
  test(`one host of ${replicatesByDefault ? 'a new' : 'an upgraded'} cluster gives ${storage} disks, and promises no failover`, async (t) => {
    const cloud = await startCloud(t);
    const api = await cloud.addHost('a', { replicatesByDefault });
    const disksOf = async (flavorRef) =>
      clientOf(api).get(`/servers/${(await boot(api, cloud, { flavorRef })).id}/shoal-disks`);
    t.like(await disksOf('42'), { failover: false, disks: [{ storage }] });
    const extra_specs = { 'shoal:root_disk': 'local' };
    await clientOf(api, 93, 'admin').ok('POST', '/flavors/84/os-extra_specs', { extra_specs });
    t.like(await disksOf('84'), { disks: [{ storage: 'local' }] });
  });
