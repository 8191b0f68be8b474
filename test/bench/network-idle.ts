/**
 * What an idle host with many networks costs: a real agent and data plane, with a fake hypervisor. Each network has a
 * router of its own with a gateway, and one port of a server.
 */
import { randomBytes } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { mapLimit } from '../../agent/base/map-limit.ts';
import { probeKernel } from '../../agent/network/fabric/system/probe.ts';
import { allPids, argumentsOf } from '../../agent/network/fabric/system/processes.ts';
import { MiB, minuteMs, secondMs } from '../../proto/units.ts';
import { callApi } from '../compute/cloud.ts';
import { run, startCloud } from '../e2e/cloud.ts';
import { until } from '../until.ts';
import { cpuSecondsOf } from './cluster.ts';
import type { BenchOptions } from './main.ts';
import { sized } from './size.ts';
import { printTable, round } from './table.ts';

const [servers, networksPerServer] = sized([20, 10], [1, 1]);
/** Whole periods of the audit. */
const secondsMin = sized(120, 0.5);

const addNetworks = async (cloud) => {
  const { token, storageUrl } = await cloud.token('shoal');
  const call = async (method, path, body?) => {
    const answer = await callApi(`${new URL(storageUrl).origin}${path}`, method, { token, body });
    if (answer.status >= 300) throw new Error(`${method} ${path}: ${answer.text}`);
    return answer.body;
  };
  const create = async (kind, fields) =>
    (await call('POST', `/network/v2.0/${kind}s`, { [kind]: fields }))[kind];
  const { security_groups: groups } = await call('GET', '/network/v2.0/security-groups');
  await call('PUT', `/network/v2.0/quotas/${groups[0].project_id}`, {
    quota: { network: -1, subnet: -1, router: -1, port: -1 },
  });
  const [external] = (await call('GET', '/network/v2.0/networks?name=public')).networks;
  const file = join(cloud.directory, 'disk.raw');
  await writeFile(file, randomBytes(MiB));
  const image = JSON.parse(
    await cloud.shoalOk('image', 'create', 'disk', '--file', file, '--output', 'json'),
  );
  const addNetwork = async (index) => {
    const { id } = await create('network', {});
    const subnet = await create('subnet', { network_id: id, ip_version: 4, cidr: `10.0.${index}.0/24` });
    const router = await create('router', { external_gateway_info: { network_id: external.id } });
    await call('PUT', `/network/v2.0/routers/${router.id}/add_router_interface`, { subnet_id: subnet.id });
    return { uuid: id };
  };
  const networks = await mapLimit(Array(servers * networksPerServer).keys(), 4, addNetwork);
  while (networks.length > 0) {
    const own = networks.splice(0, networksPerServer);
    await call('POST', '/compute/v2.1/servers', {
      server: { name: 'idle', imageRef: image.id, flavorRef: '42', networks: own },
    });
  }
  const areActive = async () => {
    await sleep(sized(2 * secondMs, 0));
    const listed = (await call('GET', '/compute/v2.1/servers/detail')).servers;
    const fault = listed.find((server) => server.fault)?.fault;
    if (fault) throw new Error(fault.message);
    return listed.every(({ status }) => status === 'ACTIVE');
  };
  await until('all servers run', areActive, 20 * minuteMs);
};

/** dnsmasq and the holders of the namespaces, of the data plane whose switch the agent has started. */
const helpersOf = async (agentPid) => {
  const [folder] = /shoal-net-\w+\//.exec(
    (await run('ps', ['-ww', '-o', 'args', '--ppid', String(agentPid)])).out,
  );
  return allPids().filter((pid) => argumentsOf(pid).join().includes(folder));
};

export const benchNetworkIdle = async (options: BenchOptions): Promise<void> => {
  const kernel = await probeKernel();
  if ('refusal' in kernel) return console.log(`Not measured: ${kernel.refusal}`);
  const seconds = Math.max(options.seconds, secondsMin);
  process.env.NODE_OPTIONS = `--import=${import.meta.resolve('./fake-compute.ts')}`;
  const cloud = await startCloud(1);
  try {
    await addNetworks(cloud);
    const [{ pid }] = await cloud.hosts();
    await sleep(sized(minuteMs / 2, 0));
    const helpers = await helpersOf(pid);
    const sample = async () => [
      await cpuSecondsOf(pid),
      await cpuSecondsOf(pid, 'children'),
      (await Promise.all(helpers.map((helper) => cpuSecondsOf(helper)))).reduce((sum, one) => sum + one),
    ];
    const before = await sample();
    await sleep(seconds * secondMs);
    const shares = (await sample()).map((used, at) => (100 * (used - before[at])) / seconds);
    printTable(
      [`an idle host with ${servers * networksPerServer} networks and routers`, 'CPU, % of a core', 'goal'],
      [
        ['the agent', round(shares[0]), ''],
        ['the programs that it runs', round(shares[1]), ''],
        [`${helpers.length} helper processes`, round(shares[2]), ''],
        ['together', round(shares[0] + shares[1] + shares[2]), '< 2'],
      ],
    );
  } finally {
    await cloud.stop();
  }
};
