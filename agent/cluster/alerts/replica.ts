/** This host's copy of the ledger: its file, and the exchange with other hosts. */

import { createHash } from 'node:crypto';
import { join } from 'node:path';
import type { HostId } from '../../../proto/ids.ts';
import { Ledger, LedgerOffer } from '../../../proto/message/alerts.ts';
import { decodeCheckedJson, encodeCheckedJson } from '../../base/checked-json.ts';
import { coalesce } from '../../base/coalesce.ts';
import { type Files, systemFiles } from '../../base/files.ts';
import { mapLimit } from '../../base/map-limit.ts';
import type { Members } from '../../membership/port.ts';
import { checker } from '../../peer/check.ts';
import type { Rpc } from '../../peer/port.ts';
import { earliestMs } from '../../runtime/deletion.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { reportUnexpected } from '../../runtime/unexpected.ts';
import { emptyLedger, mergeLedgers } from './ledger.ts';
import { exchangesParallelMax, exchangeTimeoutMs } from './limits.ts';

const method = 'alerts.exchange';
const checkLedger = checker('the alert ledger', Ledger);
const checkOffer = checker('the alert ledger', LedgerOffer);

interface ReplicaParts {
  readonly runtime: Runtime;
  readonly rpc: Rpc;
  readonly members: Members;
  canWatch(): boolean;
  sending(): string[];
  onChange(): void;
}

export interface LedgerReplica {
  current(): Ledger;
  /** Takes effect at once, and resolves when it is on disk. Never throws: a full disk must not stop its own alert. */
  merge(news: Partial<Ledger>): Promise<void>;
  /** Afterwards both hosts have the same ledger. Throws what rpc throws. */
  exchange(host: HostId): Promise<Pick<LedgerOffer, 'canWatch' | 'sending'>>;
  /** With every host that answers. Resolves with the destinations to which they are sending. */
  exchangeWithAll(): Promise<string[]>;
  /** The other hosts that are thought to be up, by id. */
  others(): HostId[];
}

const digestOf = ({ entries, queue }: Ledger): string =>
  createHash('sha256')
    .update(JSON.stringify([entries, queue.map(({ alert, owedTo }) => [alert.id, owedTo])]))
    .digest('base64url');

export const openLedgerReplica = async (
  parts: ReplicaParts,
  directory: string,
  files: Files = systemFiles,
): Promise<LedgerReplica> => {
  const { runtime, rpc, members } = parts;
  const file = join(directory, 'alerts.json');
  const stored = await files.read(file);
  let held = await Promise.try(() => (stored ? checkLedger(decodeCheckedJson(stored)) : emptyLedger)).catch(
    (error: unknown) => {
      runtime.log.warn('Cannot read the alert ledger, copying it from the other hosts', { file, error });
      return emptyLedger;
    },
  );
  let digest = digestOf(held);

  const save = coalesce((path: string) =>
    files
      .write(path, encodeCheckedJson(held), { mode: 0o600 })
      .catch((error: unknown) => runtime.log.warn('Cannot store the alert ledger', { error })),
  );

  const merge = async (news: Partial<Ledger>): Promise<void> => {
    const before = digest;
    held = mergeLedgers(held, news, earliestMs(runtime.clock));
    digest = digestOf(held);
    if (digest === before) return;
    parts.onChange();
    await save(file);
  };

  rpc.handle(method, async (_from, body): Promise<LedgerOffer> => {
    const offer = checkOffer(body);
    if (offer.ledger) await merge(offer.ledger);
    const [canWatch, sending] = [parts.canWatch(), parts.sending()];
    return { digest, canWatch, sending, ...(offer.digest !== digest && { ledger: held }) };
  });

  const exchange = async (host: HostId): Promise<LedgerOffer> => {
    const ask = async (offer: LedgerOffer): Promise<LedgerOffer> =>
      checkOffer(await rpc.request(host, method, offer, { timeoutMs: exchangeTimeoutMs }));
    const answer = await ask({ digest });
    if (answer.ledger) await merge(answer.ledger);
    if (answer.digest !== digest) await ask({ digest, ledger: held });
    return answer;
  };

  const others = (): HostId[] =>
    members
      .list()
      .flatMap(({ hostId }) => (hostId !== members.self && members.isReachable(hostId) ? hostId : []))
      .sort();

  return {
    ...{ current: () => held, merge, exchange, others },
    async exchangeWithAll() {
      const answers = await mapLimit(others(), exchangesParallelMax, (host) =>
        exchange(host).catch(reportUnexpected(runtime, 'exchange alerts with a host', 'NOT_IMPLEMENTED')),
      );
      return answers.flatMap((answer) => answer?.sending ?? []);
    },
  };
};
