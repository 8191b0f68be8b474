/** Takes one alert to one destination: from this host, or else through a few others, which may have a route to it. */
import { asShoalError } from '../../../proto/error.ts';
import type { HostId } from '../../../proto/ids.ts';
import { type Alert, RelayAnswer, RelayRequest } from '../../../proto/message/alerts.ts';
import type { Delivery } from '../../object/events/webhook.ts';
import { checker } from '../../peer/check.ts';
import type { Rpc } from '../../peer/port.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { relaysMax, relayTimeoutMs } from './limits.ts';
import { sendMail } from './mail.ts';
import { type Message, messageOf, oneLine } from './message.ts';
import type { LedgerReplica } from './replica.ts';
import type { Destination } from './settings.ts';
import { postAlert } from './webhook.ts';

const method = 'alerts.relay';
const checkRequest = checker('an alert', RelayRequest);
const checkAnswer = checker('the result of an alert', RelayAnswer);

interface CourierParts {
  readonly runtime: Runtime;
  readonly rpc: Rpc;
  readonly replica: LedgerReplica;
  readonly cluster: Message['cluster'];
  destinations(): readonly Destination[];
}

export type Attempt = Delivery & { readonly host: HostId };

/** Resolves with the attempts that were made, of which the last decides. A queued alert is marked in the ledger. */
export type Courier = (destination: string, alert: Alert, signal: AbortSignal) => Promise<Attempt[]>;

export const openCourier = ({ runtime, rpc, replica, cluster, destinations }: CourierParts): Courier => {
  const queuedAs = ({ id }: Alert) => replica.current().queue.find(({ alert }) => alert.id === id);

  const settle = async (name: string, alert: Alert): Promise<void> => {
    const owedTo = queuedAs(alert)?.owedTo.filter((other) => other !== name);
    if (owedTo) await replica.merge({ queue: [{ alert, owedTo }] });
  };

  const sendHere = async (name: string, alert: Alert): Promise<Delivery> => {
    if (queuedAs(alert)?.owedTo.includes(name) === false) return { kind: 'taken' };
    const destination = destinations().find((known) => known.name === name);
    if (!destination) return { kind: 'failed', why: 'the host does not have this destination yet' };
    const message = messageOf(alert, cluster);
    const result = await (destination.kind === 'mail'
      ? sendMail(destination.mail, message)
      : postAlert(destination.webhook, message));
    // Also on a relay, in case the host that asked dies before it hears the answer.
    if (result.kind !== 'failed') await settle(name, alert);
    return result.kind === 'taken' ? result : { ...result, why: oneLine(result.why) };
  };

  rpc.handle(method, (_from, body) => {
    const { destination, alert } = checkRequest(body);
    return sendHere(destination, alert);
  });

  const sendThrough = (host: HostId, destination: string, alert: Alert): Promise<Delivery> =>
    rpc
      .request(host, method, { destination, alert }, { timeoutMs: relayTimeoutMs })
      .then(checkAnswer)
      .catch((error: unknown) => ({ kind: 'failed', why: asShoalError(error).message }));

  return async (name, alert, signal) => {
    const attempts: Attempt[] = [{ ...(await sendHere(name, alert)), host: rpc.self }];
    const others = replica.others();
    const start = Math.floor(runtime.chance.random() * others.length);
    for (const host of [...others.slice(start), ...others.slice(0, start)].slice(0, relaysMax)) {
      if (attempts.at(-1)?.kind !== 'failed' || signal.aborted) break;
      attempts.push({ ...(await sendThrough(host, name, alert)), host });
    }
    if (attempts.at(-1)?.kind !== 'failed') await settle(name, alert);
    return attempts;
  };
};
