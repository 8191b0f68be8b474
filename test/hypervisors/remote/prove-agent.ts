/** A server's whole life on a remote hypervisor, through a real agent and the OpenStack APIs. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { GiB } from '../../../proto/units.ts';
import { startCloud, type TestCloud } from '../../e2e/cloud.ts';
import { until } from '../../until.ts';
import { guestFor } from '../guests.ts';
import { commandLines, type Remote } from './bench.ts';
import { networks, oddText } from './test-host.ts';

const userData = `#!/bin/sh
mount -o ro /dev/disk/by-label/config-2 /mnt; grep -o '"ip_address":"[0-9.]*"' /mnt/openstack/latest/network_data.json`;

const clientOf = async (cloud: TestCloud, name: string) => {
  const { token, storageUrl } = await cloud.token(name);
  return async (method: string, path: string, body?: object) => {
    const isBytes = body instanceof Uint8Array;
    const response = await fetch(new URL(path, storageUrl), {
      method,
      headers: {
        'x-auth-token': token,
        'content-type': isBytes ? 'application/octet-stream' : 'application/json',
        'openstack-api-version': 'compute 2.60',
      },
      body: isBytes ? body : JSON.stringify(body),
    });
    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${text}`);
    return text && JSON.parse(text);
  };
};

const slowly = { firstAfterMs: 300, everyMs: 300 };

export const proveAgent = (remote: Remote): void =>
  test.serial(`${remote.name}: a server's life through a real agent and the Compute API`, async (t) => {
    const host = await remote.startHost();
    t.teardown(host.stop);
    const empty = await host.inventory();
    const cloud = await startCloud(1);
    t.teardown(cloud.stop);
    const [{ name, dataDir }] = await cloud.hosts();
    const restart = async (meanwhile: () => unknown) => {
      await cloud.shoalOk('dev', 'kill', name);
      await meanwhile();
      await cloud.shoalOk('dev', 'start', name);
    };
    const configFile = join(dataDir, 'config.json');
    const config = {
      ...JSON.parse(readFileSync(configFile, 'utf8')),
      hypervisors: { [remote.name]: host.settings },
    };
    await restart(() => writeFileSync(configFile, JSON.stringify(config)));
    const call = await clientOf(cloud, name);
    const findings = async () => JSON.stringify(await call('GET', '/cluster/v1/health'));

    const properties = { disk_format: 'qcow2', container_format: 'bare', hypervisor_type: remote.imageType };
    const image = await call('POST', '/image/v2/images', { name: 'guest', ...properties });
    await call('PUT', `/image/v2/images/${image.id}/file`, readFileSync(await guestFor('remote')));
    const provider = { 'provider:network_type': 'flat', 'provider:physical_network': 'lab' };
    const { network } = await call('POST', '/network/v2.0/networks', {
      network: { ...provider, port_security_enabled: false },
    });
    await call('POST', '/network/v2.0/subnets', {
      subnet: { network_id: network.id, cidr: '192.0.2.0/24', ip_version: 4 },
    });
    const { flavor } = await call('POST', '/compute/v2.1/flavors', {
      flavor: { name: 'remote', vcpus: 1, ram: 128, disk: 1 },
    });
    const { keypair } = await call('POST', '/compute/v2.1/os-keypairs', { keypair: { name: 'mine' } });
    const fields = {
      name: `one ${oddText}`,
      imageRef: image.id,
      flavorRef: flavor.id,
      key_name: 'mine',
      networks: [{ uuid: network.id }],
      user_data: Buffer.from(userData).toString('base64'),
    };
    const create = (more = {}) => call('POST', '/compute/v2.1/servers', { server: { ...fields, ...more } });
    await until('the remote host', slowly, async () => !(await findings()).includes('cannot use'));
    await t.throwsAsync(create({ security_groups: [{ name: 'default' }] }), {
      message: /: 400 .*cannot enforce/,
    });

    const { id } = (await create()).server;
    const path = `/compute/v2.1/servers/${id}`;
    const reaches = (status: string) =>
      until(status, slowly, async () => {
        const { server } = await call('GET', path);
        if (server.status === 'ERROR') throw new Error(server.fault.message);
        return server.status === status && !server['OS-EXT-STS:task_state'];
      });
    const act = async (action: object, status: string, power: string) => {
      await call('POST', `${path}/action`, action);
      await reaches(status);
      t.is((await host.describe(id)).power, power, JSON.stringify(action));
    };
    const output = async () =>
      (await host.guestOutput?.(id)) ??
      (await call('POST', `${path}/action`, { 'os-getConsoleOutput': {} })).output;
    const boots = (count: number) =>
      remote.runsGuests &&
      until(`boot ${count}`, slowly, async () => (await output()).split('shoal-guest: ready').length > count);

    await reaches('ACTIVE');
    const [port] = (await call('GET', `/network/v2.0/ports?device_id=${id}`)).ports;
    const nics = [`${port.mac_address} ${networks.lab}`];
    t.like(await host.describe(id), { power: 'running', vcpus: 1, memoryMiB: 128, diskBytes: GiB, nics });
    if (remote.runsGuests)
      await until('user data', slowly, async () => (await output()).includes('user-data exit 0'));
    const seen = remote.runsGuests ? await output() : await host.configDrive(id);
    t.true(seen.includes(keypair.public_key.trim()), 'the key');
    t.true(seen.includes(`"ip_address":"${port.fixed_ips[0].ip_address}"`), 'the address');

    await act({ pause: null }, 'PAUSED', 'paused');
    await act({ unpause: null }, 'ACTIVE', 'running');
    const { image_id: snapshot } = await call('POST', `${path}/action`, { createImage: { name: 'copy' } });
    await until(
      'the snapshot',
      slowly,
      async () => (await call('GET', `/image/v2/images/${snapshot}`)).status === 'active',
    );
    await reaches('ACTIVE');
    await act({ 'os-stop': null }, 'SHUTOFF', 'off');
    await act({ 'os-start': null }, 'ACTIVE', 'running');
    await boots(2);
    await act({ reboot: { type: 'SOFT' } }, 'ACTIVE', 'running');
    await boots(3);

    await restart(host.link.cut);
    await until('the finding', slowly, async () => (await findings()).includes('Cannot reach 127.0.0.1'));
    t.is((await call('GET', path)).server.status, 'ACTIVE');
    await call('POST', `${path}/action`, { 'os-stop': null });
    host.link.restore();
    await reaches('SHUTOFF');
    await act({ rebuild: { imageRef: snapshot } }, 'SHUTOFF', 'off');
    await act({ reboot: { type: 'HARD' } }, 'ACTIVE', 'running');
    await boots(1);

    const shown = [
      await cloud.shoalOk('config', 'list', '--output', 'json', '--cloud', name),
      readFileSync(join(dataDir, 'agent.log'), 'utf8'),
      commandLines(),
    ];
    t.regex(shown[0], new RegExp(`hypervisors\\.${remote.name}\\.address`));
    for (const secret of host.secrets()) t.false(shown.join().includes(secret.slice(0, 20).split('<')[0]));
    await call('DELETE', path);
    await until(
      'the deletion',
      slowly,
      async () => (await call('GET', '/compute/v2.1/servers')).servers.length === 0,
    );
    t.deepEqual([await host.inventory(), await host.violations()], [empty, []]);
  });
