/** The use of hosts and servers in the operator API and in the metrics. */
import test from 'ava';
import { Registry } from 'prom-client';
import { serveLiveUsage } from '../../agent/cluster/live-usage.ts';
import { addServerGauges } from '../../agent/cluster/metrics/server-gauges.ts';
import { ShoalError } from '../../proto/error.ts';

const use = { cpuPercent: 99, memoryBytes: 5 };
const serverOf = (id, projectId) => ({ id, projectId, ...use });

/** Host a, which has a peer b, one of an earlier release and one that is down. */
const openHost = () => {
  const host = { nowMs: 0, asked: [] };
  const answers = {
    b: async () => ({ hosts: [], servers: [serverOf('db', 'p2')] }),
    old: () => Promise.reject(new ShoalError('NOT_IMPLEMENTED', 'no such method')),
  };
  serveLiveUsage(
    {
      runtime: { clock: { monotonicMs: () => host.nowMs } },
      rpc: {
        handle: (_method, a) => Object.assign(answers, { a }),
        request: (id) => host.asked.push(id) && answers[id](),
      },
      http: {
        serve(route, handle) {
          const principal = { scope: { kind: 'project' }, roles: ['reader'] };
          host.show = async (caller) => (await handle({ route, principal, caller })).body;
        },
      },
      members: {
        self: 'a',
        list: () => ['a', 'b', 'old', 'down'].map((hostId) => ({ hostId })),
        isReachable: (id) => id !== 'down',
      },
      gauges: { memoryBytes: () => 8 },
      serverSamples: () => [{ ...serverOf('web', 'p1'), name: 'web' }],
    },
    { sample: async () => {}, latest: () => use },
  );
  return host;
};

test('an admin sees the use of all that answer, and a tenant only that of its servers', async (t) => {
  const { show } = openHost();
  t.deepEqual(await show({ isAdmin: true }), {
    hosts: [{ id: 'a', ...use, memoryTotalBytes: 8 }],
    servers: [serverOf('web', 'p1'), serverOf('db', 'p2')],
  });
  t.deepEqual(await show({ projectId: 'p2' }), { hosts: [], servers: [serverOf('db', 'p2')] });
});

test('many watchers share one round of questions to the hosts', async (t) => {
  const host = openHost();
  await Promise.all(['p1', 'p2'].map((projectId) => host.show({ projectId })));
  t.deepEqual(host.asked, ['a', 'b', 'old']);
  host.nowMs += 5_000;
  await host.show({ isAdmin: true });
  t.is(host.asked.length, 6);
});

test("a server's series are in base units, keep its name as text, and omit what was not measured", async (t) => {
  const registry = new Registry();
  const figures = { diskReadLatencyMs: null, diskWriteLatencyMs: 4, sentBytesPerSecond: 0 };
  addServerGauges(registry, [
    { ...serverOf('id', 'p1'), ...figures, name: 'a"}\n\\', flavor: { vcpus: 2, memoryMiB: 1 } },
  ]);
  const labels = String.raw`{server_id="id",server="a\"}\n\\",project_id="p1"}`;
  t.deepEqual((await registry.metrics()).replaceAll(labels, '').match(/(?<=^shoal_server_).*/gm), [
    'vcpus 2',
    'cpu_busy_ratio 0.99',
    'memory_size_bytes 1048576',
    'memory_resident_bytes 5',
    'disk_write_latency_seconds 0.004',
    'network_sent_bytes_per_second 0',
  ]);
});
