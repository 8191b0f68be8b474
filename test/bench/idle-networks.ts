/** Networks and load balancers for `idle`, on one host with its real data plane and no guests. A project has ten. */
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { allPids, argumentsOf, endProcess, namespaceInodeOf } from '../../agent/fabric/system/processes.ts';
import { minuteMs, secondMs } from '../../proto/units.ts';
import { run } from '../e2e/cloud.ts';
import { until } from '../until.ts';
import { sized } from './size.ts';

const perProject = 10;

const everyMs = sized(2 * secondMs, 100);
const slowly = { withinMs: 20 * minuteMs, firstAfterMs: everyMs, everyMs };

/** The data plane's folder in /run, after which the holders of its namespaces are named. */
const folderOf = async (agentPid) =>
  /^shoal-net-\w+\//m.exec((await run('ps', ['-ww', '-o', 'args', '--ppid', String(agentPid)])).out)?.[0];

/** All that runs in the network namespaces of the agent's data plane. */
export const helpersOf = async (agentPid) => {
  const folder = await folderOf(agentPid);
  const holders = allPids().filter((pid) => folder && argumentsOf(pid)[0].startsWith(folder));
  const inodes = new Set(holders.map(namespaceInodeOf));
  return allPids().filter((pid) => inodes.has(namespaceInodeOf(pid)));
};

/** Calls `work` for each new project, with the number of resources that it gets and a way to create some in bulk. */
export const inProjects = async (call, count, work) => {
  for (let left = count; left > 0; left -= perProject) {
    const project_id = `bench-${crypto.randomUUID()}`;
    const create = (plural, list) =>
      call('POST', `network/v2.0/${plural}`, { [plural]: list.map((fields) => ({ project_id, ...fields })) });
    await work(Math.min(left, perProject), create, project_id);
  }
};

export const addSubnets = async (create, count) =>
  create(
    'subnets',
    (await create('networks', Array(count).fill({}))).map(({ id }) => ({
      network_id: id,
      ip_version: 4,
      cidr: '10.0.0.0/24',
    })),
  );

/** The agent finds them plugged when it starts, and builds all at once. Servers would take ten times as long. */
const plugAll = async (cloud, { name, dataDir }, ports) => {
  const device = { kind: 'tap', uid: 0 };
  const plugs = Object.fromEntries(
    ports.map(({ id, network_id }) => [id, { id, networkId: network_id, device }]),
  );
  await cloud.shoalOk('dev', 'kill', name);
  await writeFile(join(dataDir, 'network.json'), JSON.stringify({ plugs }));
  await cloud.shoalOk('dev', 'start', name);
};

/** Each network has a router of its own with a gateway, and one plugged port. */
export const addNetworks = async (count, call, cloud) => {
  const host = await cloud.host('shoal-1');
  const [external] = await call('GET', 'network/v2.0/networks?name=public');
  const ports = [];
  await inProjects(call, count, async (share, create) => {
    const subnets = await addSubnets(create, share);
    const routers = await create(
      'routers',
      subnets.map(() => ({ external_gateway_info: { network_id: external.id } })),
    );
    for (const [at, { id }] of routers.entries())
      await call('PUT', `network/v2.0/routers/${id}/add_router_interface`, { subnet_id: subnets[at].id });
    const bound = subnets.map(({ network_id }) => ({ network_id, 'binding:host_id': host.name }));
    ports.push(...(await create('ports', bound)));
  });
  await plugAll(cloud, host, ports);
  await until('the data plane is built', slowly, async () => {
    const down = await call('GET', 'network/v2.0/ports?status=DOWN&fields=id');
    return down.every(({ id }) => ports.every((port) => port.id !== id));
  });
};

/** Ends the namespaces all at once. An orderly stop takes them apart one by one, which takes a minute. */
export const abandonNetworks = async (cloud) => {
  const { name, pid } = await cloud.host('shoal-1');
  if (!pid) return;
  const [folder, helpers] = [await folderOf(pid), await helpersOf(pid)];
  await cloud.shoalOk('dev', 'kill', name);
  await Promise.all(helpers.map(endProcess));
  if (folder) await rm(join('/run', folder), { recursive: true });
};

/** Each has a listener and a pool with one member. Without a health monitor, nothing is sent to that. */
export const addBalancers = async (count, call) => {
  const path = 'load-balancer/v2/lbaas/loadbalancers';
  const members = [{ address: '10.0.0.250', protocol_port: 80 }];
  const default_pool = { name: 'web', protocol: 'HTTP', lb_algorithm: 'ROUND_ROBIN', members };
  const listeners = [{ protocol: 'HTTP', protocol_port: 80, default_pool }];
  await inProjects(call, count, async (share, create, project_id) => {
    const [{ id: vip_subnet_id }] = await addSubnets(create, 1);
    for (let made = 0; made < share; made++)
      await call('POST', path, { loadbalancer: { project_id, vip_subnet_id, listeners } });
  });
  await until('the load balancers are active', slowly, async () => {
    const statuses = (await call('GET', path)).map(({ provisioning_status }) => provisioning_status);
    if (statuses.includes('ERROR')) throw new Error('A load balancer has failed');
    return statuses.every((status) => status === 'ACTIVE');
  });
};
