/** Three real agents admit the newcomers, which run the real join protocol in this process and start no agent. */
import test from 'ava';
import { joinCluster } from '../../agent/peer/join/join.ts';
import { startCloud } from '../e2e/cloud.ts';
import { recordingRuntime, tempDirectory } from '../peer/cluster.ts';

test('join: of 52 hosts that race for an invite with 50 uses, exactly 50 join', async (t) => {
  const cloud = await startCloud(3);
  t.teardown(cloud.stop);
  const json = async (...args) => JSON.parse(await cloud.shoalOk(...args, '--output', 'json'));
  const { token, id } = await json('invite', '--uses', '50', '--expires', '2h');
  const join = async (n) =>
    joinCluster(recordingRuntime(), token, {
      directory: await tempDirectory(t),
      hostName: `new-${n}`,
      wait: true,
    });

  const outcomes = await Promise.allSettled(Array.from({ length: 52 }, (_, n) => join(n)));
  t.deepEqual(
    outcomes.flatMap(({ reason }) => reason?.code ?? []),
    ['INVITE_REFUSED', 'INVITE_REFUSED'],
  );
  const joined = outcomes.flatMap(({ value }) => value?.hostId ?? []).sort();
  t.deepEqual((await json('invite', 'list')).find((invite) => invite.id === id).usedBy.sort(), joined);
  for (const host of await cloud.hosts()) {
    const members = (await json('host', 'list', '--cloud', host.name)).filter(({ name }) =>
      name.startsWith('new-'),
    );
    t.deepEqual(members.map(({ hostId }) => hostId).sort(), joined);
  }

  await cloud.shoalOk('invite', 'revoke', id);
  await t.throwsAsync(join(52), { message: /revoked/ });
  t.false((await cloud.shoalOk('invite', 'list')).includes(id));
});
