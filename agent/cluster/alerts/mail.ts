/** Sends one alert by SMTP. */
import { Socket } from 'node:net';
import { deadline } from '../../base/deadline.ts';
import { orAbort } from '../../base/or-abort.ts';
import type { Delivery } from '../../object/events/webhook.ts';
import { mailTimeoutMs } from './limits.ts';
import type { Message } from './message.ts';
import type { MailSettings } from './settings.ts';

const defaultPorts = { starttls: 587, tls: 465, none: 25 } as const;

export const sendMail = async (mail: MailSettings, { alert, title, body }: Message): Promise<Delivery> => {
  const { host, security = 'starttls', port = defaultPorts[security], ca, user, password, from, to } = mail;
  if ((user === undefined) !== (password === undefined))
    return { kind: 'failed', why: 'a login needs both alerts.mail.user and alerts.mail.password' };
  // Loaded here, so that an agent that sends no mail does not pay for it.
  const { createTransport } = await import('nodemailer');
  // With a socket of our own, a server that answers drop by drop can be cut off.
  const socket = new Socket().on('error', () => {});
  using limit = deadline(`send mail through ${host}:${port}`, mailTimeoutMs);
  try {
    const transport = createTransport({
      ...{ host, port, socket },
      ...{ secure: security === 'tls', requireTLS: security === 'starttls', ignoreTLS: security === 'none' },
      ...(ca !== undefined && { tls: { ca } }),
      ...(user !== undefined &&
        password !== undefined && { auth: { user, pass: password }, forceAuth: true }),
    });
    const sending = transport.sendMail({
      ...{ from, to, subject: title, text: `${body}\n`, date: new Date(alert.atMs) },
      messageId: `<${alert.id}@${from.split('@')[1]}>`,
      headers: { 'Auto-Submitted': 'auto-generated' },
    });
    const { rejected } = await orAbort(sending, limit.signal);
    // A retry would repeat the mail to the other recipients.
    if (rejected.length > 0) return { kind: 'refused', why: `the server refused ${rejected.join(', ')}` };
    return { kind: 'taken' };
  } catch (error) {
    const { message, code, responseCode = 0 } = error as Error & { code?: string; responseCode?: number };
    return { kind: code === 'EMESSAGE' && responseCode >= 500 ? 'refused' : 'failed', why: message };
  } finally {
    // An error, so that a transport that is still waiting for DNS or an answer gives up.
    socket.destroy(new Error('the attempt has ended'));
  }
};
