/** Buckets, which are Swift's containers too, and their settings. `objects.ts` has what is in them. */
import { admin, isOk } from '../../whole/site.ts';
import { type Area, creation, inApi, newEntries, on, removal, unsupported, update } from '../action.ts';
import { sum } from '../compare.ts';
import { callS3 } from '../routes.ts';

export const accountOf = (project: string): string => `AUTH_${project}`;
export const swiftPath = (project: string, ...names: string[]): string =>
  ['/object-store/v1', accountOf(project), ...names].join('/');
export const ownerOf = ({ cloud }, { $project }) => cloud.tenants.find(({ id }) => id === $project).caller;
export const tagsIn = (text: string, tag: string): string[] =>
  [...text.matchAll(new RegExp(`<${tag}>(.*?)</${tag}>`, 'gs'))].map(([, inner]) => inner);
export const prefixed = (prefix: string, entries) =>
  Object.fromEntries(Object.entries(entries).map(([key, value]) => [prefix + key, value]));
export const unprefixed = (prefix: string, headers) =>
  Object.fromEntries(
    Object.entries(headers).flatMap(([key, value]) =>
      key.startsWith(prefix) ? [[key.slice(prefix.length), value]] : [],
    ),
  );

export const objectsIn = (model, { id }) => model.where('object', '$bucket', id);
/** In the order of a listing. None begins with another. */
export const keys = ['a/one', 'a/two', 'b'];
const versionsIn = (model, bucket) => objectsIn(model, bucket).flatMap(({ $versions }) => $versions);
export const currentOf = ({ $versions: [newest] }) => (newest?.data === undefined ? undefined : newest);
const currentIn = (model, bucket) => objectsIn(model, bucket).flatMap((object) => currentOf(object) ?? []);

/** By subresource: the root of its document, its content for a value, the tag in which that comes back, and the values if not any will do. */
const settings = {
  cors: [
    'CORSConfiguration',
    (value) =>
      `<CORSRule><AllowedMethod>GET</AllowedMethod><AllowedOrigin>${value}</AllowedOrigin></CORSRule>`,
    'AllowedOrigin',
  ],
  lifecycle: [
    'LifecycleConfiguration',
    (value) =>
      `<Rule><ID>${value}</ID><Status>Enabled</Status><Prefix/><Expiration><Days>9</Days></Expiration></Rule>`,
    'ID',
  ],
  tagging: ['Tagging', (value) => `<TagSet><Tag><Key>k</Key><Value>${value}</Value></Tag></TagSet>`, 'Value'],
  website: [
    'WebsiteConfiguration',
    (value) => `<IndexDocument><Suffix>${value}</Suffix></IndexDocument>`,
    'Suffix',
  ],
  encryption: [
    'ServerSideEncryptionConfiguration',
    (value) =>
      `<Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>${value}</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule>`,
    'SSEAlgorithm',
    ['AES256'],
  ],
  ownershipControls: [
    'OwnershipControls',
    (value) => `<Rule><ObjectOwnership>${value}</ObjectOwnership></Rule>`,
    'ObjectOwnership',
    ['BucketOwnerPreferred', 'ObjectWriter'],
  ],
  publicAccessBlock: [
    'PublicAccessBlockConfiguration',
    (value) =>
      ['IgnorePublicAcls', 'RestrictPublicBuckets'].map((tag) => `<${tag}>${value}</${tag}>`).join(''),
    'IgnorePublicAcls',
    ['true', 'false'],
  ],
  versioning: [
    'VersioningConfiguration',
    (value) => `<Status>${value}</Status>`,
    'Status',
    ['Enabled', 'Enabled', 'Suspended'],
  ],
  'object-lock': [
    'ObjectLockConfiguration',
    (value) => `<ObjectLockEnabled>${value}</ObjectLockEnabled>`,
    'ObjectLockEnabled',
    ['Enabled'],
  ],
};
const lasting = ['versioning', 'object-lock'];

const setting = (name: string, parse) => async (doc, turn) => {
  const answer = await callS3(turn, ownerOf(turn, doc), 'GET', `/${doc.id}?${name}`);
  return (isOk(answer) && parse(answer.text)) || null;
};

const kinds = {
  account: {
    weight: 0.5,
    list: ({ cloud }) =>
      Promise.all(
        cloud.tenants.map(async ({ id, call }) => ({
          id,
          project_id: id,
          $path: [accountOf(id)],
          metadata: unprefixed('x-account-meta-', (await call('HEAD', swiftPath(id))).headers),
        })),
      ),
  },
  bucket: {
    async list({ cloud, read }) {
      const docs = [];
      for (const { id } of cloud.tenants)
        for (const { name, count, bytes } of (await read(`${swiftPath(id)}?format=json`)) || [])
          if (name.startsWith('n-')) docs.push({ id: name, count, bytes, $project: id });
      return docs;
    },
    details: {
      ...Object.fromEntries(
        Object.entries(settings).map(([name, [, , tag]]) => [
          name,
          setting(name, (text) => tagsIn(text, tag)[0]),
        ]),
      ),
      policy: setting('policy', (text) => JSON.parse(text).Statement[0].Sid),
      acl: setting('acl', (text) => text.includes('AllUsers')),
      async swift(doc, turn) {
        const { headers } = await turn.cloud.site.call(
          ownerOf(turn, doc),
          'HEAD',
          swiftPath(doc.$project, doc.id),
        );
        return {
          metadata: unprefixed('x-container-meta-', headers),
          read: headers['x-container-read'] ?? '',
        };
      },
    },
    derived: {
      count: (doc, model) => currentIn(model, doc).length,
      bytes: (doc, model) => (bytes) =>
        doc.versioning || bytes === sum(currentIn(model, doc), ({ data }) => data.length),
    },
  },
};

const create = (isSwift: boolean) =>
  creation('bucket', undefined, ({ name, tenant, model, random }) => {
    const [taken] = random.chance(0.1)
      ? model.all('bucket', ({ $project, $isSwifts }) => $project !== tenant.id && !$isSwifts)
      : [];
    const id = (!isSwift && taken?.id) || name();
    return {
      ids: isSwift ? [accountOf(tenant.id), id] : [id],
      body: undefined,
      shows: { id, $isSwifts: isSwift },
      refused: id === taken?.id,
      effect: () => keys.map((key) => model.add('object', { id: `${id}/${key}`, $versions: [] })),
    };
  });
const remove = (isSwift: boolean) =>
  removal('bucket', ({ model }, doc) => ({
    ids: isSwift ? [accountOf(doc.$project), doc.id] : [doc.id],
    refused: versionsIn(model, doc).length > 0,
    may: objectsIn(model, doc).some(({ upload }) => upload) ? /./ : undefined,
  }));

const settingActions = Object.entries(settings).flatMap(([name, [root, contentOf, , values]]) => [
  [
    `PUT:bucket?${name}`,
    update('bucket', undefined, (turn, doc) => {
      const value = values ? turn.random.pick(values) : turn.name();
      const refused =
        name === 'object-lock' ? doc.versioning !== 'Enabled' : value === 'Suspended' && doc['object-lock'];
      return { body: `<${root}>${contentOf(value)}</${root}>`, shows: { [name]: value }, refused };
    }),
  ],
  ...(lasting.includes(name)
    ? []
    : [
        [
          `DELETE:bucket?${name}`,
          update('bucket', undefined, ({ model }) => ({
            body: undefined,
            shows: {
              [name]: name === 'encryption' && model.all('settings')[0].encryptAtRest ? 'AES256' : null,
            },
          })),
        ],
      ]),
]);

const unchanged = (root: string) => on('bucket', () => ({ body: `<${root}></${root}>` }), { weight: 0.2 });

const s3 = {
  'PUT:bucket': create(false),
  'DELETE:bucket': remove(false),
  ...Object.fromEntries(
    settingActions.map(([name, action]) => [
      name,
      { ...action, weight: lasting.some((each) => name.endsWith(each)) ? 1.5 : 0.4 },
    ]),
  ),
  'PUT:bucket?policy': update('bucket', undefined, ({ name }, { id }) => {
    const statement = {
      Sid: name().replace('-', ''),
      Effect: 'Allow',
      Principal: '*',
      Action: 's3:GetObject',
      Resource: `arn:aws:s3:::${id}/${keys[0]}`,
    };
    return {
      body: JSON.stringify({ Version: '2012-10-17', Statement: [statement] }),
      shows: { policy: statement.Sid },
    };
  }),
  'DELETE:bucket?policy': update('bucket', undefined, () => ({ body: undefined, shows: { policy: null } })),
  'PUT:bucket?acl': update('bucket', undefined, ({ flag }, { swift }) => {
    const isPublic = flag();
    return {
      body: undefined,
      headers: { 'x-amz-acl': isPublic ? 'public-read' : 'private' },
      shows: { acl: isPublic || null, swift: { ...swift, read: '' } },
    };
  }),
  'PUT:bucket?logging': unchanged('BucketLoggingStatus'),
  'PUT:bucket?notification': unchanged('NotificationConfiguration'),
};

const swift = {
  createContainer: create(true),
  deleteContainer: remove(true),
  updateContainer: update('bucket', undefined, (turn, doc) => {
    const [entries, read] = [newEntries(turn), turn.random.pick(['', '', `${turn.other.id}:*`])];
    const quota = turn.random.pick(['', '', '1']);
    const { 'quota-count': _, ...kept } = doc.swift.metadata;
    return {
      ids: [accountOf(doc.$project), doc.id],
      body: undefined,
      headers: {
        ...prefixed('x-container-meta-', { ...entries, 'quota-count': quota }),
        'x-container-read': read,
      },
      shows: {
        acl: (acl) => !acl || (doc.acl && !read),
        swift: { metadata: { ...kept, ...entries, ...(quota && { 'quota-count': quota }) }, read },
      },
    };
  }),
  updateAccount: update('account', undefined, (turn, { metadata }) => {
    const entries = { ...newEntries(turn), 'temp-url-key': turn.name() };
    return {
      body: undefined,
      headers: prefixed('x-account-meta-', entries),
      shows: { metadata: { ...metadata, ...entries } },
    };
  }),
  ...unsupported('createAccount deleteAccount', () => ({ by: admin }), 'account'),
};

export const buckets: Area = { kinds, actions: { ...inApi('s3 ', s3), ...inApi('object ', swift) } };
