/** The procedure of docs/operate/upgrades.md, on clusters that the last release of each earlier format made. */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import test from 'ava';
import { activityOf } from '../../agent/disk/process/run-directory.ts';
import { newestFormat } from '../../proto/format.ts';
import { guestImage } from '../guest/guest.ts';
import { recordWriter } from '../guest/record-writer.ts';
import { lacking, skipIf } from '../skip.ts';
import { until } from '../until.ts';
import { checkOutOldRelease, copyCurrent, current, lacksHistory, retrying, startAgents } from './agents.ts';
import { addTenant, call, checkAccess, checkRevoked, revoke } from './api.ts';
import { startLoad } from './load.ts';
import { addResources } from './resources.ts';

const releases = [
  { format: 1, commit: '7f28024', refusal: /Cannot read incarnation: version 2/ },
  {
    format: 2,
    commit: '9855c50',
    refusal: /its data has format \d+, and this release reads formats up to 2/,
  },
  {
    format: 3,
    commit: '8614ff9',
    refusal: /its data has format \d+, and this release reads formats up to 3/,
  },
  {
    format: 4,
    commit: 'e8f4945',
    refusal: /its data has format \d+, and this release reads formats up to 4/,
  },
  {
    format: 5,
    commit: '3990000',
    refusal: /its data has format \d+, and this release reads formats up to 5/,
  },
  {
    format: 6,
    commit: 'fb56b4a',
    refusal: /its data has format \d+, and this release reads formats up to 6/,
  },
  {
    format: 7,
    commit: '503777f',
    refusal: /its data has format \d+, and this release reads formats up to 7/,
  },
  {
    format: 8,
    commit: '46e5382',
    refusal: /its data has format \d+, and this release reads formats up to 8/,
  },
  {
    format: 9,
    commit: '86242c95',
    refusal: /its data has format \d+, and this release reads formats up to 9/,
  },
  {
    format: 10,
    commit: '8eab6091',
    refusal: /its data has format \d+, and this release reads formats up to 10/,
  },
  {
    format: 11,
    commit: '64a7a701',
    refusal: /its data has format \d+, and this release reads formats up to 11/,
  },
];

/** The others were current only between two releases, so no host goes back to them. */
const releasedFormats = [1, 4, 9, 10, 11];

const uploadImage = async (host, token, bytes) => {
  const image = { name: 'guest', disk_format: 'qcow2', container_format: 'bare' };
  const { id } = await call(host, token, 'POST', '/image/v2/images', image);
  await call(host, token, 'PUT', `/image/v2/images/${id}/file`, bytes);
  return id;
};

const createServer = async (host, token, fields) => {
  const compute = (method, path, body) => call(host, token, method, `/compute/v2.1/servers${path}`, body);
  const { id } = (await compute('POST', '', { server: { flavorRef: 'upgrade', ...fields } })).server;
  const server = {
    id,
    show: async () => (await compute('GET', `/${id}`)).server,
    act: (action) => compute('POST', `/${id}/action`, action),
    console: async () => (await server.act({ 'os-getConsoleOutput': {} })).output,
    delete: () => compute('DELETE', `/${id}`),
    pid: () => spawnSync('pgrep', ['-f', `qemu-system.*${id}`], { encoding: 'utf8' }).stdout.trim(),
    reaches: (status) =>
      until(`${fields.name} is ${status}`, retrying, async () => {
        const shown = await server.show();
        if (shown.fault) throw new Error(shown.fault.message);
        return shown.status === status;
      }),
  };
  await server.reaches('ACTIVE');
  return server;
};

const booted = (server) =>
  until('the guest has booted', retrying, async () => /shoal-guest: ready/.test(await server.console()));

const upgrade = async (t, { format, commit, refusal }) => {
  const old = checkOutOldRelease(t, commit);
  const { hosts, spare, admin, invite } = await startAgents(t, old, 3);
  const [first, second, third] = hosts;
  const tenant = await addTenant(first, admin, 'tenant');
  const revoked = await addTenant(first, admin, 'revoked');
  await revoke(second, revoked);
  const image = readFileSync(await guestImage());
  const imageRef = await uploadImage(first, tenant.token, image);
  const flavor = { id: 'upgrade', name: 'upgrade', ram: 128, vcpus: 1, disk: 1 };
  await call(first, admin, 'POST', '/compute/v2.1/flavors', { flavor });
  const isWriting = format >= 4;
  const writing = { config_drive: true, user_data: btoa(recordWriter) };
  const server = await createServer(first, tenant.token, {
    name: 'old',
    imageRef,
    ...(isWriting && writing),
  });
  await booted(server);
  const writes = async () => {
    if (!isWriting) return;
    const synced = async () => Number(/.*synced (\d+)\./s.exec(await server.console())?.[1] ?? 0);
    await until('the console shows a record', retrying, async () => (await synced()) > 0);
    const before = await synced();
    await until('the guest syncs more records', retrying, async () => (await synced()) > before + 2);
  };
  await writes();
  const pid = server.pid();
  const hostName = (await call(first, admin, 'GET', `/compute/v2.1/servers/${server.id}`)).server[
    'OS-EXT-SRV-ATTR:host'
  ];
  t.regex(pid, /^\d+$/);

  // Format 1 has neither networks nor volumes.
  const oldResources = format > 1 ? await addResources(first, admin, tenant) : undefined;

  const load = startLoad(t, hosts, admin, tenant, oldResources);
  const install = (host, tree) =>
    load
      .without(host, async () => {
        await host.stop();
        await host.start(tree);
      })
      .then(writes);
  const healthSays = (pattern) =>
    until(`health says ${pattern}`, retrying, async () => {
      const { health } = await call(first, admin, 'GET', '/cluster/v1/health');
      const text = `${health.status}: ${health.findings.join('; ')}`;
      if (!pattern.test(text)) throw new Error(text);
      return true;
    });
  const checkAllHosts = async () => {
    for (const host of hosts) {
      await checkAccess(t, host, tenant);
      await checkRevoked(t, host, revoked);
    }
  };

  t.log('While one host is old, the format stays');
  await install(first, current);
  if (releasedFormats.includes(format)) {
    t.log('A host can go back');
    await install(first, old);
    await install(first, current);
  }
  await install(second, current);
  await healthSays(/host-3 is not upgraded yet/);
  await checkAllHosts();
  t.deepEqual(
    hosts.map((host) => host.format()),
    [format, format, format],
  );

  t.log('The last host raises the format');
  await install(third, current);
  await healthSays(/^green/);
  t.deepEqual(
    hosts.map((host) => host.format()),
    [newestFormat, newestFormat, newestFormat],
  );
  await load.finish();
  if (format < 6)
    await until('the rows have moved', retrying, async () =>
      hosts.some((host) => /wide tables are in place.*format\W+6/.test(host.log())),
    );
  const resources = oldResources ?? (await addResources(second, admin, tenant));
  for (const host of hosts) await resources.check(t, host);
  await checkAllHosts();
  t.true(image.equals(await call(third, tenant.token, 'GET', `/image/v2/images/${imageRef}/file`)));

  // This step is the same after every format.
  if (format === 4 || format === newestFormat - 1) {
    t.log('The next upgrade replaces the disk processes, which have outlived their agent');
    const host = hosts.find(({ name }) => name === hostName);
    const before = host.diskProcessIds();
    await host.stop();
    t.true(before.length > 0 && before.every(activityOf));
    await host.start(copyCurrent(t));
    await until('they are replaced', retrying, async () => !before.some(activityOf));
    await writes();
  }

  t.log('The server ran throughout and can still be managed');
  t.is(server.pid(), pid);
  await server.reaches('ACTIVE');
  await booted(server);
  await server.act({ reboot: { type: 'HARD' } });
  await server.reaches('ACTIVE');
  await server.delete();
  await until('its process has ended', retrying, async () => server.pid() === '');

  t.log('The old release is refused');
  const token = await invite();
  await t.throwsAsync(spare.enter(old, 'join', token), {
    message: new RegExp(`the cluster uses format ${newestFormat}`),
  });
  await spare.enter(current, 'join', token);
  t.is(spare.format(), newestFormat);
  await third.stop();
  third.launch(old);
  await until('the old agent has given up', retrying, async () => !third.isUp);
  t.regex(third.log(), refusal);
};

for (const release of releases)
  skipIf(test.serial, lacksHistory(release.commit) || lacking('qemu-system-x86', 'qemu-utils'))(
    `upgrade: a cluster of format ${release.format} is upgraded host by host under load and keeps everything`,
    (t) => upgrade(t, release),
  );
