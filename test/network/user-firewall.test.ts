/** Security groups in user-mode networking. */
import test from 'ava';
import { parseRule } from '../../agent/network/resources/rule-match.ts';
import { openUserFirewall } from '../../agent/network/user-firewall.ts';
import { fakeRuntime } from '../fake/http.ts';
import { steadyTimers, useVirtualTime } from '../fake/steady-time.ts';

useVirtualTime(test);
const { sleep } = steadyTimers;
const ssh = { direction: 'ingress', remoteAddress: '10.0.0.9', protocol: 6, port: 22 };

const open = ({ rule = {}, port = {}, isSealed = false }) => {
  const own = {
    id: 'p',
    networkId: 'n',
    adminStateUp: true,
    portSecurity: true,
    securityGroupIds: ['gone', 'g'],
    ...port,
  };
  const scene = { port: own, reads: 0, isDown: false, listeners: new Set() };
  const source = {
    read: async () => ({
      networks: [
        { id: 'other', ports: [{ id: 'other' }] },
        { id: 'n', isSealed, ports: [own] },
      ],
      routers: [],
      rules: { g: [{ protocol: 'gre' }, rule].map((each) => parseRule({ direction: 'ingress', ...each })) },
      groupAddresses: { g: ['fd00::9', '10.0.0.9'] },
    }),
    onChange: (listener) => scene.listeners.add(listener) && (() => scene.listeners.delete(listener)),
  };
  const findPort = async () => {
    scene.reads++;
    if (scene.isDown) throw new Error('no quorum');
    return scene.port;
  };
  return { scene, ...openUserFirewall({ runtime: fakeRuntime(), source, findPort }, 'host')('p') };
};

test('a flow passes if a rule matches its direction, protocol, port and peer', async (t) => {
  const ports = (protocol, port_range_min, port_range_max?) => ({
    rule: { protocol, port_range_min, port_range_max },
  });
  const icmp = (port, icmpCode) => ({ protocol: 1, port, icmpCode });
  const [egress, lookup] = [{ direction: 'egress' }, { direction: 'egress', isLookup: true }];
  for (const [settings, passed, refused] of [
    [{}, [{}, { port: undefined }, lookup], [egress]],
    [
      ports('tcp', 22, 23),
      [{}, { port: 23 }],
      [{ port: 21 }, { port: 24 }, { port: undefined }, icmp(22, 0)],
    ],
    [ports('icmp', 3), [icmp(3, 4)], [icmp(4, 4)]],
    [ports('icmp', 3, 4), [icmp(3, 4)], [icmp(3, 3), icmp(4, 4)]],
    [{ rule: { ethertype: 'IPv6' } }, [], [{}]],
    [{ rule: { remote_ip_prefix: '10.0.0.0/28' } }, [{}], [{ remoteAddress: '10.0.0.16' }]],
    [{ rule: { remote_group_id: 'g' } }, [{}], [{ remoteAddress: '10.0.0.8' }]],
    [{ rule: { remote_group_id: 'gone' } }, [], [{}]],
    [{ port: { adminStateUp: false } }, [], [{}, lookup]],
    [{ port: { id: 'unbound' } }, [], [{}]],
    [{ port: { portSecurity: false } }, [egress], []],
    [{ port: { portSecurity: false }, isSealed: true }, [{}], [egress, lookup]],
  ]) {
    const { allows, close } = open(settings);
    await sleep(1);
    close();
    for (const flow of [...passed, ...refused])
      t.is(allows({ ...ssh, ...flow }), passed.includes(flow), JSON.stringify([settings, flow]));
  }
});

test('rules are read on a change, every 30 s and 1 s after a failure, until the firewall is closed', async (t) => {
  const { scene, allows, close } = open({});
  t.teardown(close);
  const after = async (ms, ...announced) => {
    for (const listener of scene.listeners) listener(announced);
    await sleep(ms);
    return [scene.reads, allows(ssh)];
  };
  t.false(allows(ssh));
  t.deepEqual(await after(10), [1, true]);
  t.deepEqual(await after(10_000, 'unrelated'), [1, true]);
  t.deepEqual(await after(29_000, 'unrelated', 'g'), [2, true]);
  scene.isDown = true;
  t.deepEqual(await after(2_500), [4, true]);
  Object.assign(scene, { isDown: false, port: undefined });
  t.deepEqual(await after(5_000), [5, false]);
  t.deepEqual(await after(10, 'unrelated'), [6, false]);
  close();
  const early = open({});
  early.close();
  t.deepEqual(await after(60_000, 'g'), [6, false]);
  t.is(early.scene.reads, 1);
});
