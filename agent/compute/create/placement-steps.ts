/** The steps of `create-saga.ts` that find a server its host. */

import { buildFaults } from '../../../proto/build-faults.ts';
import { asShoalError, hasCode, ShoalError } from '../../../proto/error.ts';
import type { SagaStep } from '../../flow/port.ts';
import type { Member } from '../../membership/port.ts';
import { roomOf } from '../capacity/server-room.ts';
import { candidatesMax, startHostsMax, vitalsPollMs, vitalsWaitMs } from '../limits.ts';
import { offerOf } from '../place/offers.ts';
import { type Placement, type Ranking, rankHosts } from '../place/place.ts';
import { changeServer } from '../record/change-server.ts';
import type { Server } from '../record/server.ts';
import { failed } from '../record/server-state.ts';
import { releasePorts } from '../server/server-ports.ts';
import { type CreateParts, type CreateState, isUnplaced, markFailed } from './create-state.ts';

/** Nova's words come first: clients and their users look for them. */
const noHostMessage = (reasons: string): string =>
  `No valid host was found. ${reasons === '' ? 'There are not enough hosts available.' : `${reasons}.`}`;

const hasCapacityKnown = (member: Member, { driver }: Placement): boolean =>
  member.vitals !== undefined && (offerOf(member, driver)?.remote?.isReady ?? true);

/** A server is placed by one saga only. */
const attemptId = 'create';

export const placementSteps = (parts: CreateParts): SagaStep<CreateState>[] => {
  const { runtime, records, members, hosts, promises, ports, placer } = parts;
  const nowMs = (): number => runtime.clock.wallMs();

  const release = async (host: string, serverId: string): Promise<void> => {
    try {
      await hosts.release(host, serverId);
    } catch (thrown) {
      // A host that is away lets go by itself when it is back.
      if (!hasCode(thrown, 'UNREACHABLE', 'TIMEOUT', 'NOT_ON_ROSTER')) throw thrown;
    }
  };

  /** Resolves with the reason if the room must stay free for a failover. Another host would be no better. */
  const claim = (host: string, server: Server): Promise<string | undefined> => {
    const take = async (check?: () => Promise<string | undefined>): Promise<string | undefined> => {
      await hosts.claim(host, { serverId: server.id, projectId: server.projectId, ...roomOf(server) });
      const objection = await check?.().catch((error: unknown) => asShoalError(error).message);
      if (objection !== undefined) await release(host, server.id);
      return objection;
    };
    return parts.failoverReserve?.(server, take) ?? take();
  };

  /** Just after a start, of this agent or another, the capacity of a live host or its remote hypervisor is not known yet. */
  const rankOnceKnown = async (placement: Placement, signal: AbortSignal): Promise<Ranking> => {
    for (let waitedMs = 0; ; waitedMs += vitalsPollMs) {
      const known = members.list();
      const ranking = rankHosts(known, placement, promises.current(), runtime.chance.random);
      const isComplete = known.every(
        (member) => member.state !== 'alive' || hasCapacityKnown(member, placement),
      );
      if (ranking.candidates.length > 0 || isComplete || waitedMs >= vitalsWaitMs) return ranking;
      await runtime.timers.sleep(vitalsPollMs, signal);
    }
  };

  return [
    {
      name: 'choose',
      async act(state, signal) {
        const placement = {
          ...roomOf(state.server),
          ...(await placer.rulesFor(state.server)),
          hints: state.hints,
        };
        const ranking = await rankOnceKnown(placement, signal);
        const candidates = ranking.candidates.slice(0, candidatesMax).map(({ hostId }) => hostId);
        const [first] = candidates;
        if (first !== undefined) promises.add(first, roomOf(state.server));
        return { ...state, candidates, reasons: ranking.reasons };
      },
    },
    {
      name: 'claim',
      async act(state) {
        const { id } = state.server;
        let { reasons } = state;
        const left = new Set(state.candidates);
        while (left.size > 0) {
          const host = await placer.reserve(state.server, [...left], { attemptId });
          if (host === undefined)
            return {
              ...state,
              reasons: [reasons, 'its server group allows no other host'].filter(Boolean).join('; '),
            };
          left.delete(host);
          try {
            const objection = await claim(host, state.server);
            return objection === undefined ? { ...state, host } : { ...state, reasons: objection };
          } catch (thrown) {
            if (!(thrown instanceof ShoalError)) throw thrown;
            runtime.log.info('host refused a server', { server: id, host, why: thrown.message });
            reasons = [reasons, thrown.message].filter(Boolean).join('; ');
          }
        }
        return { ...state, reasons };
      },
      async undo({ server, candidates }) {
        for (const host of candidates) await release(host, server.id);
      },
    },
    {
      name: 'assign',
      async act(state) {
        const { server, host } = state;
        if (host === null) {
          await releasePorts(ports, server.id);
          await markFailed(parts, server, noHostMessage(state.reasons));
          return state;
        }
        const alternates = state.candidates.filter((other) => other !== host).slice(0, startHostsMax - 1);
        const assigned = await changeServer(records, server, isUnplaced, (current) => ({
          ...current,
          host,
          ...(alternates.length > 0 && { alternates }),
          epoch: current.epoch + 1,
          taskState: 'spawning',
          updatedAtMs: nowMs(),
        }));
        const now = assigned ?? (await records.servers.get(server.projectId, server.id));
        if (now?.host === host) hosts.poke(host, server.id);
        else {
          // The server was deleted or given up in the meantime.
          await release(host, server.id);
          await releasePorts(ports, server.id);
        }
        return state;
      },
      async undo({ server, host }) {
        await changeServer(
          records,
          server,
          (current) => current.vmState === 'building' && (current.host === null || current.host === host),
          (current) => ({
            ...failed(current, buildFaults.notHandedOver, nowMs()),
            host: null,
          }),
        );
        if (host !== null) hosts.poke(host, server.id);
      },
    },
  ];
};
