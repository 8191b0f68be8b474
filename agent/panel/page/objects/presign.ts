/** Presigned links: Swift's TempURLs, signed with a key of the bucket. */
import { copyable } from '../ui/copy.ts';
import { openNotice } from '../ui/dialog.ts';
import { choices } from '../ui/field.ts';
import { openForm } from '../ui/form.ts';
import { dateTime } from '../ui/format.ts';
import { html } from '../ui/html.ts';
import { objectUrl, ownAccount, showBucket, updateBucket } from './bucket.ts';

const keyBytes = 24;

const hex = (bytes: Uint8Array): string =>
  Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');

/** Replacing the key ends all links that were signed with it. */
export const replaceLinkKey = async (bucket: string): Promise<string> => {
  const key = hex(crypto.getRandomValues(new Uint8Array(keyBytes)));
  await updateBucket(bucket, { 'x-container-meta-temp-url-key': key });
  return key;
};

const presign = async (bucket: string, name: string, expiresSeconds: number): Promise<string> => {
  const key = (await showBucket(bucket)).linkKey ?? (await replaceLinkKey(bucket));
  const { sign } = await import('./sign.ts');
  const signature = hex(sign(key, `GET\n${expiresSeconds}\n/v1/${ownAccount().account}/${bucket}/${name}`));
  return `${objectUrl(bucket, name)}?temp_url_sig=${signature}&temp_url_expires=${expiresSeconds}`;
};

export const openPresign = (bucket: string, name: string): void =>
  openForm('Create a presigned link', {
    intro: `Anyone who has the link can download ${name} until it expires.`,
    fields: [
      {
        name: 'seconds',
        label: 'Valid for',
        options: choices({ 3600: '1 hour', 86400: '1 day', 604800: '7 days', 2592000: '30 days' }),
      },
    ],
    submitLabel: 'Create link',
    async submit({ seconds }) {
      const expiresSeconds = Math.floor(Date.now() / 1_000) + Number(seconds);
      const url = await presign(bucket, name, expiresSeconds);
      openNotice(
        'Presigned link',
        html`${copyable('the link', url)}<p class="hint">Valid until ${dateTime(expiresSeconds * 1_000)}.</p>`,
      );
    },
  });
