/** Who can use a bucket, and whether it keeps versions. */
import { listKnownProjects, projectFields } from '../identity/known-projects.ts';
import { type Named, session } from '../session.ts';
import { type Action, buttons, destructive } from '../ui/action.ts';
import { copyable } from '../ui/copy.ts';
import { choices } from '../ui/field.ts';
import { openForm } from '../ui/form.ts';
import { type Children, html } from '../ui/html.ts';
import { list } from '../ui/list.ts';
import { useLive } from '../ui/live.ts';
import { section } from '../ui/page.ts';
import { card } from '../ui/parts.ts';
import { type BucketDetails, bucketUrl, showBucket, updateBucket } from './bucket.ts';
import { replaceLinkKey } from './presign.ts';

const everyone = '.r:*';

export const isPublic = ({ readers }: BucketDetails): boolean => readers.includes(everyone);

/** Reads the lists again first, so that a change made since the last poll is kept. */
const setAccess = async (
  name: string,
  entry: string,
  access: 'none' | 'read' | 'write',
): Promise<unknown> => {
  const { readers, writers } = await showBucket(name);
  const change = (entries: readonly string[], isIn: boolean): string =>
    [...entries.filter((each) => each !== entry), ...(isIn ? [entry] : [])].join(',');
  return updateBucket(name, {
    'x-container-read': change(readers, access !== 'none'),
    'x-container-write': change(writers, access === 'write'),
  });
};

const setting = (title: string, text: Children, ...actions: readonly Action[]): Children =>
  card(title, html`<div class="stack tight">${text}<div class="buttons">${buttons(actions)}</div></div>`);

const publicAccess = (bucket: BucketDetails): Children => {
  const { name } = bucket;
  if (isPublic(bucket))
    return setting(
      'Public access',
      html`<p>Anyone can download objects from this address.</p>${copyable('the address', `${bucketUrl(name)}/`)}`,
      { label: 'Make private', run: () => setAccess(name, everyone, 'none') },
    );
  const effect = 'Anyone who knows or guesses the name of an object can download it without logging in.';
  return setting(
    'Public access',
    html`<p>The bucket is private. To share one object, create a link from its menu.</p>`,
    destructive('Publish', name, effect, () => setAccess(name, everyone, 'read')),
    {
      ...destructive(
        'Revoke',
        'all presigned links',
        'Every link that was created here stops working.',
        () => replaceLinkKey(name),
        { when: bucket.linkKey !== null },
      ),
      label: 'Revoke links',
    },
  );
};

const versioning = ({ name, isVersioned }: BucketDetails): Children =>
  setting(
    'Versioning',
    html`<p>${isVersioned ? 'Overwritten and deleted objects are kept as old versions.' : 'Overwriting or deleting an object erases it.'}</p>`,
    {
      label: isVersioned ? 'Turn versioning off' : 'Turn versioning on',
      run: () => updateBucket(name, { 'x-versions-enabled': String(!isVersioned) }),
    },
  );

const openShare = (name: string, projects: readonly Named[]): void =>
  openForm(`Share ${name}`, {
    fields: [
      ...projectFields(projects.filter(({ id }) => id !== session().project.id)),
      {
        name: 'access',
        label: 'Access',
        options: choices({ read: 'List and download', write: 'Also upload and delete' }),
      },
    ],
    submitLabel: 'Share',
    submit: ({ project, projectId, access }) =>
      setAccess(name, `${project || projectId}:*`, access === 'write' ? 'write' : 'read'),
  });

export const Settings = ({ bucket }: { readonly bucket: BucketDetails }): Children => {
  const projects = useLive(listKnownProjects, { periodMs: Infinity }).value ?? [];
  const { name, readers, writers } = bucket;
  const entries = [...new Set([...readers, ...writers])].filter((entry) => !entry.startsWith('.r'));
  const granteeOf = (entry: string): string => projects.find(({ id }) => entry === `${id}:*`)?.name ?? entry;
  return html`
    <div class="columns">${publicAccess(bucket)}${versioning(bucket)}</div>
    ${section(
      'Shared with',
      [{ label: 'Share with a project', icon: 'plus', run: () => openShare(name, projects) }],
      [
        list<string>({
          live: { value: entries },
          noun: 'projects',
          isPart: true,
          keyOf: String,
          columns: [
            { title: 'Project', value: granteeOf },
            {
              title: 'Access',
              value: (entry) =>
                [readers.includes(entry) && 'Read', writers.includes(entry) && 'Write']
                  .filter(Boolean)
                  .join(', '),
            },
          ],
          actions: (entry) => [
            destructive('Stop sharing', `with ${granteeOf(entry)}`, 'Its users lose access at once.', () =>
              setAccess(name, entry, 'none'),
            ),
          ],
          empty: {
            icon: 'project',
            title: 'Not shared',
            text: 'Share the bucket to let the users of another project read or write it.',
          },
        }),
        entries.length > 0 &&
          html`<p class="hint">They use this Swift URL with their own token.</p>${copyable('the URL', bucketUrl(name))}`,
      ],
    )}`;
};
