/** Images: their records, their data, and who may read it. */
import { hash } from 'node:crypto';
import { admin, isOk } from '../../whole/site.ts';
import {
  type Area,
  creation,
  dictionaryActions,
  inApi,
  removal,
  tagActions,
  unsupported,
  update,
} from '../action.ts';
import { any, differs } from '../compare.ts';
import { blank, sectorOf } from '../disks.ts';

import { swiftPath } from './buckets.ts';

const api = '/image/v2/images';
const colors = ['red', 'green', 'blue'];

/** The simulated hosts convert no image. */
export const isBootable = (image): boolean => image.disk_format === 'raw' && !image.$shelved;
const isSharedWith = ({ visibility, members }, project) =>
  ['public', 'community'].includes(visibility) || (visibility === 'shared' && project in members);

const image = {
  path: api,
  all: '?visibility=all&limit=100',
  max: 3,
  weight: 1.5,
  filters: ['name', 'status', 'visibility', 'protected', 'disk_format'],
  queries: ({ size }) => ({
    'tag=red': ({ tags }) => tags.includes('red'),
    ...(size && {
      [`size_min=${size}`]: (other) => other.size >= size,
      [`size_max=${size}`]: (other) => other.size !== null && other.size <= size,
    }),
  }),
  isSharedWith,
  leadIn: ({ status }, { title, ends }) =>
    /(update|remove)Member/.test(title)
      ? ['image addMember']
      : ends
        ? ['image updateImage']
        : status === 'queued' && /activate/.test(title)
          ? ['image uploadImage']
          : [],
  refs: { $shelved: ['server', 'cascade'] },
  ignored: [
    'locations',
    'stores',
    'os_glance_importing_to_stores',
    'os_glance_failed_import',
    'os_glance_staged_bytes',
  ],
  normalize: ({ red, green, blue, ...doc }) => ({
    ...doc,
    metadata: JSON.parse(JSON.stringify({ red, green, blue })),
  }),
  details: {
    members: async ({ id, visibility, members = {} }, { read }) =>
      visibility === 'shared'
        ? Object.fromEntries(
            (await read(`${api}/${id}/members`)).members.map((each) => [each.member_id, each.status]),
          )
        : members,
  },
};

const filled = (text) => ({
  status: 'active',
  size: 512,
  virtual_size: any,
  checksum: hash('md5', sectorOf(text)),
  os_hash_algo: 'sha512',
  os_hash_value: hash('sha512', sectorOf(text)),
  $data: { ...blank, first: text },
});
const patch = { 'content-type': 'application/openstack-images-v2.1-json-patch' };
const remove = (_turn, doc) => ({ refused: doc.protected });
const moving = (from, status) =>
  update('image', undefined, (_turn, doc) => ({
    body: undefined,
    shows: { status },
    refused: doc.status !== from && doc.status !== status,
  }));
const member = (plan) =>
  update('image', undefined, (turn, doc) => {
    const { [turn.other.id]: status, ...others } = doc.members;
    const made = !turn.alien && plan(turn, status, others);
    return made && { at: turn.other.id, ...made, refused: doc.visibility !== 'shared' || made.refused };
  });

const actions = {
  createImage: creation('image', undefined, ({ name, tenant }) => ({
    fields: { name: name(), disk_format: 'raw', container_format: 'bare' },
    shows: {
      status: 'queued',
      visibility: 'shared',
      owner: tenant.id,
      protected: false,
      min_ram: 0,
      min_disk: 0,
    },
  })),
  updateImage: update('image', undefined, (turn, doc) => {
    const { random } = turn;
    const visibility = random.pick(['private', 'shared', 'shared', 'community', 'public']);
    const shows = turn.some({
      name: turn.name(),
      visibility,
      protected: !doc.protected,
      min_ram: random.pick([0, 0, 200]),
    });
    const [color, value] = [random.pick(colors), turn.name()];
    const body = [...Object.entries(shows), [color, value]].map(([field, value]) => ({
      op: 'add',
      path: `/${field}`,
      value,
    }));
    return {
      headers: patch,
      body,
      shows: { ...shows, metadata: { ...doc.metadata, [color]: value } },
      refused: shows.visibility === 'public',
    };
  }),
  deleteImage: removal('image', remove),
  uploadImage: {
    ...update('image', undefined, ({ name }, { status }) => {
      const text = name();
      return { body: sectorOf(text), shows: filled(text), refused: status !== 'queued' };
    }),
    weight: 2,
  },
  stageImage: update('image', undefined, ({ name }, { status }) => {
    const $staged = name();
    return (
      status !== 'uploading' && {
        body: sectorOf($staged),
        shows: { status: 'uploading', size: any, $staged },
        refused: status !== 'queued',
      }
    );
  }),
  importImage: update('image', undefined, (_turn, { status, $staged = '' }) => ({
    body: { method: { name: 'glance-direct' } },
    shows: filled($staged),
    refused: status !== 'uploading',
  })),
  deactivateImage: { ...moving('active', 'deactivated'), weight: 0.6 },
  reactivateImage: moving('deactivated', 'active'),
  ...tagActions('- - addTag removeTag', 'image'),
  addMember: member(({ other }, status, others) => ({
    body: { member: other.id },
    refused: status,
    shows: { members: { ...others, [other.id]: 'pending' } },
  })),
  updateMember: member(({ tenant, other, random }, old, others) => {
    const [status, isOwner] = [random.pick(['accepted', 'rejected']), random.chance(0.3)];
    return {
      by: (isOwner ? tenant : other).caller,
      body: { status },
      refused: !old || isOwner,
      shows: { members: { ...others, [other.id]: status } },
    };
  }),
  removeMember: member((_turn, status, members) => ({
    body: undefined,
    refused: !status,
    shows: { members },
  })),
  createTask: {
    makes: 'image',
    weight: 0.3,
    async plan({ name, must, model }) {
      const [text, { id }] = [name(), model.where('project', 'name', 'admin')[0]];
      await must('PUT', swiftPath(id, 'imports'));
      await must('PUT', swiftPath(id, 'imports', 'x'), sectorOf(text));
      const image_properties = { name: text, disk_format: 'raw', container_format: 'bare' };
      const input = { import_from: 'shoal://imports/x', import_from_format: 'raw', image_properties };
      return (
        model.where('image', 'owner', id).length < 3 && {
          body: { type: 'import', input },
          effect: () => model.add('image', { name: text, ...filled(text), $isFixed: true }),
        }
      );
    },
  },
  ...unsupported('deleteFromStore', (_turn, { id }) => ({ ids: ['cluster', id] }), 'image'),
};

/** Whoever may see an active image gets its bytes, and only the admin those of a deactivated one. */
const probe = async ({ model, touched, random, tenant, other, cloud, judge }) => {
  const doc = touched.find((each) => model.all('image').includes(each));
  if (!doc || !['active', 'deactivated'].includes(doc.status)) return;
  const { id: project, caller } = random.pick([tenant, other, { caller: admin }]);
  const answer = await cloud.site.call(caller, 'GET', `${api}/${doc.id}/file`);
  const mayRead =
    !project || (doc.status === 'active' && (doc.owner === project || isSharedWith(doc, project)));
  judge(differs(`the right of ${project} to download image ${doc.id}`, mayRead, isOk(answer)));
  const { images } = await other.read(`${api}?name=${doc.name}`);
  const isListed =
    doc.visibility === 'public' || (doc.visibility === 'shared' && doc.members[other.id] === 'accepted');
  judge(
    doc.owner !== other.id &&
      differs(`whether ${other.name} lists image ${doc.id}`, isListed, images.length > 0),
  );
  const lacking = Object.values(doc.$data ?? {}).find(
    (text) => text && !answer.text.includes(sectorOf(text)),
  );
  judge(mayRead && !doc.$isFixed && lacking && `image ${doc.id} lacks ${lacking}`);
};

const proxies = {
  deleteImage: removal('image', remove),
  ...dictionaryActions(
    'updateImageMetadata replaceImageMetadata setImageMetadataItem deleteImageMetadataItem',
    'image',
    'metadata',
    ({ title }, doc) => (!title.includes('replace') || doc.disk_format === 'raw') && {},
  ),
};

export const images: Area = {
  kinds: { image },
  actions: { ...inApi('image ', actions), ...inApi('compute ', proxies, { weight: 0.2 }) },
  probe,
};
