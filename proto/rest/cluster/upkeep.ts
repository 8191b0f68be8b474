/** Health, and what hosts do for it: repair and scrub. */
import { type Static, type TSchema, Type } from 'typebox';
import { route } from '../route.ts';

/** Alerts store this too. */
export const FindingSubject = Type.Object({
  type: Type.String(),
  id: Type.Optional(Type.String()),
  name: Type.Optional(Type.String()),
  directory: Type.Optional(Type.String()),
  hostId: Type.Optional(Type.String()),
});

const FindingRecord = Type.Object({
  code: Type.String(),
  /** Which condition, under a code that has several. Older agents send none. */
  reason: Type.Optional(Type.String()),
  severity: Type.Union([Type.Literal('critical'), Type.Literal('warning'), Type.Literal('info')]),
  subject: FindingSubject,
  text: Type.String(),
  nextStep: Type.String(),
});

export const Health = Type.Object({
  /** green: all data has the replicas that the hosts allow; yellow: it works, something heals or is missing; red: some rows have no quorum. */
  status: Type.Union([Type.Literal('green'), Type.Literal('yellow'), Type.Literal('red')]),
  /** One sentence a finding, the worst first; empty when green. */
  findings: Type.Array(Type.String()),
  /** The same findings in the same order, as records. Older agents send none. */
  details: Type.Optional(Type.Array(FindingRecord)),
  /** What would make the cloud safer. It does not change the status. Older agents send none. */
  advice: Type.Optional(Type.Array(FindingRecord)),
  hosts: Type.Object({
    alive: Type.Number(),
    suspect: Type.Number(),
    dead: Type.Number(),
    total: Type.Number(),
  }),
  layout: Type.Object({ newest: Type.Number(), settled: Type.Boolean(), paused: Type.Boolean() }),
  /** As the answering host and those it could ask see it. */
  repair: Type.Object({ queued: Type.Number(), damaged: Type.Number() }),
  /** Deleted data that still takes space on those hosts, with all its replicas. Older agents send none. */
  bytesToFree: Type.Optional(Type.Number()),
  /** What metadata and small objects take on those hosts, with all replicas. Older agents send none. */
  metadataBytes: Type.Optional(Type.Number()),
});
export type Health = Static<typeof Health>;

/** What a host lacks and mends. */
export const RepairState = Type.Object({
  missing: Type.Number(),
  damaged: Type.Number(),
  /** The same chunks by the good copies that other owners have; the order of repair. */
  copies: Type.Object({
    one: Type.Number(),
    unknown: Type.Number(),
    several: Type.Number(),
    none: Type.Number(),
  }),
  /** About, and with `rebalancingBytes`. */
  bytesLeft: Type.Number(),
  /** About: what a new layout gives the host, and it has yet to fetch. Older agents send none. */
  rebalancingBytes: Type.Optional(Type.Number()),
  /** At the present pace; null: not known yet. */
  secondsLeft: Type.Union([Type.Number(), Type.Null()]),
  /** Since the agent's start. */
  repairedBytes: Type.Number(),
  rowsToHeal: Type.Number(),
  /** Chunks of an earlier release that have yet to move into containers. Older agents send none. */
  filesToMove: Type.Optional(Type.Number()),
});
export type RepairState = Static<typeof RepairState>;

const ScrubPass = {
  startedAtMs: Type.Number(),
  chunks: Type.Number(),
  bytes: Type.Number(),
  damaged: Type.Number(),
};
/** A walk of a host over all that it holds. */
export const ScrubState = Type.Object({
  ...ScrubPass,
  running: Type.Boolean(),
  /** 0 to 1. */
  position: Type.Number(),
  bytesPerSecond: Type.Number(),
  lastPass: Type.Union([Type.Object({ ...ScrubPass, endedAtMs: Type.Number() }), Type.Null()]),
});
export type ScrubState = Static<typeof ScrubState>;

/** Of each host; null where it did not answer. */
const ofHosts = <S extends TSchema>(state: S) =>
  Type.Object({
    hosts: Type.Array(
      Type.Object({ hostId: Type.String(), name: Type.String(), state: Type.Union([state, Type.Null()]) }),
    ),
  });

export const upkeepRoutes = {
  /** For load balancers: 200 if this host should get requests, else 503 with the reason. */
  checkReady: route({
    api: 'cluster',
    name: 'checkReady',
    method: 'GET',
    path: '/v1/ready',
    policy: 'public',
    answer: Type.Object({ ready: Type.Boolean(), reason: Type.Optional(Type.String()) }),
    status: 200,
  }),
  showHealth: route({
    api: 'cluster',
    name: 'showHealth',
    method: 'GET',
    path: '/v1/health',
    policy: 'admin',
    answer: Type.Object({ health: Health }),
    status: 200,
  }),
  showRepair: route({
    api: 'cluster',
    name: 'showRepair',
    method: 'GET',
    path: '/v1/repair',
    policy: 'admin',
    answer: ofHosts(RepairState),
    status: 200,
  }),
  /** All hosts that can be reached compare and mend now, what rests included, and free deleted data. Answer: how many were told. */
  runRepair: route({
    api: 'cluster',
    name: 'runRepair',
    method: 'POST',
    path: '/v1/repair',
    policy: 'admin',
    answer: Type.Object({ hosts: Type.Number() }),
    status: 202,
  }),
  /** Starts a disk from the copies of its log that are left. Answer: the names of the hosts that it no longer waits for. */
  repairDisk: route({
    api: 'cluster',
    name: 'repairDisk',
    method: 'POST',
    path: '/v1/repair/disks/:disk',
    policy: 'admin',
    answer: Type.Object({ givenUp: Type.Array(Type.String()) }),
    status: 202,
  }),
  /** Ends the hold on deletion after a jump of all clocks. `jumpMs` is 0 if there was none. */
  acceptClock: route({
    api: 'cluster',
    name: 'acceptClock',
    method: 'POST',
    path: '/v1/clock/accept',
    policy: 'admin',
    answer: Type.Object({ time: Type.String(), jumpMs: Type.Number() }),
    status: 200,
  }),
  showScrub: route({
    api: 'cluster',
    name: 'showScrub',
    method: 'GET',
    path: '/v1/scrub',
    policy: 'admin',
    answer: ofHosts(ScrubState),
    status: 200,
  }),
  /** All hosts that can be reached and do not read already read all that they hold. Answer: how many were told. */
  runScrub: route({
    api: 'cluster',
    name: 'runScrub',
    method: 'POST',
    path: '/v1/scrub',
    policy: 'admin',
    answer: Type.Object({ hosts: Type.Number() }),
    status: 202,
  }),
} as const;
