import test from 'ava';
import { startWaitingDisks } from '../../agent/cluster/waiting-disks.ts';
import { exportFindings } from '../../agent/disk/findings.ts';
import { ShoalError } from '../../proto/error.ts';
import { fakeRuntime } from '../fake/http.ts';
import { steadyClock, steadyTimers, useVirtualTime } from '../fake/steady-time.ts';

useVirtualTime(test);

const start = (t, disks, findUsers = async () => new Map()) => {
  const watcher = startWaitingDisks({
    runtime: { ...fakeRuntime(), clock: steadyClock, timers: steadyTimers },
    http: { serve() {} },
    members: { list: () => [{ hostId: 'a' }], isReachable: () => false, get() {} },
    disks: { waitingLogs: async () => [], problems: () => [], ...disks },
    findUsers,
  });
  t.teardown(watcher.stop);
  return watcher;
};

test('a look that has waited for a dead host does not hide a waiting disk for minutes', async (t) => {
  const answers = [() => steadyTimers.sleep(15_000).then(() => [])];
  const watcher = start(t, { waitingLogs: async () => answers.pop()?.() ?? [{ diskId: 'd', hosts: ['a'] }] });
  await steadyTimers.sleep(60_000);
  t.is(watcher.findings().length, 1);
});

test("a disk's findings name its volume, also when only one copy of the records is left", async (t) => {
  const reason = 'Cannot start a log for disk volume-1. Disk volume-1 waits, unlike disk volume-10';
  const problems = () =>
    exportFindings([{ diskId: 'volume-1', writer: { id: 'w' }, state: 'stalled', reason }]);
  const findUsers = async (ids, options) => {
    if (!options?.fromAnyCopy) throw new ShoalError('QUORUM_MISSED', 'no');
    return new Map(ids.map((id) => [id, { text: 'volume "$& disk volume-1"', ids: ['v', id] }]));
  };
  const watcher = start(t, { problems }, findUsers);
  await watcher.learnNames();
  t.deepEqual(
    watcher.findings().map(({ text }) => text),
    [
      'volume "$& disk volume-1" is stalled. Cannot start a log for the disk. The disk waits, unlike disk volume-10',
    ],
  );
});
