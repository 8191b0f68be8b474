/** A dev cluster of real agents, with the calls that tests of real guests need. Host N is in the zone `shoal-N`. */
import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { run, shoalBin, startCloud } from '../e2e/cloud.ts';
import { until } from '../until.ts';

export const startDevCloud = async (hostCount) => {
  const cloud = await startCloud(hostCount);
  const hosts = await cloud.hosts();
  const { token } = await cloud.token('shoal');
  const env = {
    OS_CLIENT_CONFIG_FILE: join(cloud.directory, 'clouds.yaml'),
    OS_CLOUD: 'shoal',
    XDG_CONFIG_HOME: cloud.directory,
  };
  const key = join(cloud.directory, 'key');

  /** Calls through the last host, unless another is named. */
  const api =
    (prefix) =>
    async (method, path, body, host = hosts.at(-1)) => {
      const response = await fetch(`${host.apiUrl}${prefix}${path}`, {
        method,
        headers: { 'x-auth-token': token, 'content-type': 'application/json' },
        body: body && JSON.stringify(body),
      });
      const text = await response.text();
      if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${text}`);
      return text && JSON.parse(text);
    };
  const [neutron, nova] = [api('/network/v2.0'), api('/compute/v2.1')];
  const create = async (kind, fields) =>
    (await neutron('POST', `/${kind.replaceAll('_', '-')}s`, { [kind]: fields }))[kind];

  await run('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', key]);
  await nova('POST', '/os-keypairs', {
    keypair: { name: 'key', public_key: readFileSync(`${key}.pub`, 'utf8') },
  });
  const [external] = (await neutron('GET', '/networks?router:external=true')).networks;
  const [{ gateway_ip: outsideAddress }] = (await neutron('GET', `/subnets?network_id=${external.id}`))
    .subnets;

  const sshArguments = (server, command) => [
    'server',
    'ssh',
    server.id,
    '-i',
    key,
    ...server.sshFlags,
    '--',
    command,
  ];

  return {
    ...{ ...cloud, hosts, env, neutron, nova, create, external, outsideAddress },
    octavia: api('/load-balancer/v2/lbaas'),
    operator: api('/cluster/v1'),
    async addImage(file) {
      const image = await cloud.shoalOk('image', 'create', 'guest', '--file', file, '--output', 'json');
      return JSON.parse(image).id;
    },
    /** A private network whose subnets are on a router to the external network. */
    async addNetwork(...subnets) {
      const network = await create('network', {});
      const router = await create('router', { external_gateway_info: { network_id: external.id } });
      for (const fields of subnets) {
        const { id } = await create('subnet', { network_id: network.id, ip_version: 4, ...fields });
        await neutron('PUT', `/routers/${router.id}/add_router_interface`, { subnet_id: id });
      }
      return network;
    },
    /** A server on a private network gets a floating IP. */
    async addServer(host, network, fields) {
      const port = await create('port', { network_id: network.id });
      const request = {
        key_name: 'key',
        availability_zone: host.name,
        networks: [{ port: port.id }],
        ...fields,
      };
      const { id } = (await nova('POST', '/servers', { server: request })).server;
      const isPrivate = network.id !== external.id;
      const floating =
        isPrivate && (await create('floatingip', { floating_network_id: external.id, port_id: port.id }));
      await until(`${fields.name} is ACTIVE`, async () => {
        await sleep(500);
        const { server } = await nova('GET', `/servers/${id}`);
        if (server.fault) throw new Error(server.fault.message);
        return server.status === 'ACTIVE';
      });
      return {
        id,
        addresses: port.fixed_ips.map((ip) => ip.ip_address),
        floatingIp: floating?.floating_ip_address,
        sshFlags: ['--timeout', '900', ...(isPrivate ? [] : ['--fixed-ip'])],
      };
    },
    /** Waits for the guest to boot. Resolves with the command's output, and rejects if it fails. */
    async ssh(server, command) {
      const { status, out, err } = await run(
        process.execPath,
        [shoalBin, ...sshArguments(server, command)],
        env,
      );
      if (status !== 0) throw new Error(`"${command}" ended with ${status}: ${out}${err}`);
      return out.trim();
    },
    startSsh: (server, command) =>
      spawn(process.execPath, [shoalBin, ...sshArguments(server, command)], {
        env: { ...process.env, ...env },
      }),
  };
};
