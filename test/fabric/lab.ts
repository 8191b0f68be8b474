/** Real data planes of several hosts in one process, fed with topologies that a test writes. */
import { randomUUID } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { nextRecord, privateKeyOf } from '../../agent/fabric/encryption/own-key.ts';
import { openKernel } from '../../agent/fabric/kernel.ts';
import { auditPeriodMs, openFabric } from '../../agent/fabric/open-fabric.ts';
import { allPids, argumentsOf } from '../../agent/fabric/system/processes.ts';
import { systemRuntime } from '../../agent/runtime/system/runtime.ts';
import { ShoalError } from '../../proto/error.ts';
import { openBox, sh } from './box.ts';

export const rule = (direction, fields = {}) => ({
  ...{
    direction,
    ipVersion: 4,
    protocol: null,
    portMin: null,
    portMax: null,
    remoteCidr: null,
    remoteGroupId: null,
  },
  ...fields,
});

export const subnet = (cidr, fields = {}) => ({
  ...{
    id: randomUUID(),
    cidr,
    ipVersion: cidr.includes(':') ? 6 : 4,
    gatewayIp: cidr.replace(/0?\/\d+$/, '1'),
  },
  ...{
    enableDhcp: true,
    dnsNameservers: [],
    hostRoutes: [],
    ipv6AddressMode: null,
    ipv6RaMode: null,
    ...fields,
  },
});

let macs = 0;
/** One address for each of the network's first subnets. */
const portOn = (network, addresses, fields = {}) => ({
  ...{
    id: randomUUID(),
    networkId: network.id,
    macAddress: `fa:16:3e:00:00:${(++macs).toString(16).padStart(2, '0')}`,
  },
  fixedIps: addresses.map((address, at) => ({ subnetId: network.subnets[at].id, address })),
  ...{ adminStateUp: true, hostId: null, deviceId: '', dnsName: '', portSecurity: true },
  ...{ securityGroupIds: ['open'], addressPairs: [], dhcpOptions: [], ...fields },
});

/** For a test that runs the audits itself. */
export const withoutAudits = () => {
  const runtime = systemRuntime({ level: 'error' });
  const after = (ms, call) => (ms === auditPeriodMs ? () => {} : runtime.timers.after(ms, call));
  return { ...runtime, timers: { ...runtime.timers, after } };
};

/** What a host of the lab publishes about WireGuard. */
export const wireguardRecordOf = (hostId, facts = {}, before = undefined) =>
  nextRecord(before, {
    hostSecret: Buffer.from(hostId),
    isOn: true,
    isUnable: false,
    hasPlainPath: false,
    port: 9702,
    generation: 0,
    bootedAtMs: 0,
    ...facts,
  });

export const openLab = async (hostIds, settings = {}) => {
  const open = [4, 6].flatMap((ipVersion) => ['ingress', 'egress'].map((way) => rule(way, { ipVersion })));
  const topology = { networks: [], routers: [], rules: { open }, groupAddresses: {} };
  const endpoints = hostIds.map((hostId, at) => ({
    hostId,
    tunnel: { address: settings.address ?? '127.0.0.1', port: 4789 + at },
  }));
  const directories = Object.fromEntries(
    hostIds.map((id) => [id, mkdtempSync(join(tmpdir(), 'shoal-fabric-'))]),
  );
  const boxes = [];
  const guests = [];
  const listeners = new Set();
  const encrypting = new Set();
  const source = {
    async read() {
      if (!lab.hasQuorum) throw new ShoalError('QUORUM_MISSED', 'no quorum');
      return structuredClone(topology);
    },
    onChange(listener) {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
    dutiesOf: async () => [],
    async ensureSnatPort(networkId, hostId) {
      const network = topology.networks.find(({ id }) => id === networkId);
      const addresses = network.subnets.map(({ gatewayIp }) => `${gatewayIp}0${hostIds.indexOf(hostId)}`);
      lab.snatPorts[hostId] ??= portOn(network, addresses, { hostId });
      return lab.snatPorts[hostId];
    },
    heldBy: async () => ({ snatNetworkIds: [], sourceSubnetIds: [] }),
    releaseSnatPort: async (_, hostId) => void delete lab.snatPorts[hostId],
    async setPlugged({ id }, _, isPlugged) {
      const port = topology.networks.flatMap(({ ports }) => ports).find((each) => each.id === id);
      if (port) port.isPlugged = isPlugged;
    },
    hosts: async () => structuredClone(endpoints),
  };
  const plug = (port) =>
    lab.hosts[port.hostId].plug(port, { kind: 'veth', peerName: 'eth0' }, port.bandwidth);

  const lab = {
    ...{ topology, endpoints, hosts: {}, snatPorts: {}, roster: new Set(hostIds), hasQuorum: true, portOn },
    async start(self) {
      const members = { self, isReachable: (id) => id in lab.hosts, onChange: () => () => {} };
      const { tunnel } = endpoints.find(({ hostId }) => hostId === self);
      lab.hosts[self] = await openFabric(
        {
          runtime: settings.runtime ?? systemRuntime({ level: 'error' }),
          source,
          members,
          isOnRoster: (id) => lab.roster.has(id),
        },
        {
          directory: directories[self],
          tunnel,
          mtu: () => 1500,
          encryption: {
            isOn: () => encrypting.has(self),
            privateKeyOf: (epoch) => privateKeyOf(Buffer.from(self), epoch),
          },
          providers: {},
          resolvers: [],
          guestPorts: [],
          portConnections: 32_768,
          marksConnections: () => true,
          ...settings,
        },
      );
      lab.hosts[self].serveMetadata((port, _, response) => response.end(port.id));
    },
    directories,
    /** The host gets the setting `encryptOverlay`, and publishes its record. */
    encrypt(hostId, facts = {}) {
      const at = hostIds.indexOf(hostId);
      encrypting[facts.isOn === false ? 'delete' : 'add'](hostId);
      endpoints[at].wireguard = wireguardRecordOf(
        hostId,
        { port: 9702 + 10 * at, ...facts },
        endpoints[at].wireguard,
      );
      lab.announce(hostId);
    },
    async stop(hostId) {
      await lab.hosts[hostId]?.stop();
      delete lab.hosts[hostId];
    },
    async powerOff(hostId) {
      await lab.stop(hostId);
      await openKernel(directories[hostId]).clear();
    },
    /** Resolves when every host has applied the topology as it is now. */
    async sync() {
      const one = (hostId) => guests.find(({ port }) => port.hostId === hostId);
      await Promise.all(Object.keys(lab.hosts).map((hostId) => one(hostId) && plug(one(hostId).port)));
    },
    /** Unlike `sync`, it plugs no port, and does not wait. */
    announce(...ids) {
      for (const listener of listeners) listener(ids);
    },
    network(subnets, fields = {}) {
      const segment = { type: 'vxlan', vni: 100 + topology.networks.length };
      topology.networks.push({
        id: randomUUID(),
        segment,
        mtu: 1450,
        adminStateUp: true,
        subnets,
        ports: [],
        ...fields,
      });
      return topology.networks.at(-1);
    },
    router(networks, external, addresses) {
      const interfaces = networks.map((network) =>
        portOn(
          network,
          network.subnets.map(({ gatewayIp }) => gatewayIp),
        ),
      );
      const gateway = external && { port: portOn(external, addresses), enableSnat: true };
      topology.routers.push({
        id: randomUUID(),
        adminStateUp: true,
        interfaces,
        routes: [],
        floatingIps: [],
        gateway,
      });
      return topology.routers.at(-1);
    },
    /** Runs a command in a host's copy of the router. */
    async inRouter(hostId, router, script) {
      const [tag] = argumentsOf(Number((await lab.hosts[hostId].namespace()).split('/')[2]))[0].split('/');
      const holder = allPids().find((pid) => argumentsOf(pid)[0] === `${tag}/router-${router.id}`);
      return (await sh(`nsenter --net -t ${holder} ${script}`)).trim();
    },
    async box() {
      boxes.push(await openBox());
      return boxes.at(-1);
    },
    /** Connects the bridge `outside` to a box at 203.0.113.1, and adds the flat network on it. */
    async outside() {
      const internet = await lab.box();
      await sh(`ip link add cable up master outside type veth peer name eth0 netns ${internet.pid}`);
      await internet.sh('ip link set eth0 up; ip address add 203.0.113.1/24 dev eth0');
      const segment = { type: 'flat', physicalNetwork: 'public' };
      return { internet, external: lab.network([subnet('203.0.113.0/24')], { segment, mtu: 1500 }) };
    },
    /** Gives a port that was just plugged to the box, with its IPv4 address and default route. */
    async wire(hostId, port, box) {
      const network = topology.networks.find(({ id }) => id === port.networkId);
      await sh(`nsenter --net=${await lab.hosts[hostId].namespace()} ip link set eth0 netns ${box.pid}`);
      await box.sh(`echo 0 >/proc/sys/net/ipv6/conf/eth0/accept_dad
        ip link set eth0 address ${port.macAddress} mtu ${network.mtu} up
        ${port.fixedIps.length > 0 ? '' : 'exit'}
        ip address add ${port.fixedIps[0]?.address}/24 dev eth0
        ip route add default via ${network.subnets[0].gatewayIp}`);
    },
    async guest(hostId, network, addresses, fields = {}) {
      const port = portOn(network, addresses, { hostId, ...fields });
      network.ports.push(port);
      const box = await lab.box();
      const connect = async () => {
        await plug(port);
        await lab.wire(hostId, port, box);
      };
      await connect();
      guests.push({ ...box, port, connect });
      return guests.at(-1);
    },
    async close() {
      for (const box of boxes) box.close();
      await Promise.all(hostIds.map(lab.powerOff));
      for (const directory of Object.values(directories)) rmSync(directory, { recursive: true });
    },
  };
  for (const hostId of hostIds) await lab.start(hostId);
  return lab;
};
