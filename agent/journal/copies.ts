/**
 * Brings each log to its holders, and deletes it from the other hosts.
 *
 * In each round a host offers every log that it has to that log's holders. A holder opens the log, the two hosts
 * become partners, and hypercore copies the blocks over their swarm connection. A host that is not a holder deletes its
 * copy once every holder has answered that it has as many blocks.
 */
import type { HostId } from '../../proto/ids.ts';
import { type LogCopy, OfferAnswer } from '../../proto/message/journal.ts';
import { mapLimit } from '../base/map-limit.ts';
import { checker } from '../peer/check.ts';
import type { Rpc } from '../peer/port.ts';
import type { Runtime } from '../runtime/ports.ts';
import type { Holders } from './holders.ts';
import { offersAtOnceMax, partnerMs } from './limits.ts';
import { type HostLog, logId } from './log.ts';
import { checkLogCopies, type LogSet } from './log-set.ts';

export const checkOfferAnswer = checker('answer to an offer of journal logs', OfferAnswer);

export interface Copies {
  /** Resolves with false if a reachable holder did not answer or refused, or a handover is not finished. */
  round(): Promise<boolean>;
  isPartner(host: HostId): boolean;
}

type Answer = OfferAnswer[number] | undefined;

const hasAll = (log: HostLog, answer: Answer): boolean =>
  answer === 'expired' || (typeof answer === 'number' && answer >= log.blocks());

/** Holders stay connected. Another host needs the connection only to hand over blocks. */
const needsConnection = (offered: LogCopy, answer: Answer): boolean =>
  typeof answer === 'number' && (offered.isHolder || offered.blocks > answer);

export const openCopies = (world: {
  readonly runtime: Pick<Runtime, 'clock' | 'log'>;
  readonly rpc: Rpc;
  readonly logs: LogSet;
  readonly holders: Holders;
  isReachable(host: HostId): boolean;
  /** Is this host a holder of the author's logs? */
  isHolder(author: string): boolean;
  adopt(names: readonly LogCopy['name'][]): Promise<void>;
  partnersChanged(): void;
}): Copies => {
  const { rpc, logs, holders, isHolder } = world;
  const { clock, log } = world.runtime;
  const partnerUntilMs = new Map<HostId, number>();

  const notePartner = (host: HostId, offer: readonly LogCopy[], answers: OfferAnswer): void => {
    if (!offer.some((copy, at) => needsConnection(copy, answers[at]))) return;
    const isNew = !partnerUntilMs.has(host);
    partnerUntilMs.set(host, clock.monotonicMs() + partnerMs);
    if (isNew) world.partnersChanged();
  };

  rpc.handle('journal.offer', async (from, body): Promise<OfferAnswer> => {
    const offer = checkLogCopies(body);
    await world.adopt(offer.map(({ name }) => name));
    const answers = offer.map(({ name }) => {
      if (!isHolder(name.host)) return null;
      return logs.get(logId(name))?.blocks() ?? (logs.hasExpired(name) ? 'expired' : null);
    });
    notePartner(from, offer, answers);
    return answers;
  });

  /** Resolves with the holder's answer for each log. Empty if it gave none. */
  const offerTo = async (host: HostId, offered: readonly HostLog[]): Promise<Map<HostLog, Answer>> => {
    const offer = offered.map(({ name, blocks }) => ({
      name,
      blocks: blocks(),
      isHolder: isHolder(name.host),
    }));
    try {
      const answers = checkOfferAnswer(await rpc.request(host, 'journal.offer', offer));
      notePartner(host, offer, answers);
      return new Map(offered.map((one, at) => [one, answers[at]]));
    } catch (error) {
      log.debug('journal logs not offered', { host, error });
      return new Map();
    }
  };

  return {
    isPartner: (host) => partnerUntilMs.has(host),
    async round() {
      for (const [host, untilMs] of partnerUntilMs)
        if (untilMs <= clock.monotonicMs()) partnerUntilMs.delete(host);
      const held = logs.list();
      const holdersOf = ({ name }: HostLog): readonly HostId[] => holders.of(name.host);
      const asked = [...new Set(held.flatMap(holdersOf))].filter(
        (host) => host !== rpc.self && world.isReachable(host),
      );
      const answers = new Map<HostId, Map<HostLog, Answer>>();
      await mapLimit(asked, offersAtOnceMax, async (host) => {
        const offered = held.filter((one) => holdersOf(one).includes(host));
        answers.set(host, await offerTo(host, offered));
      });

      // A contradicted copy is evidence, and cannot be replicated.
      const surplus = held.filter((one) => !isHolder(one.name.host) && !one.isContradicted);
      const handedOver = surplus.filter((one) =>
        holdersOf(one).every((host) => hasAll(one, answers.get(host)?.get(one))),
      );
      await logs.drop(handedOver);
      const allAgree = answers
        .values()
        .every((own) => own.size > 0 && !own.values().some((one) => one === null));
      return allAgree && handedOver.length === surplus.length;
    },
  };
};
