/** The agent of a real guest's host dies, stalls or is cut off, while the guest's process lives on. */
import { until } from '../../until.ts';
import { testFaults } from './guest-cluster.ts';

const failsOverAfter = (harm, mend) => async (guest, t) => {
  const [host, { length }] = [await guest.reaches('ACTIVE'), guest.boots()];
  const others = guest.hosts.filter((other) => other !== host);
  await harm(host, others, guest.network);
  await until('a second machine', async () => (await Promise.all(others.map(guest.processOn))).some(Boolean));
  t.true(await guest.isFrozenOrGone(host), 'the old machine is frozen before the new one starts');
  await guest.writes(length);
  await mend?.(host, others, guest.network);
};

const bothWays = (action) => async (host, others, network) => {
  for (const { index } of others)
    await Promise.all([network[action](host.index, index), network[action](index, host.index)]);
};

testFaults({
  'SIGKILL of its agent': { rounds: 1, inject: failsOverAfter((host) => host.kill()) },
  'SIGSTOP of its agent and disk processes': {
    rounds: 1,
    inject: failsOverAfter(
      (host) => host.pause(),
      (host) => host.resume(),
    ),
  },
  'a partition': { rounds: 1, inject: failsOverAfter(bothWays('cut'), bothWays('mend')) },
});
