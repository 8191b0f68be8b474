/** The audit finds what others have changed, costs little when they have not, and holds up no change. */
import { createHook } from 'node:async_hooks';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import ava from 'ava';
import { commandEnv } from '../../agent/base/command.ts';
import { namespacesPerAudit } from '../../agent/fabric/system/audit.ts';
import { allPids, argumentsOf } from '../../agent/fabric/system/processes.ts';
import { lacking, skipIf } from '../skip.ts';
import { until } from '../until.ts';
import { notIsolated, sh } from './box.ts';
import { openLab, subnet, withoutAudits } from './lab.ts';

const test = skipIf(
  ava.serial,
  notIsolated() || lacking('nftables', 'dnsmasq-base', 'socat', 'iputils-ping'),
);
const world = {};
ava.after.always(() => world.lab?.close());

const audit = () => world.lab.hosts.a.audit();
const pidOf = (argument) => allPids().find((pid) => argumentsOf(pid).some((each) => each.endsWith(argument)));
const inNamespace = (name, script) =>
  sh(name === 'host' ? script : `nsenter --net -t ${pidOf(`${world.tag}/${name}`)} sh -ec '${script}'`);

test('an audit of a host that is as planned finds nothing, and the agent starts few processes for it', async (t) => {
  await sh('ip link add outside up type bridge');
  const lab = await openLab(['a'], { providers: { public: 'outside' }, runtime: withoutAudits() });
  const { external } = await lab.outside();
  const slaac = { ipv6AddressMode: 'slaac', ipv6RaMode: 'slaac' };
  const network = lab.network([subnet('10.0.0.0/24'), subnet('fd00::/64', slaac)]);
  const router = lab.router([network], external, ['203.0.113.10']);
  const guest = await lab.guest('a', network, ['10.0.0.5', 'fd00::5']);
  router.floatingIps.push({ address: '203.0.113.20', portId: guest.port.id, fixedAddress: '10.0.0.5' });
  await lab.sync();
  const [tag] = argumentsOf(Number((await lab.hosts.a.namespace()).split('/')[2]))[0].split('/');
  Object.assign(world, { lab, tag, external, network, router, guest });
  await lab.hosts.a.fence([guest.port.id], 600_000);
  t.true(await guest.ping('203.0.113.1'));

  let processes = 0;
  const hook = createHook({ init: (_, type) => type === 'PROCESSWRAP' && processes++ }).enable();
  t.deepEqual(await audit(), []);
  hook.disable();
  // The period of the data plane may read the host's interfaces meanwhile.
  t.true(processes <= 3, `${processes} processes`);
});

test('it repairs rules, links, addresses, routes, entries, sysctls and files', async (t) => {
  const { tag, external, network, router, guest } = world;
  const [routing, services, edge] = [`router-${router.id}`, `services-${network.id}`, `edge-${external.id}`];
  const tap = `tap${guest.port.id.slice(0, 11)}`;
  const hostEnd = '$(ip -o link show master outside | grep -o "s[0-9a-f]*up[0-9]*")';
  for (const [name, script] of [
    ['host', 'nft flush ruleset'],
    ['host', `ip link set ${hostEnd} nomaster`],
    ['switch', 'nft insert rule inet shoal filter_forward accept'],
    ['switch', 'nft flush set bridge shoal open_taps'],
    ['switch', 'nft flush chain inet limits admit'],
    ['switch', `ip link set ${tap} mtu 1000`],
    ['switch', `bridge fdb delete ${guest.port.macAddress} dev ${tap} master`],
    ['switch', 'echo 0 >/proc/sys/net/bridge/bridge-nf-call-iptables'],
    [routing, 'nft flush ruleset'],
    [routing, 'ip route delete default'],
    [routing, 'ip link add stray type bridge; ip link set stray alias x'],
    [edge, 'ip neighbor flush proxy'],
    [services, 'ip -4 address flush scope global'],
    [services, `echo >/run/${tag}/${services}/options`],
    [services, `rm /run/${tag}/${services}/dnsmasq.pid`],
    [services, `echo 1 >/run/${tag}/${services}/dnsmasq.pid`],
    [services, `rm -r /run/${tag}/${services}`],
    [routing, `rm /run/${tag}/${routing}/inode`],
  ]) {
    await inNamespace(name, script);
    t.deepEqual([await audit(), await audit()], [[name], []], script);
  }
  const config = `--conf-file=/run/${tag}/${services}/dnsmasq.conf`;
  t.is(allPids().filter((pid) => argumentsOf(pid).includes(config)).length, 1);
  t.true(await guest.ping('203.0.113.1'));
});

test('a port is plugged while an audit hangs', async (t) => {
  const { lab, network, guest } = world;
  const folder = mkdtempSync(join(tmpdir(), 'shoal-audit-'));
  const { PATH } = commandEnv;
  t.teardown(() => {
    commandEnv.PATH = PATH;
    rmSync(folder, { recursive: true, force: true });
  });
  // Of the data plane, only the audit runs grep.
  const script = `#!/bin/sh\nwhile [ -e "$0" ]; do sleep 0.1; done; exec grep "$@"\n`;
  writeFileSync(join(folder, 'grep'), script, { mode: 0o755 });
  commandEnv.PATH = `${folder}:${PATH}`;
  let hasEnded = false;
  const auditing = audit().then(() => (hasEnded = true));
  await until('the audit hangs', () => pidOf(join(folder, 'grep')), 30_000);
  await lab.guest('a', network, ['10.0.0.6']);
  t.true(await guest.ping('10.0.0.6'));
  t.false(hasEnded);
  rmSync(join(folder, 'grep'));
  await auditing;
});

test('among many namespaces each gets its turn, and a changed route is repaired out of turn', async (t) => {
  const { lab, external, network } = world;
  const routers = Array.from({ length: 2 * namespacesPerAudit }, (_, at) => {
    const router = lab.router([network], external, [`203.0.113.${30 + at}`]);
    router.interfaces[0].fixedIps = [{ subnetId: network.subnets[0].id, address: `10.0.0.${30 + at}` }];
    return `router-${router.id}`;
  });
  await lab.sync();
  await inNamespace(routers.at(-1), 'ip route delete default');
  t.deepEqual(await audit(), [routers.at(-1)]);
  for (const name of routers) await inNamespace(name, 'nft flush ruleset');
  t.deepEqual([...(await audit()), ...(await audit()), ...(await audit())].sort(), routers.sort());
});

test('a host without ports keeps its switch for a machine that is slow to start, also if bash fails to wait', async (t) => {
  const runtime = withoutAudits();
  let aheadMs = 0;
  const clock = { ...runtime.clock, monotonicMs: () => runtime.clock.monotonicMs() + aheadMs };
  const lab = await openLab(['idle'], { runtime: { ...runtime, clock } });
  commandEnv['BASH_FUNC_wait%%'] = '() { builtin wait "$@"; return 255; }';
  t.teardown(async () => {
    delete commandEnv['BASH_FUNC_wait%%'];
    await lab.powerOff('idle');
  });
  const starting = new AbortController();
  const path = await lab.hosts.idle.namespace(starting.signal);
  aheadMs = 60_000;
  // Longer than the period in which the host plans again.
  await sleep(7_000);
  t.true(existsSync(path));
  starting.abort();
  await until('the switch is gone', () => !existsSync(path), 60_000);
});
