/** Hosts: listed, shown, drained, removed. */

import { type Static, Type } from 'typebox';
import { DriverOffer } from '../../driver-offer.ts';
import { diskClasses } from '../../policy.ts';
import { route } from '../route.ts';

const Vitals = Type.Object({
  atMs: Type.Number(),
  storageUsedBytes: Type.Number(),
  storageFreeBytes: Type.Number(),
  memoryTotalMiB: Type.Number(),
  memoryClaimedMiB: Type.Number(),
  vcpusTotal: Type.Number(),
  vcpusClaimed: Type.Number(),
  diskTotalGiB: Type.Number(),
  diskClaimedGiB: Type.Number(),
  machines: Type.Number(),
  load: Type.Number(),
  hypervisors: Type.Array(Type.String()),
  computeRefusal: Type.Union([Type.String(), Type.Null()]),
  drivers: Type.Optional(Type.Array(DriverOffer)),
  /** `peers` or `passphrase`, by what unlocks it, or `partial`. Absent if no directory is encrypted. */
  encryption: Type.Optional(Type.String()),
});

/** A disk, and what it reports by SMART. */
const DiskDevice = Type.Object({
  name: Type.String(),
  model: Type.Optional(Type.String()),
  serial: Type.Optional(Type.String()),
  health: Type.Enum(['good', 'failing', 'unknown']),
  problem: Type.Optional(Type.String()),
});
export type DiskDevice = Static<typeof DiskDevice>;

export const HostDirectory = Type.Object({
  path: Type.String(),
  holds: Type.Enum(['metadata', 'chunks']),
  class: Type.Enum(diskClasses),
  /** `default`: neither the setting nor the kernel tells the class. */
  classFrom: Type.Enum(['setting', 'kernel', 'default']),
  /** Of its file system. Absent if the disk has failed. */
  sizeBytes: Type.Optional(Type.Number()),
  freeBytes: Type.Optional(Type.Number()),
  /** Of a chunk directory. The data of one that is `draining` or `failing` moves off. */
  state: Type.Optional(Type.Enum(['in-use', 'draining', 'failing', 'failed'])),
  usedBytes: Type.Optional(Type.Number()),
  /** Why its drain cannot end as things are. */
  drainProblem: Type.Optional(Type.String()),
  devices: Type.Optional(Type.Array(DiskDevice)),
});
export type HostDirectory = Static<typeof HostDirectory>;

export const HostSystem = Type.Object({
  kernel: Type.String(),
  cpuModel: Type.String(),
  cpuCount: Type.Number(),
});
export type HostSystem = Static<typeof HostSystem>;

export const Host = Type.Object({
  hostId: Type.String(),
  name: Type.String(),
  zone: Type.String(),
  /** alive, suspect, dead, left, draining. A host that was removed shows the others as unknown. */
  state: Type.String(),
  incarnation: Type.Number(),
  version: Type.String(),
  apiUrl: Type.String(),
  s3Url: Type.Union([Type.String(), Type.Null()]),
  bulkAddress: Type.String(),
  /** The IP address for storage and migration traffic, if it has one. */
  storageAddress: Type.Optional(Type.String()),
  /** The cluster's one address, on the host that holds it. */
  apiAddress: Type.Optional(Type.String()),
  capacityBytes: Type.Number(),
  /** Partitions it owns under the newest layout. */
  partitions: Type.Number(),
  /** Is this the host that answered? */
  self: Type.Boolean(),
  vitals: Type.Union([Vitals, Type.Null()]),
  /** Present while it is in maintenance: who asked, and when. */
  maintenance: Type.Optional(Type.Object({ by: Type.String(), atMs: Type.Number() })),
  /** It is drained, but keeps its replica until it is removed or another host can take it. */
  keepsReplica: Type.Optional(Type.Boolean()),
  /** What the cluster loses if it is removed, one sentence each. */
  removalCosts: Type.Optional(Type.Array(Type.String())),
  /** Only when one host is shown, and it answers. */
  directories: Type.Optional(Type.Array(HostDirectory)),
  /** Likewise. */
  system: Type.Optional(HostSystem),
});
export type Host = Static<typeof Host>;

const HostServer = Type.Object({
  id: Type.String(),
  name: Type.String(),
  status: Type.String(),
  /** It has no local disks, so it leaves a host that is drained. */
  isMovable: Type.Optional(Type.Boolean()),
  /** The names of the host's devices that it has. With any, it stays until somebody migrates it cold. */
  devices: Type.Optional(Type.Array(Type.String())),
  projectId: Type.Optional(Type.String()),
  /** Absent if the project is deleted, or its name cannot be read at the moment. */
  projectName: Type.Optional(Type.String()),
});
export type HostServer = Static<typeof HostServer>;

const ServerMoveState = Type.Object({
  id: Type.String(),
  name: Type.String(),
  /** `blocked` needs an operator. `staying` cannot move either, but a reboot of the host does not interrupt it. */
  state: Type.Union([
    Type.Literal('waiting'),
    Type.Literal('moving'),
    Type.Literal('blocked'),
    Type.Literal('staying'),
  ]),
  reason: Type.Optional(Type.String()),
});
export type ServerMoveState = Static<typeof ServerMoveState>;

export const HostMoves = Type.Object({
  /** `return` is the normal state: the host fetches back the servers that a maintenance moved away. */
  goal: Type.Union([Type.Literal('drain'), Type.Literal('maintenance'), Type.Literal('return')]),
  /** Those that are not yet where they should be. */
  servers: Type.Array(ServerMoveState),
  /** In maintenance, once no server is moving: why the cluster cannot spare the host at the moment. */
  hazard: Type.Optional(Type.String()),
});
export type HostMoves = Static<typeof HostMoves>;

/** Ten years: longer is for ever. */
export const hostSeconds = Type.Integer({ minimum: 1, maximum: 315_360_000 });

export const hostRoutes = {
  /** Is an agent there? Tells nothing else to strangers. */
  ping: route({
    api: 'cluster',
    name: 'ping',
    method: 'GET',
    path: '/v1/ping',
    policy: 'public',
    answer: Type.Object({ ready: Type.Boolean() }),
    status: 200,
  }),
  /** The servers of all projects on a host, also if the host is down. */
  listHostServers: route({
    api: 'cluster',
    name: 'listHostServers',
    method: 'GET',
    path: '/v1/hosts/:host/servers',
    policy: 'admin',
    answer: Type.Object({ servers: Type.Array(HostServer) }),
    status: 200,
  }),
  /** How far a drain, a maintenance or the return after one is. */
  showHostMoves: route({
    api: 'cluster',
    name: 'showHostMoves',
    method: 'GET',
    path: '/v1/hosts/:host/moves',
    policy: 'admin',
    answer: Type.Object({ moves: HostMoves }),
    status: 200,
  }),
  listHosts: route({
    api: 'cluster',
    name: 'listHosts',
    method: 'GET',
    path: '/v1/hosts',
    policy: 'admin',
    answer: Type.Object({ hosts: Type.Array(Host) }),
    status: 200,
  }),
  /** By host id or name. */
  showHost: route({
    api: 'cluster',
    name: 'showHost',
    method: 'GET',
    path: '/v1/hosts/:host',
    policy: 'admin',
    answer: Type.Object({ host: Host }),
    status: 200,
  }),
  /**
   * `drained`: it takes no new load and leaves the next layout, and serves on. `expiresInSeconds`: it is off the roster
   * then, by each host's own clock; null: it stays until it is removed. `maintenance`: its servers move away, or back, and
   * its data stays; 409 if the cluster cannot spare it. `name`: renames it; 409 if another host has the name.
   */
  changeHost: route({
    api: 'cluster',
    name: 'changeHost',
    method: 'PATCH',
    path: '/v1/hosts/:host',
    policy: 'admin',
    body: Type.Object(
      {
        name: Type.Optional(Type.String({ maxLength: 255 })),
        drained: Type.Optional(Type.Boolean()),
        maintenance: Type.Optional(Type.Boolean()),
        expiresInSeconds: Type.Optional(Type.Union([hostSeconds, Type.Null()])),
      },
      { additionalProperties: false },
    ),
    status: 204,
  }),
  /** Removes a host. `abandonServers=true`: also if it has servers. `force=true`: also without a quorum. */
  removeHost: route({
    api: 'cluster',
    name: 'removeHost',
    method: 'DELETE',
    path: '/v1/hosts/:host',
    policy: 'admin',
    query: { force: Type.String(), abandonServers: Type.String() },
    status: 204,
  }),
} as const;
