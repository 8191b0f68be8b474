/** The exit statuses of `health --check`, `host maintain` and `host drain`, against an admin socket with set answers. */
import { mkdirSync, mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { whyNotDrained } from '../../cli/command/host-moves.ts';
import { serverWarning } from '../../cli/command/host-warnings.ts';
import { adminSocketFolder, adminSocketPath } from '../../proto/admin-socket.ts';
import { ShoalError } from '../../proto/error.ts';
import { run, shoalBin } from '../e2e/cloud.ts';

/** `answer` is the body of every response, so it has the fields of all the routes that the command calls. */
const shoal = async (t, command, answer = {}) => {
  const directory = mkdtempSync(join(tmpdir(), 'shoal-cli-'));
  const folder = join(directory, adminSocketFolder);
  mkdirSync(folder);
  writeFileSync(join(directory, 'config.json'), '{}');
  const server = createServer((_, response) => response.end(JSON.stringify({ ready: true, ...answer })));
  await new Promise((resolve) => server.listen(adminSocketPath(openSync(folder, 'r')), resolve));
  t.teardown(() => server.close(() => rmSync(directory, { recursive: true })));
  return run(process.execPath, [shoalBin, ...command.split(' '), '--data', directory]);
};

const healthIs = (status) => ({ health: { status, findings: ['bad'], hosts: {}, layout: {} } });

test('health: only --check turns the colour into the exit status, and an error has its own', async (t) => {
  const answers = await Promise.all([
    shoal(t, 'health', healthIs('red')),
    shoal(t, 'health --check', healthIs('yellow')),
    shoal(t, 'health --check --wait 0', healthIs('red')),
    shoal(t, 'health --check --frob'),
  ]);
  t.deepEqual(
    answers.map(({ status }) => status),
    [0, 1, 2, 3],
  );
});

test('health: green says what one or two copies do not survive', async (t) => {
  const secondLine = async (total) => {
    const health = { status: 'green', findings: [], hosts: { total }, layout: {} };
    return (await shoal(t, 'health', { health, layout: { replicas: total } })).out.split('\n')[1];
  };
  t.deepEqual(await Promise.all([1, 2, 3].map(secondLine)), [
    '  Data has only one copy, and is lost with its host.',
    '  Data has two copies, but requests fail while either of their hosts is down.',
    '',
  ]);
});

test('health --wait waits for a failed backup, but not for a paused target', async (t) => {
  const waitWith = (code) =>
    shoal(t, 'health --wait 0', {
      health: { ...healthIs('yellow').health, details: [{ code, text: 'bad' }] },
    });
  t.like(await waitWith('BACKUP_PAUSED'), { status: 0, err: '' });
  t.not((await waitWith('BACKUP_FAILED')).status, 0);
});

test('host maintain and drain: --wait fails with the reason of a server that cannot move', async (t) => {
  const servers = [
    { id: '1', name: 'db', state: 'blocked', reason: 'no room', isMovable: true, devices: ['gpu'] },
  ];
  for (const [verb, goal] of [
    ['maintain', 'maintenance'],
    ['drain', 'drain'],
  ]) {
    const { status, err } = await shoal(t, `host ${verb} a --wait`, {
      host: {},
      servers,
      moves: { goal, servers },
    });
    t.not(status, 0);
    t.regex(err, /cannot move:\n {2}"db" \(1\): no room/);
    t.regex(err, /^These servers have devices of a, and stay on it/);
  }
});

test('host drain: --wait says how the servers of a dead host can leave', async (t) => {
  const servers = [{ id: '1', name: 'db', isMovable: true }];
  const { err } = await shoal(t, 'host drain a --wait 0', { host: { state: 'dead' }, servers });
  t.regex(err, /still to move: db\. a is down.*shoal server evacuate/);
});

test('host drain: --wait says why the data has stopped moving', async (t) => {
  const health = { details: [{ code: 'REBALANCING_STALLED', text: 'It waits for b' }] };
  const answer = { host: {}, servers: [], layout: { members: [], newest: 2 }, health };
  const operator = { call: async () => answer };
  t.is(await whyNotDrained(operator as never, 'a'), 'rebalancing to layout 2. It waits for b');
});

test('host remove: only force warns of last writes, because the cluster refuses to lose them otherwise', async (t) => {
  const [hazard, cost] = ['Only a and b may have the last writes', 'Removing a leaves 2 replicas'];
  const answer = {
    host: { hostId: 'id', removalCosts: [hazard, cost] },
    hosts: [{ hostId: 'id', removalCosts: [cost] }],
    servers: [],
  };
  const told = async (command) => {
    const { status, err } = await shoal(t, command, answer);
    t.is(status, 0, err);
    return [hazard, cost].filter((text) => err.includes(text));
  };
  t.deepEqual(await told('host remove a'), [cost]);
  t.deepEqual(await told('host remove a --force --yes'), [hazard, cost]);
});

test('host remove: a host that does not exist gets no warning about its servers', async (t) => {
  const operator = { call: () => Promise.reject(new ShoalError('NOT_FOUND', 'no such host')) };
  t.is(await serverWarning(operator as never, 'a', ''), '');
});

test('rebalance: --wait fails with the reason of a server that has not moved', async (t) => {
  const moves = [{ serverId: '1', name: 'db', state: 'failed', problem: 'too slow', reason: 'busy' }];
  const { status, out, err } = await shoal(t, 'rebalance --wait', {
    rebalance: { id: 'r', moves, notes: [] },
  });
  t.is(status, 4);
  t.regex(`${out}${err}`, /db .* busy\n.*not moved:\n {2}"db" \(1\): too slow/s);
});

test('host undrain: a host in maintenance is not said to take servers', async (t) => {
  const { err } = await shoal(t, 'host undrain a', { host: { maintenance: {} } });
  t.regex(err, /takes no servers until "shoal host maintain a --end"/);
});

test('host list: a removed host says why it does not know the state of the others', async (t) => {
  const hosts = ['alive', 'unknown'].map((state) => ({ name: 'a', state, apiUrl: '' }));
  const health = { details: [{ code: 'QUORUM_LOST', reason: 'HOST_REMOVED', text: 'Why' }] };
  const { status, out, err } = await shoal(t, 'host list', { hosts, health });
  t.deepEqual([status, err], [0, 'The state of the other hosts is not known here. Why.\n']);
  t.regex(out, /^a +unknown/m);
});
