import test from 'ava';
import { openAgentCalls, serveAgentCalls } from '../../../agent/compute/guest/agent-calls.ts';
import { openGuests } from '../../../agent/compute/guest/open-guests.ts';
import { serveCopies } from '../../../agent/compute/guest/serve-copies.ts';
import { serveSignsOfLife } from '../../../agent/compute/guest/signs-of-life.ts';
import { copiesOf } from '../../../agent/compute/record/copy-record.ts';
import { fixedFormats } from '../../../agent/membership/formats.ts';
import { GiB, minuteMs } from '../../../proto/units.ts';
import { useVirtualTime } from '../../fake/steady-time.ts';
import {
  aMove,
  each,
  failing,
  local,
  openMachineParts,
  outcomeOf,
  own,
  serverId,
  sleep,
  volume,
} from '../parts.ts';

useVirtualTime(test);
const setUp = async ({ level, properties = {}, stubs, ...fields } = {}) => {
  const parts = { ...(await openMachineParts([local('root'), local('swap')])), formats: fixedFormats(level) };
  parts.machine().agent = { holders: new Set(), passwords: {} };
  Object.assign(parts.hypervisor, stubs);
  await parts.records.boots.put(serverId, 'boot', { image: { properties } });
  serveAgentCalls(parts, parts.hypervisor);
  return {
    ...parts,
    server: await parts.change(fields),
    agent: openAgentCalls(parts),
    guests: openGuests(parts),
    copies: serveCopies(parts),
  };
};

test('a required freeze says why it fails, and a guest that does not run needs none', (t) => {
  const freeze = async (given, required = true) => {
    const { agent, server } = await setUp(given);
    return (await agent.withFrozen(server, { required }, async () => {})).isQuiesced;
  };
  const properties = { os_require_quiesce: 'yes' };
  return each(t, freeze, [
    [{ vmState: 'resized' }, true],
    ...[{ host: null }, { host: 'backup' }, { wanted: 'paused' }, { vmState: 'error' }].map((one) => [
      one,
      false,
    ]),
    [{ host: 'gone' }, 'CONFLICT: Cannot freeze the file systems of instance S: its host is down'],
    [{ driver: 'lxc', properties }, false, /os_require_quiesce demands: .* no guest agent channel/],
    [{ level: 6 }, /not all hosts/],
    [{ level: 6, properties }, false, false],
    [{ properties: { hw_qemu_guest_agent: 'no' } }, /turns the guest agent off/],
    [{ stubs: { freezeGuest: failing('TIMEOUT') } }, /agent does not answer/],
    [{ stubs: { freezeGuest: failing('UNREACHABLE') } }, /it is not running/],
    [{ stubs: { freezeGuest: failing('CONFLICT') } }, /: No$/],
    [{ stubs: { thawGuest: failing('TIMEOUT') } }, /thawed before the snapshot/],
  ]);
});

test("a password is one line of up to 1,024 bytes, for the image's administrator", (t) => {
  const userOf = async (given, password = 'é'.repeat(512)) => {
    const { agent, server, machine } = await setUp(given);
    await agent.setPassword(server, password);
    return Object.keys(machine().agent.passwords).join();
  };
  const user = (length) => ({ properties: { os_admin_user: 'u'.repeat(length) } });
  return each(t, userOf, [
    [{}, 'root'],
    [{}, 'é'.repeat(513), /^BAD_REQUEST: .*1024 bytes/],
    [{ properties: { os_type: 'windows' } }, 'Administrator'],
    [user(255), /^u+$/],
    [user(256), /^CONFLICT: .*more than 255/],
    [{ level: 6 }, /^CONFLICT: .*not all hosts/],
    [{ driver: 'lxc' }, /^NOT_IMPLEMENTED/],
    [{ stubs: { setGuestPassword: failing('TIMEOUT') } }, /^NOT_IMPLEMENTED/],
    [{ stubs: { setGuestPassword: failing('UNREACHABLE') } }, /^CONFLICT/],
  ]);
});

test('a guest answers if its agent or any of its ports does', (t) => {
  const answers = async (power, sign, kind = 'fabric') => {
    const { rpc, hypervisor, machine, guests, server } = await setUp();
    Object.assign(machine(), { power, definition: { nics: [22, 80].map((id) => ({ id, link: { kind } })) } });
    serveSignsOfLife({ rpc, fabric: { probe: async (id, port) => id === port } }, hypervisor);
    return guests.answers(server, sign);
  };
  return each(t, answers, [
    ['running', 'agent', true],
    ['running', 80, true],
    ['running', 443, false],
    ['off', 80, false],
    ['paused', 80, 'BUSY: The machine is paused'],
    [undefined, 80, /not on its host/],
    ['running', 80, 'user', /^NOT_IMPLEMENTED: .*user-mode/],
  ]);
});

test('local disks are copied only while they are settled on their host', (t) => {
  const copy = async (given) =>
    (await (await setUp(given)).guests.copyLocalDisks(serverId, 'p')).map(({ ownDiskId }) => ownDiskId);
  const sized = (sizeBytes) => ({
    stubs: {
      async copyDisks(_, { onCut }) {
        await onCut();
        return { copies: [{ diskId: 'root', sizeBytes, changes: () => [] }], [Symbol.dispose]() {} };
      },
    },
  });
  return each(t, copy, [
    [{ move: aMove('cold', 'verifying') }, ['root', 'swap']],
    [{ move: aMove('cold', 'copying') }, /^BUSY: .*being made or moved/],
    [{ host: 'b' }, /^BUSY/],
    [{ disks: [local('root'), local('swap', 'attaching')] }, /^BUSY/],
    [{ disks: [local('root'), volume('x', 'attaching')] }, ['root']],
    [{ host: null }, 'CONFLICT: Instance S is not ready'],
    [{ wanted: 'deleted' }, /^NOT_FOUND/],
    [{ level: 6 }, /copy local disks/],
    [{ driver: 'esx' }, /^NOT_IMPLEMENTED: .*ESXi cannot copy several disks/],
    [sized(2 * GiB), ['root']],
    [sized(2 * GiB + 4_096), /^CONFLICT: .*wrong size/],
  ]);
});

test('the guest waits for the cut of its other disks only if it has both kinds', (t) => {
  const order = async (...disks) => {
    const { guests, hypervisor, calls, noting } = await setUp({ disks });
    hypervisor.onStep = noting('copy');
    await guests.copyLocalDisks(serverId, 'p', {
      onCut: noting('cut'),
      alongside: () => sleep(5 * minuteMs).then(noting('others')),
    });
    return calls.join();
  };
  return each(t, order, [
    [local('root'), volume('x'), 'others,cut,copy'],
    [local('root'), 'copy,others,cut'],
    [own('root'), 'others,cut'],
  ]);
});

test('a server has one copy at a time, which ends when its caller is silent or its host stops', async (t) => {
  const { rpc, copies } = await setUp();
  const begin = (attemptId) =>
    outcomeOf(() => rpc.request('a', 'guest.beginCopy', { serverId, pointId: 'p', attemptId, pauses: true }));
  t.deepEqual([await begin('first'), await begin('first')], [null, null]);
  await sleep(119_000);
  t.regex(await begin('second'), /^BUSY: .*being copied already/);
  await sleep(2_000);
  t.is(await begin('second'), null);
  await copies.stop();
  t.regex(await outcomeOf(() => rpc.request('a', 'guest.awaitCopy', 'second')), /^BUSY: .*interrupted/);
});

test('a hidden disk goes with its local disk, and a point that is released midway leaves nothing', async (t) => {
  const parts = await setUp();
  const { guests, disks, hypervisor } = parts;
  const stored = () => disks.stored().filter((id) => id.startsWith('copy'));
  const [root, swap] = (await guests.copyLocalDisks(serverId, 'p')).map(({ ref }) => ref.diskId);
  await parts.change({ disks: [local('root')] });
  hypervisor.onStep = () => guests.releaseLocalCopies(serverId, 'q');
  t.regex(await outcomeOf(() => guests.copyLocalDisks(serverId, 'q')), /^CONFLICT: .*no longer wanted/);
  t.deepEqual(stored(), [root, `${root}/p`, `${swap}/p`]);
  const broken = openGuests({ ...parts, disks: { deleteSnapshot: failing('TIMEOUT') } });
  await t.throwsAsync(broken.releaseLocalCopies(serverId, 'p'));
  t.is(await outcomeOf(() => guests.copyLocalDisks(serverId, 'p')), 'BUSY: Point p is being released');
  await guests.releaseLocalCopies(serverId, 'p');
  t.deepEqual(
    [stored(), await copiesOf(parts, serverId)],
    [[], { pointIds: [], releasedIds: [], disks: [] }],
  );
});
