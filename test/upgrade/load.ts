/** A client that writes through one host and reads through the next, and remembers what was acknowledged. */
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '../until.ts';
import { retrying } from './agents.ts';
import { call } from './api.ts';

const pauseMs = 400;

export const startLoad = (t, hosts, admin, tenant, resources) => {
  const serving = new Set(hosts);
  const objects = new Map();
  const users = [];
  const failures = [];
  let rounds = 0;
  let isOver = false;

  const round = async () => {
    const [writer, reader] = [0, 1].map((offset) => [...serving][(rounds + offset) % serving.size]);
    const path = `${tenant.container}/object-${rounds}`;
    // Small objects lie in their rows, larger ones in chunks. Format 11 changes how those between are stored.
    const bytes = randomBytes([100_000, 100, 8_000, 100, 40_000][rounds % 5]);
    await call(writer, tenant.token, 'PUT', path, bytes);
    objects.set(path, bytes);
    t.true(bytes.equals(await call(reader, tenant.token, 'GET', path)));
    const { user } = await call(writer, admin, 'POST', '/identity/v3/users', {
      user: { name: `load-${rounds}` },
    });
    if (rounds % 2 === 0) users.push({ id: user.id, exists: true });
    else {
      await call(reader, admin, 'DELETE', `/identity/v3/users/${user.id}`);
      users.push({ id: user.id, exists: false });
    }
    await resources?.round(writer, reader);
  };
  const running = (async () => {
    for (; !isOver; rounds++) {
      await round().catch((error) => failures.push(error));
      await sleep(pauseMs);
    }
  })();
  const stop = () => {
    isOver = true;
    return running;
  };
  t.teardown(stop);
  const moreRounds = (count) => {
    const end = rounds + count;
    return until('the load goes on', retrying, async () => rounds >= end);
  };

  return {
    /** Takes the host out of service for the work, as a load balancer would. */
    async without(host, work) {
      serving.delete(host);
      await moreRounds(1);
      await work();
      serving.add(host);
      await moreRounds(6);
    },
    async finish() {
      await stop();
      t.log(`${rounds} rounds, ${failures.length} failed`, ...failures.map(({ message }) => message));
      t.deepEqual(
        failures.filter(({ code }) => code !== 503),
        [],
      );
      t.true(failures.length < rounds / 10);
      for (const host of hosts) {
        for (const [path, bytes] of objects)
          t.true(bytes.equals(await call(host, tenant.token, 'GET', path)));
        const listed = (await call(host, admin, 'GET', '/identity/v3/users')).users.map(({ id }) => id);
        t.deepEqual(
          users.filter(({ id, exists }) => listed.includes(id) !== exists),
          [],
        );
      }
    },
  };
};
