/** Posts one alert as JSON. */
import { createHmac } from 'node:crypto';
import { type Delivery, sendEvent } from '../../object/events/webhook.ts';
import type { Message } from './message.ts';
import type { AlertWebhook } from './settings.ts';

const zeroWidthSpace = '\u200b';

/** Chat services read markup in `text`. A server's name must not become a mention or a disguised link. */
const chatText = (text: string): string =>
  text
    .replaceAll('&', '&amp;')
    .replaceAll('<', '&lt;')
    .replaceAll('>', '&gt;')
    .replace(/@|\](?=\()/g, `$&${zeroWidthSpace}`);

const isoTime = (atMs: number): string => new Date(atMs).toISOString();

export const postAlert = (webhook: AlertWebhook, message: Message): Promise<Delivery> => {
  const { alert, cluster, severity, title, body } = message;
  const { id, atMs, seenBy, status, hosts, changes, omitted } = alert;
  const json = JSON.stringify({
    ...{ version: 1, id, time: isoTime(atMs), cluster, severity, title },
    text: chatText(`${title}\n${body}`),
    ...{ isTest: changes.length === 0, seenBy, status, hosts },
    changes: changes.map(({ atMs, ...change }) => ({ ...change, time: isoTime(atMs) })),
    omitted,
  });
  const { secret } = webhook;
  const headers = {
    'x-shoal-alert-id': id,
    ...(secret && {
      'x-shoal-signature': `sha256=${createHmac('sha256', secret).update(json).digest('hex')}`,
    }),
  };
  // Never aborted: an attempt that is cut short may have arrived, and would be repeated.
  return sendEvent({ ...webhook, headers }, json, new AbortController().signal);
};
