/** The alerting of several hosts in one process, in virtual time. */
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { openAlerts } from '../../../agent/cluster/alerts/open-alerts.ts';
import { ShoalError } from '../../../proto/error.ts';
import { finding, hostSubject } from '../../../proto/finding.ts';
import { fakeRuntime } from '../../fake/http.ts';
import { steadyClock, steadyTimers } from '../../fake/steady-time.ts';

/** Long enough for any host to repeat an alert. */
export const quiet = () => steadyTimers.sleep(150_000);

/** Some alerts are due only after many minutes. */
export const slowly = { withinMs: 3_600_000, everyMs: 1_000 };

export const startHosts = async (t, ids, alerts) => {
  const root = await mkdtemp(join(tmpdir(), 'shoal-alerts-'));
  const hosts = new Map();
  const world = {
    hosts,
    root,
    findings: [],
    cutOff: [],
    askedBy: new Set(),
    requests: 0,
    own: {},
    joined: [],
  };
  const reaches = (a, b) =>
    hosts.has(a) && hosts.has(b) && world.cutOff.includes(a) === world.cutOff.includes(b);
  world.start = async (self) => {
    const handlers = new Map();
    const request = async (to, method, body) => {
      world.requests += 1;
      if (!reaches(self, to)) throw new ShoalError('UNREACHABLE', 'no route');
      return structuredClone(await hosts.get(to).handlers.get(method)(self, structuredClone(body)));
    };
    const notify = (...args) => void request(...args).catch(() => {});
    const members = {
      ...{
        self,
        list: () => ids.map((hostId) => ({ hostId })),
        get: (name) => ({ name, card: name !== 'new' }),
      },
      ...{ isReachable: (id) => reaches(self, id), onChange: () => () => {} },
    };
    await mkdir(join(root, self), { recursive: true });
    const host = await openAlerts(
      {
        ...{
          runtime: { ...fakeRuntime(), clock: steadyClock, timers: steadyTimers },
          members,
          cluster: { id: 'id', name: 'prod' },
        },
        rpc: { self, request, notify, handle: (method, handler) => handlers.set(method, handler) },
        roster: { list: () => world.joined },
        settings: { current: () => ({ alerts: world.own[self] ?? alerts }), onChange() {} },
      },
      join(root, self),
    );
    hosts.set(self, { ...host, handlers });
    host.start(async () => {
      world.askedBy.add(self);
      const down = ids.filter((id) => !reaches(self, id));
      const details = [
        ...(2 * down.length > ids.length ? [finding('QUORUM_LOST', 'No quorum')] : []),
        ...down.map((id) => finding('HOST_DEAD', `Host ${id} is dead`, hostSubject(id, id))),
        ...world.findings,
      ];
      return { status: 'yellow', details, hosts: { alive: ids.length - down.length, total: ids.length } };
    });
  };
  world.stop = async (id) => {
    await hosts.get(id).stop();
    hosts.delete(id);
  };
  t.teardown(async () => {
    await Promise.all([...hosts.keys()].map(world.stop));
    await rm(root, { recursive: true });
  });
  await Promise.all(ids.map(world.start));
  return world;
};

export const undelivered = (world) =>
  [...world.hosts.values()].flatMap((host) => host.findings().map(({ text }) => text));

export const filling = finding('STORAGE_FILLING', '19% left');
