/**
 * `encryptOverlay` with two real agents, each in its own namespace. A load balancer makes both build a network, and a
 * namespace on each host's bridge stands in for a guest.
 */
import { readFileSync } from 'node:fs';
import { basename } from 'node:path';
import ava from 'ava';
import { openKernel } from '../../agent/fabric/kernel.ts';
import { allPids, argumentsOf } from '../../agent/fabric/system/processes.ts';
import { startLanCluster } from '../bench/lan-cluster.ts';
import { keepOpen, notIsolated, openBox, sh } from '../fabric/box.ts';
import { marked, startCapture } from '../fabric/capture.ts';
import { lacking, skipIf } from '../skip.ts';
import { until } from '../until.ts';

const test = skipIf(
  ava.serial,
  notIsolated() || lacking('wireguard-tools', 'wireguard-go', 'tcpdump', 'haproxy', 'socat'),
);

const switchOf = ({ dataDir }) => {
  const title = `${basename(openKernel(dataDir).folderOf(''))}/switch`;
  return allPids().find((pid) => argumentsOf(pid)[0] === title);
};
const linksOf = (host) => (switchOf(host) ? readFileSync(`/proc/${switchOf(host)}/net/dev`, 'utf8') : '');

test('a closed port blocks the setting, and is named once it is on. A connection survives it all', async (t) => {
  await using cluster = await startLanCluster(2);
  const { hosts, first, user } = cluster;
  const call = (method, path, body) =>
    until(`an answer to ${path}`, { everyMs: 2_000 }, async () => {
      const answer = await user.call(first, method, path, {
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify(body),
        timeoutMs: 120_000,
      });
      return ![0, 401, 503].includes(answer.status) && String(answer.body);
    });
  const create = async (api, kind, fields) => {
    const text = await call('POST', `${api}/${kind}s`, { [kind]: fields });
    return JSON.parse(text)[kind]?.id ?? t.fail(text);
  };
  const set = (value) => call('PUT', '/cluster/v1/settings/encryptOverlay', { value });
  const healthSays = (text, isSaid = true) =>
    until(
      text,
      { everyMs: 2_000 },
      async () => (await call('GET', '/cluster/v1/health')).includes(text) === isSaid,
    );
  const firewall = (rule) =>
    sh(`nsenter -n -t ${hosts[1].pid} nft 'table ip fault; delete table ip fault
      table ip fault { chain in { type filter hook input priority 10; ${rule}; }; }'`);

  const networkId = await create('/network/v2.0', 'network', {});
  const subnetId = await create('/network/v2.0', 'subnet', {
    network_id: networkId,
    ip_version: 4,
    cidr: '10.0.0.0/24',
  });
  const pool = {
    name: 'web',
    protocol: 'TCP',
    lb_algorithm: 'ROUND_ROBIN',
    members: [{ address: '10.0.0.202', protocol_port: 80 }],
  };
  await create('/load-balancer/v2/lbaas', 'loadbalancer', {
    vip_subnet_id: subnetId,
    listeners: [{ protocol: 'TCP', protocol_port: 80, default_pool: pool }],
  });
  const [near, far] = await Promise.all(
    hosts.map(async (host) => {
      const [, index] = await until('the tunnel', { everyMs: 2_000 }, () => /vx(\d+)/.exec(linksOf(host)));
      const box = await openBox();
      t.teardown(box.close);
      await sh(
        `nsenter -n -t ${switchOf(host)} ip link add guest up master br${index} type veth peer name eth0 netns ${box.pid}`,
      );
      await box.sh(`ip link set eth0 mtu 1450 up; ip address add 10.0.0.20${host.index}/24 dev eth0`);
      return box;
    }),
  );
  const capture = await startCapture('eth0', ['nsenter', '-n', '-t', String(first.pid)]);
  t.teardown(capture.close);
  const send = (text) => sh(`echo ${text} | socat -u - UDP-SENDTO:${new URL(first.apiUrl).hostname}:9`);
  const isPlain = async () => {
    await capture.sawMarker(send);
    await until('a full-size ping', { everyMs: 2_000 }, () =>
      near.ping(`-M do -s 1422 ${marked} 10.0.0.202`),
    );
    return capture.sawMarker(send);
  };
  t.true(await isPlain());
  await far.listen(80);
  const stillEchoes = await keepOpen(near, '10.0.0.202:80');

  await firewall('udp dport 9702 drop');
  t.regex(await set(true), /Host host-2: packets from host-1 do not reach its port 9702\/udp/);
  const [configured, other] = hosts.map(({ apiUrl }) => new URL(apiUrl).hostname);
  const second = configured.replace(/\d+$/, '200');
  const ip = (command) => sh(`nsenter -n -t ${first.pid} ip ${command}`);
  await ip(`address add ${second}/32 dev eth0`);
  await ip(`route add ${other} dev eth0 src ${second}`);
  await firewall(`udp dport 9702 ip saddr != ${configured} drop`);
  t.regex(await set(true), /Host host-2: packets from host-1 do not reach .*ip route get/);
  await firewall('udp dport 9702 accept');
  t.regex(await set(true), /"value":true/);
  await until('the change', { everyMs: 2_000 }, () => hosts.every((host) => !/vx\d/.test(linksOf(host))));
  t.false(await isPlain());
  t.true(await stillEchoes());
  await healthSays('An MTU of 1580 between the hosts');

  await firewall('udp dport 9702 ip length 1580 drop');
  await healthSays(
    'small packets reach the WireGuard port 9702/udp of host-2, but those of 1580 bytes do not',
  );
  await firewall('udp dport 9702 drop');
  t.regex(await set(true), /Host host-2: packets from host-1 do not reach/);
  await healthSays('None of its packets reach the WireGuard port 9702/udp of host-2');
  t.notRegex(await call('GET', '/cluster/v1/health'), /udp of host-1/);
  await firewall('udp dport 9702 accept');
  await healthSays('WireGuard', false);

  await set(false);
  await until('the change back', { everyMs: 2_000 }, () =>
    hosts.every((host) => !linksOf(host).includes('vxe')),
  );
  t.true(await isPlain());
  t.true(await stillEchoes());
});
