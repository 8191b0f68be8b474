/**
 * The next state of a rollout, from what its driver sees. Pure.
 *
 *   upgrade   preparing -> waiting ------------> restarting -> finishing -> done
 *   reboot    preparing -> waiting -> vacating -> restarting -> finishing -> done
 *   undo      restarting, finishing, done, failed -> returning -> waiting
 *
 * A step is also the order to its host (`own-turn.ts`). `finishing` says that the host was found healthy: it keeps the
 * new release, or gets its servers back. One `failed` host stops the rollout.
 */
import type { HostId } from '../../../proto/ids.ts';
import type { HostMoves } from '../../../proto/rest/cluster/host.ts';
import { lossOf, type Quorum } from '../loss/without.ts';
import { nameList, plural, shortList } from '../wording.ts';
import { batchSizeMax, planBatch } from './batch.ts';
import { isActive, type Report, type RolloutRecord, type Step, type Turn } from './record.ts';

export interface HostSight {
  readonly hostId: HostId;
  readonly name: string;
  /** Undefined if it did not answer. */
  readonly report: Report | undefined;
  /** What is broken on it: texts by a key that is the same after a restart. */
  readonly faults: ReadonlyMap<string, string>;
  /** It has been restarting for too long. */
  readonly isOverdue: boolean;
  /** In a reboot, while it is vacating or finishing: its servers, or why they are not known. */
  readonly moves?: HostMoves | string | undefined;
}

export interface Sight {
  /** The roster, in the order in which hosts should go. */
  readonly hosts: readonly HostSight[];
  /** Why the cluster cannot spare another host now. */
  readonly hazard: string | undefined;
  quorums(): readonly Quorum[];
}

const at = ({ note: _, ...turn }: Turn, step: Step, note?: string): Turn => ({
  ...turn,
  step,
  ...(note && { note }),
});

const restart = (turn: Turn, { report, faults }: HostSight): Turn =>
  report
    ? { ...at(turn, 'restarting'), before: { bootId: report.bootId, faults: [...faults.keys()] } }
    : turn;

/** Has it come back healthy? `isNew`: it runs the new release, or the new boot. */
const judgeRestart = (turn: Turn, { report, faults, isOverdue }: HostSight, isNew: boolean): Turn => {
  const fault = isNew ? [...faults].find(([key]) => !turn.before?.faults.includes(key))?.[1] : undefined;
  if (isNew && report?.isSettled && !fault) return at(turn, 'finishing');
  const note = fault ?? turn.note;
  return isOverdue ? at(turn, 'failed', note ?? 'it has not come back') : at(turn, 'restarting', note);
};

const upgradeTurn = ({ release }: RolloutRecord, turn: Turn, host: HostSight): Turn => {
  const { step } = turn;
  const { report } = host;
  if (report?.problem && step !== 'failed')
    return at(turn, 'failed', [report.problem, turn.note].filter(Boolean).join(': '));
  if (step === 'restarting')
    return judgeRestart(turn, host, report?.stage === 'trial' && report.release === release);
  if (step === 'finishing' && report?.stage === 'kept') return at(turn, 'done');
  if (report && (step === 'preparing' || step === 'waiting'))
    return at(turn, report.release === release ? 'done' : report.stage === 'ready' ? 'waiting' : 'preparing');
  return turn;
};

const undoTurn = (turn: Turn, { report }: HostSight): Turn => {
  if (turn.step === 'preparing' || turn.step === 'waiting') return at(turn, 'waiting');
  const isOld = report && [undefined, 'ready', 'returned'].includes(report.stage);
  if (isOld && report.isSettled) return at(turn, 'waiting');
  return turn.step === 'done' && !isOld ? turn : at(turn, 'returning');
};

const moveServers = (turn: Turn, host: HostSight): Turn => {
  const { moves = 'it does not answer' } = host;
  if (typeof moves === 'string') return at(turn, turn.step, moves);
  // The host has yet to learn of the step. A drained one has the same goal in both.
  if (moves.goal === (turn.step === 'vacating' ? 'return' : 'maintenance')) return turn;
  const underWay = moves.servers.filter(({ state }) => state === 'waiting' || state === 'moving');
  if (underWay.length > 0) return at(turn, turn.step, `${plural(underWay.length, 'server')} to move`);
  // Health reports a server that cannot come back, and the next host waits for that.
  if (turn.step === 'finishing') return at(turn, 'done');
  const blocked = moves.servers.filter(({ state }) => state === 'blocked');
  const reasons = blocked.map(({ name, reason }) => `${JSON.stringify(name)} (${reason})`);
  if (blocked.length > 0) return at(turn, 'failed', `these servers cannot move: ${shortList(reasons)}`);
  return moves.hazard ? at(turn, 'vacating', moves.hazard) : restart(turn, host);
};

const rebootTurn = ({ state }: RolloutRecord, turn: Turn, host: HostSight): Turn => {
  const { step } = turn;
  const { report } = host;
  if (step === 'preparing') return at(turn, 'waiting');
  // One that has failed at its reboot may be broken, and must not get its servers back.
  const isNotRebooted = step === 'vacating' || (step === 'failed' && !turn.before);
  if (isNotRebooted && state === 'undoing') return at(turn, 'finishing');
  if (step === 'vacating' || step === 'finishing') return moveServers(turn, host);
  if (step !== 'restarting') return turn;
  if (report?.problem) return at(turn, 'failed', report.problem);
  return judgeRestart(turn, host, report !== undefined && report.bootId !== turn.before?.bootId);
};

/** With no host active: begins the next ones, or ends the rollout. */
const goOn = (rollout: RolloutRecord, { hosts, hazard, quorums }: Sight): RolloutRecord => {
  const isUndo = rollout.state === 'undoing';
  const inStep = (wanted: Step): HostSight[] =>
    hosts.filter(({ hostId }) =>
      rollout.hosts.some((turn) => turn.hostId === hostId && turn.step === wanted),
    );
  const left = inStep(isUndo ? 'done' : 'waiting');
  if (isUndo && (left.length === 0 || rollout.kind === 'reboot')) return { ...rollout, state: 'undone' };

  const unwell = hosts.filter(({ report }) => !report?.isSettled);
  const absence = `these hosts are down or have just started: ${nameList(unwell.map(({ name }) => name))}`;
  // An undo needs only its quorums, because the new release may be what keeps the cluster from being healthy.
  const waitingFor = isUndo ? undefined : unwell.length > 0 ? absence : hazard;
  if (waitingFor) return { ...rollout, waitingFor };
  if (inStep('preparing').length > 0) return rollout;
  if (left.length === 0) return { ...rollout, state: 'done' };

  // The first host tries a release alone, and maintenance takes one host at a time.
  const isAlone = rollout.kind === 'reboot' || inStep('done').length === 0;
  const batch = planBatch(
    left.filter(({ report }) => report).map(({ hostId }) => hostId),
    lossOf(quorums()),
    unwell.filter((host) => !host.report || !left.includes(host)).map(({ hostId }) => hostId),
    isAlone ? 1 : batchSizeMax(hosts.length),
  );
  if (batch.length === 0) return { ...rollout, waitingFor: absence };
  const begin = (turn: Turn): Turn => {
    const host = left.find(({ hostId }) => hostId === turn.hostId && batch.includes(hostId));
    if (!host) return turn;
    if (isUndo) return at(turn, 'returning');
    return rollout.kind === 'reboot' ? at(turn, 'vacating') : restart(turn, host);
  };
  return { ...rollout, hosts: rollout.hosts.map(begin) };
};

export const advance = ({ waitingFor: _, ...rollout }: RolloutRecord, sight: Sight): RolloutRecord => {
  const known = new Map(rollout.hosts.map((turn) => [turn.hostId, turn]));
  // Hosts that have joined take part, and those that were removed no longer do.
  const hosts = sight.hosts
    .map((host): Turn => {
      const turn: Turn = {
        hostId: host.hostId,
        step: 'preparing',
        ...known.get(host.hostId),
        name: host.name,
      };
      if (rollout.kind === 'reboot') return rebootTurn(rollout, turn, host);
      return rollout.state === 'undoing' ? undoTurn(turn, host) : upgradeTurn(rollout, turn, host);
    })
    .sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }));
  const hasFailed = rollout.state === 'running' && hosts.some(({ step }) => step === 'failed');
  const next: RolloutRecord = { ...rollout, hosts, state: hasFailed ? 'stopped' : rollout.state };
  return next.state === 'stopped' || hosts.some(isActive) ? next : goOn(next, sight);
};
