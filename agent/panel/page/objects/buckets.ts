/** The buckets of the project. */
import { discards } from '../../../../proto/rest/discards.ts';
import { swift } from '../api.ts';
import { hasStatus, ignoreNotFound } from '../call.ts';
import { href, navigate, type PageProps } from '../router.ts';
import { type Action, destructive } from '../ui/action.ts';
import { openForm } from '../ui/form.ts';
import { FieldError } from '../ui/form-errors.ts';
import { bytes, count, plural } from '../ui/format.ts';
import { type Children, element } from '../ui/html.ts';
import { list } from '../ui/list.ts';
import { useLive } from '../ui/live.ts';
import { page } from '../ui/page.ts';
import { link } from '../ui/parts.ts';
import { numberColumn } from '../ui/table.ts';
import { type Bucket, bucketAt, deletePrefix, listBuckets, showBucket } from './bucket.ts';
import { BucketPage } from './bucket-page.ts';

const policyLabel = (name: string): string => {
  const [, data, parity] = /^ec-(\d+)-(\d+)$/.exec(name) ?? [];
  if (name.endsWith('-ssd')) return 'Replication on SSDs';
  return data ? `Erasure coding: ${data} data and ${parity} parity fragments` : 'Replication';
};

const openCreate = async (): Promise<void> => {
  const info = await swift.call('GET ../info');
  openForm('Create a bucket', {
    fields: [
      {
        name: 'name',
        label: 'Name',
        hint: 'S3 clients need 3 to 63 lower-case letters, digits, dots and dashes.',
        check: (name) => /\/|^\.\.?$/.test(name) && 'A name cannot contain a slash or be only dots.',
      },
      {
        name: 'policy',
        label: 'Redundancy',
        options: info.swift.policies.map(({ name }) => ({ value: name, label: policyLabel(name) })),
      },
      { name: 'versions', label: 'Keep old versions of objects', type: 'checkbox' },
    ],
    submitLabel: 'Create',
    async submit({ name, policy, versions }) {
      // The API would update the existing bucket.
      if (await showBucket(name).catch(ignoreNotFound))
        throw new FieldError('name', 'A bucket with this name already exists.');
      const headers = { 'x-storage-policy': policy, ...(versions && { 'x-versions-enabled': 'true' }) };
      await swift.call('PUT /:account/:container', { ...bucketAt(name), headers });
      navigate(href('objects', name));
    },
  });
};

const createAction: Action = { label: 'Create bucket', icon: 'plus', isPrimary: true, run: openCreate };

const deleteBucket = (name: string): Promise<unknown> =>
  swift.call('DELETE /:account/:container', bucketAt(name)).catch((error: unknown) => {
    throw hasStatus(error, 409)
      ? new Error('The bucket is not empty. Delete its objects and their old versions first.')
      : error;
  });

const bucketActions = ({ name, count: objects }: Bucket): Action[] => [
  { label: 'Sharing', run: () => navigate(href('objects', name, '', 'settings')) },
  destructive(
    'Empty',
    name,
    `This deletes ${plural(objects, 'object')}. ${discards['object.updateAccount']}`,
    () => deletePrefix(name, ''),
    {
      when: objects > 0,
    },
  ),
  destructive('Delete', name, 'Only an empty bucket can be deleted.', () => deleteBucket(name)),
];

const BucketList = (): Children =>
  page(
    { title: 'Buckets', actions: [createAction] },
    list<Bucket>({
      live: useLive(listBuckets),
      noun: 'buckets',
      keyOf: ({ name }) => name,
      columns: [
        { title: 'Name', value: ({ name }) => name, cell: ({ name }) => link(name, 'objects', name) },
        numberColumn('Objects', (bucket) => bucket.count, count),
        numberColumn('Size', (bucket) => bucket.bytes, bytes),
      ],
      actions: bucketActions,
      empty: {
        icon: 'bucket',
        title: 'No buckets yet',
        text: 'A bucket holds files. You can reach it here, and with any S3 or Swift client.',
        action: createAction,
      },
    }),
  );

export const BucketsPage = ({ segments: [name, folder = '', tab = ''] }: PageProps): Children =>
  name ? element(BucketPage, { name, folder, tab }) : element(BucketList, {});
