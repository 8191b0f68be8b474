/** Seven real agents. test/table/wide.test.ts covers all 21 pairs in one process. */
import test from 'ava';
import { current, startAgents } from '../upgrade/agents.ts';
import { addTenant, checkAccess, checkRevoked, login, revoke } from '../upgrade/api.ts';

test('outage: with 2 of 7 hosts killed, logins, tokens, S3 keys, flavors and revocation work on the others', async (t) => {
  const { hosts, admin } = await startAgents(t, current, 7);
  const tenants = [];
  for (let index = 0; index < 6; index++) tenants.push(await addTenant(hosts[0], admin, `tenant-${index}`));
  const revoked = [];

  for (const down of [hosts.slice(0, 2), hosts.slice(2, 4)]) {
    const live = hosts.filter((host) => !down.includes(host));
    await Promise.all([...down, live[0]].map((host) => host.stop('SIGKILL')));
    await Promise.all(live.filter((host) => !host.isUp).map((host) => host.start(current)));
    for (const host of live) {
      for (const tenant of tenants) await checkAccess(t, host, tenant);
      for (const tenant of revoked) await checkRevoked(t, host, tenant);
    }
    // The hosts that are down miss this, and serve in the next round.
    revoked.push(tenants.pop());
    await revoke(live[1], revoked.at(-1));
  }

  const alone = hosts[6];
  await Promise.all(hosts.slice(0, 6).map((host) => host.stop('SIGKILL')));
  await t.throwsAsync(login(alone, { name: 'admin', password: 'any' }), { code: 503 });
});
