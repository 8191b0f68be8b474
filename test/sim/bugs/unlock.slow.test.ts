/** A planted bug for the law Opens. */
import test from 'ava';
import { minuteMs } from '../../../proto/units.ts';
import { plant, withBug } from './plant.ts';
import { isCaught } from './search.ts';

const bug = 'a removal that also deletes the Tang keys of hosts that stay';
plant(bug, [{ file: 'agent/cluster/unlock/tang-keys.ts', sound: '!roster.has(hostId)', broken: 'true' }]);

const { runCloud } = await import('../whole/cloud.ts');
const { buildSite } = await import('../whole/prepare.ts');
const { isOk } = await import('../whole/site.ts');
const { bindAll } = await import('../whole/workload/unlock.ts');

/** The host is only switched off, so the law must see from the roster that it may stay locked. */
const removeHost = async (cloud) => {
  const site = await buildSite(cloud, 'a', [{}, {}, {}, {}]);
  cloud.site = site;
  await bindAll(cloud);
  const [box, lost] = site.boxes;
  lost.cutPower();
  await cloud.until('the removal', async () =>
    isOk(await site.operate('DELETE', `/hosts/${lost.name}`, undefined, { box })),
  );
  await cloud.sleep(minuteMs);
};

const sound = { name: 'unlock', run: (world) => runCloud(world, removeHost) };
test.serial(bug, isCaught, { broken: withBug(bug, sound), sound, seen: /Opens: /, seedsMax: 1 });
