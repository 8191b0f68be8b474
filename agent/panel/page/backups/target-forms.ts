/** Adding a backup target, and changing its schedule or its credentials. */

import { parseRecoveryKey, recoveryKeyFile } from '../../../../proto/backup-target.ts';
import type { TargetChanges } from '../../../../proto/rest/cluster/backup-target.ts';
import { discards, keepsLess } from '../../../../proto/rest/discards.ts';
import { dayMs, hourMs, KiB, MiB, parseSize } from '../../../../proto/units.ts';
import { cluster } from '../api.ts';
import { href, navigate } from '../router.ts';
import { type Action, buttons } from '../ui/action.ts';
import { changesTo } from '../ui/changes.ts';
import { saveFile } from '../ui/copy.ts';
import { openNotice } from '../ui/dialog.ts';
import { choices, type Option, type Values } from '../ui/field.ts';
import { openForm } from '../ui/form.ts';
import { FieldError } from '../ui/form-errors.ts';
import { html } from '../ui/html.ts';
import { banner } from '../ui/parts.ts';
import { intervalText, type Target } from './backup.ts';

const showWarnings = (name: string, warnings: readonly string[]): void => {
  if (warnings.length > 0)
    openNotice(
      `Warnings about ${name}`,
      warnings.map((text) => banner('warning', `${text}.`)),
    );
};

export const changeTarget = async ({ name }: Target, body: TargetChanges): Promise<void> =>
  showWarnings(name, (await cluster.call('PATCH /backup/targets/:target', { target: name, body })).warnings);

const s3Fields = (target?: Target) =>
  [
    {
      name: 'endpoint',
      label: 'Endpoint',
      value: target?.endpoint,
      isOptional: !target?.endpoint,
      hint: !target?.endpoint && "The S3 server, such as https://s3.example.org. Without it, Amazon's.",
    },
    { name: 'region', label: 'Region', value: target?.region, isOptional: true },
    { name: 'accessKeyId', label: 'Access key' },
    {
      name: 'secretAccessKey',
      label: 'Secret key',
      type: 'password',
      attributes: { autocomplete: 'new-password' },
    },
    {
      name: 'caCertificate',
      label: 'CA certificate',
      type: 'textarea',
      isOptional: true,
      attributes: { rows: 2 },
      hint: `In PEM, if a private CA signed the server's certificate.${target ? ' Empty keeps the stored one.' : ''}`,
      check: (pem: string) =>
        (!pem.includes('BEGIN CERTIFICATE') || pem.includes('PRIVATE KEY')) &&
        'Paste a certificate in PEM, without a private key.',
    },
  ] as const;

const s3Access = (values: Values<ReturnType<typeof s3Fields>[number]['name']>): TargetChanges => {
  const { endpoint, region, accessKeyId, secretAccessKey, caCertificate } = values;
  return {
    ...(endpoint && { endpoint }),
    ...(region && { region }),
    ...(caCertificate && { caCertificate }),
    credentials: { accessKeyId, secretAccessKey: secretAccessKey.trim() },
  };
};

const isS3 = ({ kind }: Values<'kind'>): boolean => kind === 's3';

/** A key file has two lines. A larger file was chosen by mistake. */
const keyFileBytesMax = 64 * KiB;

const keyIn = async (file: File | undefined): Promise<string> => {
  try {
    return parseRecoveryKey(
      new Uint8Array(await (file ?? new Blob()).slice(0, keyFileBytesMax).arrayBuffer()),
    );
  } catch (error) {
    throw new FieldError('keyFile', `Cannot read this file: ${(error as Error).message}.`);
  }
};

/**
 * The API never shows a key, so a new one is made here and must be downloaded before the target is added. It stays the
 * same after a refusal, because the target may have been marked with it.
 */
const openAdd = (): void => {
  const newKey = Array.from(crypto.getRandomValues(new Uint8Array(32)), (byte) =>
    byte.toString(16).padStart(2, '0'),
  ).join('');
  let isDownloaded = false;
  const download = (name: string): Action => ({
    label: 'Download recovery key',
    icon: 'key',
    run() {
      saveFile(`${name.trim() || 'shoal'}-recovery.key`, recoveryKeyFile(newKey));
      isDownloaded = true;
    },
  });
  openForm('Add a backup target', {
    fields: [
      {
        name: 'name',
        label: 'Name',
        attributes: { placeholder: 'offsite', maxlength: 64 },
        errors: /^Cannot name|exists/,
      },
      {
        name: 'kind',
        label: 'Kind',
        options: choices({ s3: 'S3 bucket', directory: 'Directory, such as an NFS mount' }),
      },
      {
        name: 'bucket',
        label: 'Bucket',
        hint: 'An existing bucket, with a folder if you like: backups/shoal.',
        isShown: isS3,
      },
      ...s3Fields().map((field) => ({ ...field, isShown: isS3 })),
      {
        name: 'directory',
        label: 'Directory',
        hint: 'Every host must have the same file system mounted there.',
        isShown: (values) => !isS3(values),
        check: (path) => !path.startsWith('/') && 'Enter an absolute path, such as /mnt/backups.',
      },
      {
        name: 'keySource',
        label: 'Recovery key',
        options: choices({ new: 'Create a new key', file: 'Use a key file that I have' }),
        hint: 'A place that already has backups needs the key that they were made with.',
        errors: /recovery key/i,
      },
      { name: 'keyFile', label: 'Key file', type: 'file', isShown: ({ keySource }) => keySource === 'file' },
    ],
    footer: ({ name, keySource }) =>
      keySource === 'new' &&
      banner(
        'warning',
        html`<div class="stack tight">
          <p><strong>No backup can be read without this key, and it is never shown again.</strong> Keep a copy away from the cluster.</p>
          <div class="buttons">${buttons([download(name)])}</div>
        </div>`,
      ),
    submitLabel: 'Add target',
    async submit(values, file) {
      const { name, bucket, directory, keySource } = values;
      if (keySource === 'new' && !isDownloaded) throw new FieldError('', 'Download the recovery key first.');
      const place = isS3(values)
        ? { url: `s3://${bucket.replace(/^s3:\/\//i, '')}`, ...s3Access(values) }
        : { url: directory };
      const key = keySource === 'new' ? newKey : await keyIn(file);
      const { warnings } = await cluster.call('POST /backup/targets', { body: { name, key, ...place } });
      // A change of page would close the notice.
      if (warnings.length > 0) showWarnings(name, warnings);
      else navigate(href('backup-targets', name));
    },
  });
};

export const addAction: Action = { label: 'Add target', icon: 'plus', isPrimary: true, run: openAdd };

export const openCredentials = (target: Target): void =>
  openForm(`Change the credentials of ${target.name}`, {
    intro: 'Every host tries them before they replace the old ones.',
    fields: s3Fields(target),
    submitLabel: 'Save',
    success: 'The credentials are changed.',
    submit: (values) => changeTarget(target, s3Access(values)),
  });

/** The usual ones, and the one that is set. */
const intervals = (usual: readonly number[], current: number | null): Option[] =>
  [...[...new Set([...usual, ...(current ? [current] : [])])].sort((a, b) => a - b), null].map((ms) => ({
    value: String(ms ?? ''),
    label: intervalText(ms),
  }));

/** Exact, so that saving the form does not round it. */
const rateText = (rate: number): string => (rate % MiB === 0 ? `${rate / MiB}M` : `${rate / KiB}K`);

const keepField = <Name extends keyof Target['retention']>(
  { retention }: Target,
  name: Name,
  label: string,
) =>
  ({
    name,
    label,
    type: 'number',
    value: retention[name],
    attributes: { min: name === 'last' ? 1 : 0, max: 1_000 },
  }) as const;

export const openEdit = (target: Target): void =>
  openForm(`Edit ${target.name}`, {
    isCompact: true,
    fields: [
      {
        name: 'everyMs',
        label: 'Back up',
        options: intervals([hourMs, 6 * hourMs, 12 * hourMs, dayMs, 7 * dayMs], target.everyMs),
        value: target.everyMs ?? '',
      },
      {
        name: 'verifyEveryMs',
        label: 'Verify all data',
        options: intervals([7 * dayMs, 30 * dayMs, 90 * dayMs], target.verifyEveryMs ?? null),
        value: target.verifyEveryMs ?? '',
      },
      {
        name: 'drillEveryMs',
        label: 'Boot each server from its backup',
        options: intervals([dayMs, 7 * dayMs, 30 * dayMs], target.drillEveryMs ?? null),
        value: target.drillEveryMs ?? '',
      },
      {
        name: 'timeOfDay',
        label: 'Time of day',
        value: target.timeOfDay,
        isOptional: true,
        attributes: { placeholder: 'Any, or such as 02:30' },
        errors: /time of day/,
        isShown: ({ everyMs }) => everyMs !== '',
        check: (time) => !/^([01]?\d|2[0-3]):[0-5]\d$/.test(time) && 'Enter a time from 00:00 to 23:59.',
      },
      {
        name: 'timeZone',
        label: 'Time zone',
        value: target.timeZone ?? Intl.DateTimeFormat().resolvedOptions().timeZone,
        errors: /time zone/,
        isShown: ({ everyMs }) => everyMs !== '',
      },
      { ...keepField(target, 'last', 'Latest backups'), heading: 'Keep' },
      keepField(target, 'daily', 'Daily backups'),
      keepField(target, 'weekly', 'Weekly backups'),
      keepField(target, 'monthly', 'Monthly backups'),
      {
        name: 'buckets',
        label: 'Buckets',
        heading: 'Data',
        type: 'textarea',
        value: target.buckets.join('\n'),
        isOptional: true,
        attributes: { rows: 2 },
        hint: 'One a line, or * for all. Servers, volumes and images are always backed up.',
      },
      {
        name: 'bytesPerSecond',
        label: 'Bandwidth limit',
        value: target.bytesPerSecond && rateText(target.bytesPerSecond),
        isOptional: true,
        hint: 'Bytes a second for all hosts together, such as 20M. Empty is no limit.',
        check: (rate) => (parseSize(rate) ?? 0) < 64 * KiB && 'Enter at least 64K, such as 20M.',
      },
    ],
    footer: ({ last, daily, weekly, monthly }) =>
      keepsLess(target.retention, { last, daily, weekly, monthly }) &&
      banner('warning', discards['cluster.changeBackupTarget']),
    submitLabel: 'Save',
    submit: ({
      everyMs,
      verifyEveryMs,
      drillEveryMs,
      timeOfDay,
      timeZone,
      last,
      daily,
      weekly,
      monthly,
      buckets,
      bytesPerSecond,
    }) =>
      changeTarget(target, {
        ...changesTo(target, {
          everyMs: Number(everyMs) || null,
          verifyEveryMs: Number(verifyEveryMs) || null,
          drillEveryMs: Number(drillEveryMs) || null,
          timeOfDay: timeOfDay ? timeOfDay.padStart(5, '0') : null,
          ...(timeOfDay && { timeZone }),
          buckets: buckets.split('\n').flatMap((line) => line.trim() || []),
          bytesPerSecond: parseSize(bytesPerSecond) ?? null,
        }),
        retention: changesTo(target.retention, {
          last: Number(last),
          daily: Number(daily),
          weekly: Number(weekly),
          monthly: Number(monthly),
        }),
      }),
  });
