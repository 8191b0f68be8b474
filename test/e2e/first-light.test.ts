/**
 * The one cluster of real agents in `npm test`, with a real guest, real clients and a browser. The parts in
 * `first-light/` declare their tests when called, and these run in that order. All of them share one outage.
 */
import test from 'ava';
import { until } from '../until.ts';
import { cloud } from './first-light/cluster.ts';
import { lostQuorumTest, metricsTests } from './first-light/metrics.ts';
import { killTest, objectTests, restartTest } from './first-light/objects.ts';
import { panelOutageTest, panelReturnTest, panelTests } from './first-light/panel.ts';
import { bootTest, serverOutageTest, serverReturnTest } from './first-light/server.ts';

test.after.always(cloud.stop);

test.serial('dev status: three hosts are alive, each with its own process and identity', async (t) => {
  // A host that gets no CPU for a moment is suspected until it answers.
  const hosts = await until('all hosts are alive', async () => {
    const rows = await cloud.hosts();
    return rows.every(({ state }) => state === 'alive') && rows;
  });
  t.is(new Set(hosts.map((host) => host.pid)).size, 3);
  t.is(new Set(hosts.map((host) => host.hostId)).size, 3);
});

metricsTests();
objectTests();
panelTests();
bootTest();

killTest();
serverOutageTest();
panelOutageTest();

restartTest();
panelReturnTest();
serverReturnTest();

lostQuorumTest();
