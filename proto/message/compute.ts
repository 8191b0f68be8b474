/**
 * What hosts ask each other about servers and their consoles. Unknown fields are ignored, so a release may add some.
 * A field that an earlier release does not send is optional.
 */
import { type Static, type TSchema, Type } from 'typebox';
import { HostMoves } from '../rest/cluster/host.ts';
import { Usage } from '../rest/usage.ts';
import { Bytes, Count, Host, OrNull } from './row.ts';

const [Text, Figure, Nothing] = [Type.String(), Type.Number(), Type.Null()];
const call = <Request extends TSchema, Answer extends TSchema>(request: Request, answer: Answer) => ({
  request,
  answer,
});

const OfServer = Type.Object({ serverId: Text });
const size = { vcpus: Count, memoryMiB: Count, diskGiB: Count };
const Driver = Type.Enum(['qemu', 'lxc', 'uml', 'xen', 'xenserver', 'esx', 'hyperv']);
const Claim = Type.Object({
  serverId: Text,
  projectId: Text,
  ...size,
  driver: Type.Optional(Driver),
  devices: Type.Optional(Type.Array(Text)),
  /** The host first proves that it can start a machine. An older one does not. */
  triesStart: Type.Optional(Type.Boolean()),
});

const Traffic = Type.Object({ bytes: Figure, packets: Figure, errors: Figure, dropped: Figure });
const Diagnostics = Type.Object({
  uptimeSeconds: Figure,
  residentMiB: Figure,
  cpuSeconds: Type.Array(Figure),
  disks: Type.Array(
    Type.Object({ readBytes: Figure, reads: Figure, writtenBytes: Figure, writes: Figure, errors: Figure }),
  ),
  nics: Type.Optional(Type.Record(Text, Type.Object({ received: Traffic, sent: Traffic }))),
});

const CpuInUse = Type.Object({
  accel: Type.Enum(['kvm', 'tcg']),
  vendor: Text,
  model: Text,
  features: Type.Array(Text),
  addressBits: Type.Optional(Count),
  machineType: Type.Optional(Text),
});

const Move = Type.Object({ projectId: Text, serverId: Text, epoch: Count });
const Progress = Type.Object({ totalBytes: Figure, processedBytes: Figure, remainingBytes: Figure });
/** The whole record travels. These are the fields by which the target finds its own copy and sizes its claim. */
const Server = Type.Object({ id: Text, projectId: Text, epoch: Count, flavor: Type.Object(size) });

const ConsoleRequest = Type.Object({
  serverId: Text,
  kind: Type.Enum(['serial', 'vnc']),
  requester: Type.Optional(
    Type.Object({ authToken: Text, projectId: Text, guest: Text, hadProject: Type.Optional(Type.Boolean()) }),
  ),
});

const Hold = Type.Object({ serverId: Text, holder: Text });
const LocalCopy = Type.Object({ ownDiskId: Text, ref: Type.Object({ diskId: Text, snapshotId: Text }) });

/** In CPUs and MiB, or as shares. */
const Use = Type.Object({ cpu: Figure, memory: Figure });
const GuestReport = Type.Object({
  id: Text,
  projectId: Text,
  name: Text,
  vcpus: Count,
  memoryMiB: Count,
  /** With the hypervisor's overhead. */
  claimMiB: Count,
  /** What it would use if it did not wait. */
  use: Use,
  priority: Figure,
  sharedPriority: Figure,
  availabilityZone: OrNull(Text),
  groupId: OrNull(Text),
  extraSpecs: Type.Record(Text, Text),
  failsOver: Type.Boolean(),
  /** It can migrate live now, and has not opted out. */
  isMovable: Type.Boolean(),
  rebalanced: Type.Optional(Type.Object({ from: Text, atMs: Figure })),
});
export type GuestReport = Static<typeof GuestReport>;
const LoadReport = Type.Object({
  size: Use,
  /** What all but the guests use. */
  other: Use,
  /** The share of the time that its guests wait. 0 unless that is much, and has lasted. */
  waits: Use,
  /** It has been measured for long enough to tell. */
  isSteady: Type.Boolean(),
  /** What servers may claim. */
  offer: Type.Object({ vcpus: Count, memoryMiB: Count }),
  /** They are coming back after its maintenance. */
  isAwaitingServers: Type.Boolean(),
  guests: Type.Array(GuestReport),
});
export type LoadReport = Static<typeof LoadReport>;

const PowerState = Type.Object({
  bootId: Text,
  uptimeMs: Figure,
  /** The guests that have yet to shut down. Null until the host has begun to stop. */
  running: OrNull(Type.Array(Type.Object({ projectId: Text, priority: Figure }))),
});
export type PowerState = Static<typeof PowerState>;
const StopRecord = Type.Object({
  id: Text,
  graceMs: Figure,
  /** By host id: the boot that is to end, and the uptime at which its guests lose their power. */
  hosts: Type.Record(Text, Type.Object({ bootId: Text, cutAtMs: Figure })),
});
export type StopRecord = Static<typeof StopRecord>;

export const computeMethods = {
  'compute.claim': call(Claim, Nothing),
  'compute.release': call(OfServer, Nothing),
  'compute.poke': call(OfServer, Nothing),
  'compute.reconcile': call(OfServer, Nothing),
  'compute.sshPort': call(OfServer, OrNull(Count)),
  'compute.console': call(OfServer, Bytes),

  // The request of these four is a server's id.
  'compute.diagnose': call(Text, Diagnostics),
  'compute.interrupt': call(Text, Nothing),
  'compute.usage': call(Text, Usage),
  'compute.cpuInUse': call(Text, CpuInUse),
  'compute.uptime': call(Nothing, Text),
  'compute.hostMoves': call(Nothing, HostMoves),
  'compute.maintenanceChanged': call(Host, Nothing),
  'compute.load': call(Nothing, LoadReport),
  /** Whether all these servers run, and have had their head start. */
  'compute.haveStarted': call(Type.Array(Text), Type.Boolean()),
  'compute.powerState': call(Nothing, PowerState),
  'compute.stopCluster': call(StopRecord, Nothing),

  /** Only the hypervisor driver knows the fields of the answer. */
  'compute.describe': call(Move, Type.Unsafe<unknown>(Type.Object({}))),
  'compute.pulling': call(Move, Nothing),
  'compute.checkSent': call(Move, Nothing),
  'compute.progress': call(Move, OrNull(Progress)),
  'compute.forceComplete': call(Move, Nothing),
  'compute.takeOver': call(Type.Object({ server: Server, revokedTerm: Count }), Nothing),
  'compute.endEvacuated': call(Type.Object({ server: Server }), Nothing),

  /** Answers with the reason if the guest was not frozen. */
  'guest.freeze': call(Hold, OrNull(Text)),
  'guest.thaw': call(Hold, Type.Object({ wasFrozen: Type.Boolean() })),
  'guest.setPassword': call(Type.Object({ serverId: Text, user: Text, password: Text }), Nothing),
  'guest.answers': call(
    Type.Object({
      serverId: Text,
      sign: Type.Union([Type.Enum(['agent', 'arp']), Type.Integer({ minimum: 1, maximum: 65_535 })]),
    }),
    Type.Boolean(),
  ),
  'guest.screenshot': call(Text, Bytes),
  /** Answers once the instant is fixed. The next three take its `attemptId`. */
  'guest.beginCopy': call(
    Type.Object({ serverId: Text, pointId: Text, attemptId: Text, pauses: Type.Boolean() }),
    Nothing,
  ),
  'guest.resume': call(Text, Nothing),
  /** Null if it has not ended yet. */
  'guest.awaitCopy': call(Text, OrNull(Type.Array(LocalCopy))),
  'guest.endCopy': call(Text, Nothing),

  /** Answers with a token, for which `open` gives the session id that the other three take. */
  'console.token': call(ConsoleRequest, Text),
  'console.open': call(Text, Text),
  /** Empty if there was no output in time, null at the end. */
  'console.read': call(Text, OrNull(Bytes)),
  'console.write': call(Type.Object({ id: Text, bytes: Bytes }), Nothing),
  'console.close': call(Text, Nothing),
} as const;
