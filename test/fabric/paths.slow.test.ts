/**
 * Every kind of machine calls every kind of address by every protocol, with and without SNAT. Each kind of server runs
 * on host `a`, which answers for the routers, and on host `b`, so a request and its reply often take different ways.
 */
import { spawn } from 'node:child_process';
import { isIPv6 } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import ava from 'ava';
import { lacking, skipIf } from '../skip.ts';
import { keepOpen, notIsolated, sh } from './box.ts';
import { openLab, subnet, withoutAudits } from './lab.ts';
import type { Call, Results } from './peer.ts';

const test = skipIf(
  ava.serial,
  notIsolated() || lacking('nftables', 'dnsmasq-base', 'socat', 'iputils-ping'),
);

interface Machine {
  readonly name: string;
  /** `tenant` is behind the router under test, `stranger` behind another with SNAT, and `lan` a server on the external network. */
  readonly side: 'outside' | 'host' | 'lan' | 'tenant' | 'stranger';
  readonly addresses: readonly string[];
  /** Its host's address on the external network. */
  readonly snatAddress?: string;
  /** A floating IP of its IPv4 address. */
  floating?: { readonly address: string; readonly kind: 'bound' | 'virtual' | 'forwarded' };
  call(calls: readonly Call[]): Promise<Results>;
}

interface Path extends Omit<Call, 'seconds'> {
  readonly caller: Machine;
  /** As in `Results`. */
  readonly answer: string;
}

const machines: Machine[] = [];
const world = {};
ava.after.always(() => {
  world.hostPeer?.kill();
  return world.lab?.close();
});

const addMachine = (start, facts: Omit<Machine, 'call'>): void => {
  const peer = start(process.execPath, join(import.meta.dirname, 'peer.ts'), ...facts.addresses);
  peer.stderr.on('data', (text: Buffer) => console.error(String(text)));
  const lines = createInterface(peer.stdout)[Symbol.asyncIterator]();
  const call = async (calls: readonly Call[]): Promise<Results> => {
    peer.stdin.write(`${JSON.stringify(calls)}\n`);
    return JSON.parse((await lines.next()).value);
  };
  machines.push({ ...facts, call });
};

const routesVia = (ipv4: string, ipv6: string): string =>
  `ip route add 10.0.0.0/8 via ${ipv4}; ip route add fd00::/15 via ${ipv6}`;

const build = async (): Promise<void> => {
  await sh(`ip link add outside up type bridge; ip address add 203.0.113.2/24 dev outside
    ip address add 2001:db8::2/64 dev outside nodad; ${routesVia('203.0.113.10', '2001:db8::10')}
    ip route add fd09::/64 via 2001:db8::11`);
  const lab = await openLab(['a', 'b'], { providers: { public: 'outside' }, runtime: withoutAudits() });
  world.lab = lab;
  for (const endpoint of lab.endpoints) endpoint.addresses = ['203.0.113.2', '2001:db8::2'];
  const { internet, external } = await lab.outside();
  external.subnets.push(subnet('2001:db8::/64'));
  await internet.sh(`ip address add 2001:db8::1/64 dev eth0 nodad; ${routesVia('203.0.113.10', '2001:db8::10')}
    ip route add fd09::/64 via 2001:db8::11
    cd /proc/sys/net; echo 1 | tee ipv4/ip_forward ipv6/conf/all/forwarding; echo 0 | tee ipv4/conf/*/send_redirects`);
  addMachine(internet.start, { name: 'outside', side: 'outside', addresses: ['203.0.113.1', '2001:db8::1'] });
  addMachine((program, ...args) => (world.hostPeer = spawn(program, args)), {
    name: 'a host',
    side: 'host',
    addresses: ['203.0.113.2', '2001:db8::2'],
  });
  const [front, back, foreign] = [0, 1, 9].map((at) =>
    lab.network([subnet(`${at === 9 ? '192.168' : '10.0'}.${at}.0/24`), subnet(`fd0${at}::/64`)]),
  );
  const router = lab.router([front, back], external, ['203.0.113.10', '2001:db8::10']);
  lab.router([foreign], external, ['203.0.113.11', '2001:db8::11']);
  router.forwardedIps = [];
  Object.assign(world, { router, internet, bound: [], unsecured: [] });

  let last = 20;
  for (const [at, hostId] of ['a', 'b'].entries()) {
    const server = async (network, versions: number, fields = {}) => {
      last++;
      const subnets = network.subnets.slice(0, versions);
      const addresses: string[] = subnets.map(({ gatewayIp }) => gatewayIp.replace(/1$/, last));
      const guest = await lab.guest(hostId, network, addresses, fields);
      if (addresses[1])
        await guest.sh(
          `ip address add ${addresses[1]}/64 dev eth0; ip route add default via ${subnets[1].gatewayIp}`,
        );
      const add = (name: string, facts: Partial<Machine> = {}): void =>
        addMachine(guest.start, {
          ...{ name: `${name} on ${hostId}`, side: 'tenant', snatAddress: `203.0.113.10${at}`, addresses },
          ...facts,
        });
      const target = { portId: guest.port.id, fixedAddress: addresses[0] };
      return { ...guest, add, target, address: `203.0.113.${last}` };
    };
    (await server(back, 2)).add('a plain server');
    (await server(foreign, 2)).add("another router's server", { side: 'stranger' });
    (await server(external, 2)).add('a LAN server', { side: 'lan' });

    const bound = await server(front, 1);
    router.floatingIps.push({ address: bound.address, ...bound.target });
    bound.add('a server with a floating IP', { floating: { address: bound.address, kind: 'bound' } });
    world.bound.push({ ...bound, machine: machines.at(-1) });

    const forwarded = await server(front, 1);
    const ports = { external: { first: 7007, last: 7007 }, internal: { first: 7, last: 7 } };
    const rules = ['tcp', 'udp'].map((protocol) => ({ protocol, ...ports, ...forwarded.target }));
    router.forwardedIps.push({ address: forwarded.address, rules });
    forwarded.add('a forwarding target', { floating: { address: forwarded.address, kind: 'forwarded' } });

    const open = await server(front, 2, { portSecurity: false });
    const [virtual, routed] = [`10.0.0.${200 + at}`, `10.7.${at}.1`];
    await open.sh(`ip address add ${virtual} dev eth0; ip address add ${routed} dev lo`);
    router.floatingIps.push({ address: open.address, portId: `unbound ${at}`, fixedAddress: virtual });
    router.routes.push({ destination: `10.7.${at}.0/24`, nexthop: open.target.fixedAddress });
    world.unsecured.push(open);
    open.add('a server without port security');
    open.add('a virtual IP', { addresses: [virtual], floating: { address: open.address, kind: 'virtual' } });
    open.add('an extra route', { addresses: [routed] });
  }
};

/** What the manual promises: the caller's address as the server sees it, or '' if the way is closed. */
const promised = (
  caller: Machine,
  from: string,
  server: Machine,
  to: string,
  hasSnat: boolean,
): string | undefined => {
  const isPrivate = to !== server.floating?.address && ['tenant', 'stranger'].includes(server.side);
  if (isIPv6(to) || (isPrivate && caller.side === server.side)) return from;
  if (isPrivate && (hasSnat || server.side === 'stranger')) return '';
  if (caller.floating && caller.floating.kind !== 'forwarded') return caller.floating.address;
  const isTranslated =
    caller.side === 'tenant' ? hasSnat || server.side === 'tenant' : caller.side === 'stranger';
  return isTranslated ? caller.snatAddress : from;
};

function* pathsBetween(caller: Machine, server: Machine, hasSnat: boolean): Generator<Path> {
  for (const to of server.addresses.concat(server.floating?.address ?? [])) {
    const from = caller.addresses.find((address) => isIPv6(address) === isIPv6(to));
    const seen = from && promised(caller, from, server, to, hasSnat);
    if (!from || seen === undefined) continue;
    const isForwarded = server.floating?.kind === 'forwarded' && to === server.floating.address;
    const isGuarded = server.side === 'host' && !['outside', 'host'].includes(caller.side);
    const answers = { icmp: seen && !isForwarded ? to : '', other: isGuarded ? '' : seen };
    for (const protocol of ['tcp', 'udp', 'fragments', 'icmp'] as const)
      yield {
        ...{ caller, protocol, from, to, port: isForwarded ? 7007 : 7 },
        name: `${protocol} from ${caller.name} to ${server.name} at ${to}`,
        answer: protocol === 'icmp' ? answers.icmp : answers.other,
      };
  }
}

const walk = async (paths: readonly Path[], seconds: number): Promise<string[]> => {
  const wrong = await Promise.all(
    [...Map.groupBy(paths, ({ caller }) => caller)].map(async ([machine, own]) => {
      const { answers } = await machine.call(own.map(({ caller: _, ...call }) => ({ ...call, seconds })));
      return own.flatMap(({ name, answer }, at) =>
        answers[at] === answer ? [] : `${name}: "${answers[at]}" in place of "${answer}"`,
      );
    }),
  );
  return wrong.flat();
};

const check = async (t, protocols: readonly Call['protocol'][]): Promise<void> => {
  const { lab, router } = world;
  await lab.sync();
  t.deepEqual(
    Object.values(lab.hosts).flatMap((host) => host.problems()),
    [],
  );
  const paths = machines
    .flatMap((caller) =>
      machines.flatMap((server) => [...pathsBetween(caller, server, router.gateway.enableSnat)]),
    )
    .filter(({ protocol }) => protocols.includes(protocol));
  const [open, closed] = [paths.filter(({ answer }) => answer), paths.filter(({ answer }) => !answer)];
  const wrong = [...(await walk(open, 40)), ...(await walk(closed, 2))];
  const heard = (await Promise.all(machines.map(({ call }) => call([])))).flatMap((each) => each.heard);
  wrong.push(...closed.flatMap(({ name }) => (heard.includes(name) ? `${name}: arrived` : [])));
  t.deepEqual(wrong.slice(0, 20), [], `${wrong.length} of ${paths.length} paths`);
};

for (const hasSnat of [true, false])
  test(`${hasSnat ? 'with' : 'without'} SNAT, each path is open or closed as the manual says`, async (t) => {
    if (!world.lab) await build();
    world.router.gateway.enableSnat = hasSnat;
    await check(t, ['tcp', 'udp', 'fragments', 'icmp']);
    for (const host of Object.values(world.lab.hosts))
      for (let turn = 0; turn < 8; turn++) t.deepEqual(await host.audit(), []);
  });

test("no answer to a guest that sends from a host's address reaches the host", async (t) => {
  if (!world.lab) await build();
  world.router.gateway.enableSnat = false;
  await world.lab.sync();
  const host = machines.find(({ side }) => side === 'host');
  const targets = machines.filter(({ side }) => side === 'lan').flatMap(({ addresses }) => addresses);
  await host.call([]);
  for (const guest of world.unsecured)
    for (const to of targets) {
      const from = host.addresses.find((address) => isIPv6(address) === isIPv6(to));
      const [target, source] = [to, from].map((address) => (isIPv6(address) ? `[${address}]` : address));
      await guest.sh(`ip address add ${from} dev eth0 ${isIPv6(from) ? 'nodad' : ''}
        echo | socat -t 0.5 - UDP-SENDTO:${target}:7,bind=${source}:7; ip address del ${from}/${isIPv6(from) ? 128 : 32} dev eth0`);
    }
  t.deepEqual((await host.call([])).heard, []);
});

test('without SNAT, what is translated without state leaves no lasting entry in a router', async (t) => {
  if (!world.lab) await build();
  const { lab, router } = world;
  router.gateway.enableSnat = false;
  await lab.sync();
  const outside = machines.find(({ side }) => side === 'outside');
  const servers = machines.filter(({ floating }) => floating && floating.kind !== 'bound');
  const paths = servers
    .flatMap((server) => [...pathsBetween(outside, server, false)])
    .filter(({ protocol, to }) => protocol === 'tcp' && to.startsWith('203.'));
  t.is(paths.length, 4);
  t.deepEqual(await walk(paths, 40), []);
  for (const hostId of Object.keys(lab.hosts)) {
    const table = await lab.inRouter(hostId, router, 'cat /proc/net/nf_conntrack');
    const lasting = table
      .split('\n')
      .filter((row) => Number(/ tcp +6 (\d+) \w+ src=\S+ dst=\S+ sport=7 .*UNREPLIED/.exec(row)?.[1]) > 2);
    t.deepEqual(lasting, []);
  }
});

test('without SNAT, a client that calls both addresses from one port is answered by the one that it called', async (t) => {
  if (!world.lab) await build();
  world.router.gateway.enableSnat = false;
  await world.lab.sync();
  const ask = (to: string): Promise<string> =>
    world.internet.sh(`echo '?' | socat -t 10 - UDP:${to},sourceport=4000,readbytes=1`);
  for (const { name, addresses, floating } of machines.filter(({ floating }) => floating)) {
    const both = [`${floating.address}:${floating.kind === 'forwarded' ? 7007 : 7}`, `${addresses[0]}:7`];
    for (const to of [...both, ...both]) t.is(await ask(to), '2', `${name} at ${to}`);
    // The agent loads its rules anew, and the entries stay.
    await world.lab.stop('a');
    await world.lab.start('a');
    await world.lab.sync();
    t.is(await ask(both[0]), '2', `${name} after a restart`);
  }
});

/** Gives the floating IPs to the two servers that have had one, and none to a server beyond the list. */
const associate = (...addresses: string[]): void => {
  const { router, bound } = world;
  router.floatingIps = router.floatingIps.filter(({ portId }) => portId.startsWith('unbound'));
  for (const [at, { machine, target }] of bound.entries()) {
    const address = addresses[at];
    machine.floating = address && { address, kind: 'bound' };
    if (address) router.floatingIps.push({ address, ...target });
  }
};

for (const hasSnat of [true, false])
  test(`${hasSnat ? 'with' : 'without'} SNAT, running flows follow floating IPs that go, come and move`, async (t) => {
    if (!world.lab) await build();
    const addresses = world.bound.map(({ address }) => address);
    world.router.gateway.enableSnat = hasSnat;
    for (const next of [[], addresses.toReversed(), addresses]) {
      associate(...next);
      await check(t, ['udp']);
    }
  });

test('a host that still translates for a server that has left ends none of its connections', async (t) => {
  if (!world.lab) await build();
  const { lab, router, internet, bound } = world;
  router.gateway.enableSnat = false;
  await lab.sync();
  const [guest] = bound;
  await guest.listen(22);
  const echoes = await keepOpen(internet, `${guest.address}:22`);
  guest.port.targetHostId = 'b';
  // `sync` would have the hosts read another of the networks.
  const plug = (hostId: string) => lab.hosts[hostId].plug(guest.port, { kind: 'veth', peerName: 'eth0' });
  await Promise.all(['a', 'b'].map(plug));
  await guest.sh('ip link set eth0 down; ip address flush dev eth0; ip link set eth0 name old');
  await lab.wire('b', guest.port, guest);
  // Any frame from the guest tells the bridges where it is.
  await guest.sh('echo | socat -u - UDP-SENDTO:10.0.0.255:9,broadcast');
  await lab.stop('a');
  Object.assign(guest.port, { hostId: 'b', targetHostId: null });
  await plug('b');
  await internet.sh(`ip neighbor replace ${guest.address} lladdr ${lab.snatPorts.a.macAddress} dev eth0`);
  t.true(await echoes());
});
