/**
 * Load balancers on a real agent. The client and the member are network namespaces on ports with the default security
 * group, so no hypervisor is measured. The member is a haproxy that answers by itself.
 */
import { readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { probeKernel } from '../../agent/fabric/system/probe.ts';
import { allPids, argumentsOf, namespaceInodeOf } from '../../agent/fabric/system/processes.ts';
import { installPackages } from '../../cli/system-packages.ts';
import { KiB, minuteMs, secondMs } from '../../proto/units.ts';
import { callApi } from '../compute/cloud.ts';
import { run, startCloud } from '../e2e/cloud.ts';
import { openBox, sh } from '../fabric/box.ts';
import { until } from '../until.ts';
import type { BenchOptions } from './main.ts';
import { sized } from './size.ts';
import { printTable, round } from './table.ts';
import { quantile } from './times.ts';

const balancers = sized(10, 1);
const addresses = { client: '10.0.0.11', member: '10.0.0.12', bare: '10.0.0.13' };
const vipOf = (index) => `10.0.0.${100 + index}`;

const timeouts = 'defaults\n mode http\n timeout connect 5s\n timeout client 50s\n timeout server 50s';
const memberConfig = `global\n nbthread 1\n${timeouts}\nfrontend web\n bind :80\n http-request return status 200`;
const bareConfig = `${timeouts}\nlisten web\n bind :80\n server member ${addresses.member}:80`;

const addBox = async (cleanUp) => {
  const box = await openBox();
  cleanUp.defer(box.close);
  return box;
};

const startHaproxy = async (cloud, box, config) => {
  const file = join(cloud.directory, `haproxy-${box.pid}.cfg`);
  await writeFile(file, `global\n maxconn 1000\n${config}\n`);
  box.start('haproxy', '-q', '-f', file);
};

/**
 * In one shell, so that the attempts take little CPU time from the agent. They overlap, because one whose SYN arrives
 * before the copy has its routes waits a second or more to repeat it.
 */
const firstAnswer = (client, address) =>
  client.sh(`exec timeout 55 bash -c 'exec 4<> <(:) >/dev/null 2>&1; until read -t 0.02 -u 4; do
    exec 3<>/dev/tcp/${address}/80 && printf "GET / HTTP/1.0\\r\\n\\r\\n" >&3 && read -u 3 && [[ $REPLY = *200* ]] && echo >&4 &
  done'`);

const slowly = { withinMs: minuteMs, firstAfterMs: 200, everyMs: 200 };

/** The same three namespaces on a Linux bridge that filters nothing. */
const openBareNetwork = async (cleanUp, cloud) => {
  const bridge = await addBox(cleanUp);
  await bridge.sh('echo 0 >/proc/sys/net/bridge/bridge-nf-call-iptables; ip link add name br up type bridge');
  const boxes = {};
  for (const [name, address] of Object.entries(addresses)) {
    boxes[name] = await addBox(cleanUp);
    await bridge.sh(
      `ip link add name ${name} up master br type veth peer name eth0 netns ${boxes[name].pid}`,
    );
    await boxes[name].sh(`ip address add ${address}/24 dev eth0; ip link set eth0 up`);
  }
  return startServers(cloud, boxes);
};

const startServers = async (cloud, { client, member, bare }) => {
  await startHaproxy(cloud, member, memberConfig);
  await startHaproxy(cloud, bare, bareConfig);
  await firstAnswer(client, addresses.bare);
  return client;
};

const openApi = async (cloud) => {
  const { token, storageUrl } = await cloud.token('shoal');
  return async (path, body) => {
    const answer = await callApi(`${new URL(storageUrl).origin}/${path}`, 'POST', { token, body });
    if (answer.status >= 300) throw new Error(`POST ${path}: ${answer.text}`);
    return Object.values(answer.body)[0];
  };
};

/** The processes that hold the agent's network namespaces. */
const holdersOf = async (agentPid) => {
  const { out } = await run('ps', ['-ww', '-o', 'pid,args', '--ppid', String(agentPid)]);
  return [...out.matchAll(/^ *(\d+) shoal-net-\w+\/(\S+)/gm)].map(([, pid, name]) => ({
    pid: Number(pid),
    name,
  }));
};

/** The agent finds the ports plugged when it starts, as in `idle-networks.ts`. */
const openTenantNetwork = async (cleanUp, cloud, post) => {
  const [host] = await cloud.hosts();
  const { id: network_id, mtu } = await post('network/v2.0/networks', { network: {} });
  const subnet = await post('network/v2.0/subnets', {
    subnet: { network_id, ip_version: 4, cidr: '10.0.0.0/24' },
  });
  const ports = await post('network/v2.0/ports', {
    ports: Object.entries(addresses).map(([name, ip_address]) => ({
      ...{ name, network_id, fixed_ips: [{ ip_address }] },
      'binding:host_id': host.name,
    })),
  });
  const [security_group_id] = ports[0].security_groups;
  await post('network/v2.0/security-group-rules', {
    security_group_rule: { security_group_id, direction: 'ingress', remote_ip_prefix: subnet.cidr },
  });
  const plugOf = ({ id, name }) => [
    id,
    { id, networkId: network_id, device: { kind: 'veth', peerName: name } },
  ];
  await cloud.shoalOk('dev', 'kill', host.name);
  await writeFile(
    join(host.dataDir, 'network.json'),
    JSON.stringify({ plugs: Object.fromEntries(ports.map(plugOf)) }),
  );
  await cloud.shoalOk('dev', 'start', host.name);
  const [{ pid }] = await cloud.hosts();
  const switched = await until('the switch', slowly, async () =>
    (await holdersOf(pid)).find(({ name }) => name === 'switch'),
  );
  const boxes = {};
  for (const { name, mac_address } of ports) {
    boxes[name] = await addBox(cleanUp);
    const move = `nsenter --net=/proc/${switched.pid}/ns/net ip link set ${name} netns ${boxes[name].pid}`;
    await until(`the link of the ${name}`, slowly, () =>
      sh(move).then(
        () => true,
        () => false,
      ),
    );
    // By default, a client that asks for the VIP too early asks again only after a second.
    await boxes[name].sh(`ip link set ${name} address ${mac_address} mtu ${mtu} up
      ip address add ${addresses[name]}/24 dev ${name}; echo 20 >/proc/sys/net/ipv4/neigh/${name}/retrans_time_ms`);
  }
  return { client: await startServers(cloud, boxes), subnetId: subnet.id, agentPid: pid };
};

const treeOf = (subnetId, vip) => ({
  vip_subnet_id: subnetId,
  vip_address: vip,
  listeners: [
    {
      protocol: 'HTTP',
      protocol_port: 80,
      default_pool: {
        name: 'web',
        protocol: 'HTTP',
        lb_algorithm: 'ROUND_ROBIN',
        members: [{ address: addresses.member, protocol_port: 80 }],
        healthmonitor: { type: 'HTTP', delay: 5, timeout: 5, max_retries: 3 },
      },
    },
  ],
});

const megabytesOf = (pids, field) =>
  pids.reduce((sum, pid) => {
    const [, size] = new RegExp(`^${field}: +(\\d+)`, 'm').exec(
      readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8'),
    );
    return sum + (Number(size) * KiB) / 1e6;
  }, 0);

/** Everything that runs in a namespace of the agent that has a haproxy. */
const balancerPids = async (agentPid) => {
  const own = new Set((await holdersOf(agentPid)).map(({ pid }) => namespaceInodeOf(pid)));
  const inodes = own.intersection(
    new Set(
      allPids()
        .filter((pid) => argumentsOf(pid)[0] === 'haproxy')
        .map(namespaceInodeOf),
    ),
  );
  return allPids().filter((pid) => inodes.has(namespaceInodeOf(pid)));
};

const requestsPerSecond = async (client, address) => {
  const report = await client.sh(`wrk --threads 1 --connections 32 --duration 1 http://${address}`);
  if (/Non-2xx|Socket errors/.test(report)) throw new Error(`Requests have failed: ${report}`);
  return Number(/Requests\/sec: +([\d.]+)/.exec(report)[1]);
};

export const benchLoadBalancer = async ({ seconds }: BenchOptions): Promise<void> => {
  const kernel = await probeKernel();
  if ('refusal' in kernel) return console.log(`Not measured: ${kernel.refusal}`);
  const missing = installPackages({ haproxy: 'haproxy', wrk: 'wrk' }, console.error);
  if (missing.length > 0) throw new Error(`Install ${missing.join(' and ')} first`);
  await using cleanUp = new AsyncDisposableStack();
  const cloud = await startCloud(1);
  cleanUp.defer(cloud.stop);
  const post = await openApi(cloud);
  const bareClient = await openBareNetwork(cleanUp, cloud);
  const { client, subnetId, agentPid } = await openTenantNetwork(cleanUp, cloud, post);

  const times = [];
  for (let index = 0; index < balancers; index++) {
    const startMs = performance.now();
    await post('load-balancer/v2/lbaas/loadbalancers', { loadbalancer: treeOf(subnetId, vipOf(index)) });
    await firstAnswer(client, vipOf(index));
    times.push((performance.now() - startMs) / secondMs);
  }
  await sleep(sized(5 * secondMs, 0));
  const pids = await balancerPids(agentPid);
  const [pss, rss] = ['Pss', 'Rss'].map((field) => megabytesOf(pids, field) / balancers);

  // Short runs alternate, so all paths see the same load on the machine.
  const runs = [];
  while (runs.length < seconds)
    runs.push({
      bare: await requestsPerSecond(bareClient, addresses.bare),
      onPort: await requestsPerSecond(client, addresses.bare),
      shoal: await requestsPerSecond(client, vipOf(0)),
    });
  const median = (pick) => round(quantile(runs.map(pick), 0.5));
  printTable(
    [`${balancers} HTTP load balancers on one host`, 'measured', 'goal'],
    [
      ['from the request to the first answer, median, s', round(quantile(times, 0.5)), '< 3'],
      ['  the slowest, s', round(Math.max(...times)), '< 3'],
      ['requests a second', median((one) => one.shoal), ''],
      ['  of a bare haproxy on a bridge without filters', median((one) => one.bare), ''],
      ['  ratio', median((one) => one.shoal / one.bare), '> 0.8'],
      ['  of a bare haproxy on a port of the same network', median((one) => one.onPort), ''],
      ['  ratio', median((one) => one.shoal / one.onPort), '> 0.8'],
      ["an idle one's processes, PSS, MB", round(pss), '< 10'],
      ['  RSS, which counts shared libraries for each, MB', round(rss), ''],
    ],
  );
};
