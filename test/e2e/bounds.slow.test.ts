/** One project at all its bounds on the host of another's guest, with real agents and QEMU. */
import { readdirSync, readFileSync } from 'node:fs';
import { uptime } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { Pool } from 'undici';
import { requestsPerProjectDefault } from '../../agent/http/limits.ts';
import { passwordAuth } from '../identity/world.ts';
import { lacking, skipIf } from '../skip.ts';
import { startCloud } from './cloud.ts';
import { addTenant } from './tenant.ts';

/** Together they last two whole leases. */
const renewalsWanted = 15;

/** The host that guards a machine, and a reader of the lease that its guard obeys. */
const findLease = (hosts) => {
  for (const pid of readdirSync('/proc').filter((name) => /^\d+$/.test(name))) {
    let command = '';
    try {
      command = readFileSync(`/proc/${pid}/cmdline`, 'utf8');
    } catch {
      // It has ended.
    }
    const host = hosts.find(({ dataDir }) => command.includes(`\0shoal-guard\0${dataDir}/`));
    if (host)
      return {
        host,
        read: () => readFileSync(`/proc/${pid}/cwd/permits`, 'utf8').split(/\s/, 2).map(Number),
      };
  }
  throw new Error('no guard runs');
};

skipIf(test, lacking('qemu-system-x86'))(
  'a project at its bounds costs no lease renewal, and another is still served',
  async (t) => {
    t.timeout(900_000);
    const cloud = await startCloud(3);
    t.teardown(cloud.stop);
    const [loud, quiet] = [await addTenant(cloud, 'loud'), await addTenant(cloud, 'quiet')];
    const [server, loudPage, quietPage] = await Promise.all([
      quiet.image().then(quiet.server),
      loud.publish(),
      quiet.publish(),
    ]);
    await cloud.shoalOk('config', 'set', 'lockoutFailures', '0');
    const hosts = await cloud.hosts();
    const { host, read } = findLease(hosts);
    const openClient = () => {
      const pool = new Pool(host.apiUrl);
      t.teardown(() => pool.destroy());
      return async (method, path, token?, body?) => {
        const headers = { 'content-type': 'application/json', ...(token && { 'x-auth-token': token }) };
        const answer = await pool.request({ method, path, headers, body });
        await answer.body.dump();
        return answer;
      };
    };
    const [send, sendQuietly] = [openClient(), openClient()];

    let isOver = false;
    const refused = { requests: 0, guesses: 0 };
    const insist = async (what, request) => {
      while (!isOver) {
        const { statusCode, headers } = await request();
        if (statusCode !== 429) continue;
        if (Number(headers['retry-after']) >= 1) refused[what] += 1;
        await sleep(500);
      }
    };
    const bytes = Buffer.alloc(64 * 1024, 1);
    const work = [
      (index) => send('PUT', `${loudPage}-${index}`, loud.token, bytes),
      () => send('GET', '/compute/v2.1/servers/detail', loud.token),
      () => send('GET', '/network/v2.0/networks', loud.token),
      () => send('POST', `/v1/AUTH_${loud.id}`, loud.token),
      () => send('GET', loudPage),
    ];
    const guess = JSON.stringify(passwordAuth('loud', 'wrong'));
    const flood = Promise.all([
      ...Array.from({ length: 2 * requestsPerProjectDefault }, (_, index) =>
        insist('requests', () => work[index % work.length](index)),
      ),
      ...Array.from({ length: 50 }, () =>
        insist('guesses', () => send('POST', '/identity/v3/auth/tokens', null, guess)),
      ),
    ]);

    const login = JSON.stringify(passwordAuth('quiet', 'secret'));
    const statuses = new Set();
    const slowestMs = {};
    const neighbour = (async () => {
      for (; !isOver; await sleep(200))
        for (const [what, request] of Object.entries({
          server: ['GET', `/compute/v2.1/servers/${server}`, quiet.token],
          upload: ['PUT', `${quietPage}-new`, quiet.token, bytes],
          page: ['GET', quietPage],
          login: ['POST', '/identity/v3/auth/tokens', null, login],
        })) {
          const startMs = performance.now();
          statuses.add((await sendQuietly(...request)).statusCode);
          slowestMs[what] = Math.max(slowestMs[what] ?? 0, Math.round(performance.now() - startMs));
        }
    })();

    const [firstTerm] = read();
    const ends = new Set();
    let leastSeconds = Number.POSITIVE_INFINITY;
    for (; ends.size <= renewalsWanted && leastSeconds > 0; await sleep(100)) {
      const nowSeconds = uptime();
      const [, hundredths] = read();
      ends.add(hundredths);
      leastSeconds = Math.min(leastSeconds, hundredths / 100 - nowSeconds);
    }
    isOver = true;
    await Promise.all([flood, neighbour]);
    t.log({ refused, leastLeaseSeconds: leastSeconds, neighbourSlowestMs: slowestMs });

    t.true(refused.requests > 0 && refused.guesses > 0);
    t.deepEqual([...statuses].sort(), [200, 201]);
    t.true(leastSeconds > 0);
    t.is(read()[0], firstTerm);
    t.notRegex(
      readFileSync(join(host.dataDir, 'agent.log'), 'utf8'),
      /cannot renew the lease|lease regained/,
    );
    t.is((await send('GET', loudPage)).statusCode, 200);
  },
);
