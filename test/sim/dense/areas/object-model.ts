/** What a reader must find of an object. Each bucket has three keys, and the model has each key's versions, newest first. A delete marker has no data. */
import { hash } from 'node:crypto';
import { isOk } from '../../whole/site.ts';
import { any, difference } from '../compare.ts';
import { callS3 } from '../routes.ts';
import { currentOf, keys, ownerOf, swiftPath, tagsIn, unprefixed } from './buckets.ts';

export const bucketOf = (model, { $bucket }) => model.get('bucket', $bucket);
export const digest = (text: string): string => hash('md5', text);
const s3 = (turn, doc, query = '') => callS3(turn, ownerOf(turn, doc), 'GET', `/${doc.id}${query}`);
const first = (query: string, tag: string) => async (doc, turn) =>
  tagsIn((await s3(turn, doc, query)).text, tag)[0] ?? null;

const strangerTo = ({ cloud }, { $project }) => cloud.tenants.find(({ id }) => id !== $project).caller;

/** Each API follows its own grants. The model leaves open what it makes of the other's. */
const opennessOf = (doc, model) => {
  const { policy, swift, publicAccessBlock, $isSwifts } = bucketOf(model, doc);
  const current = currentOf(doc);
  const isPublic =
    Boolean((policy && doc.$path[1] === keys[0]) || current?.isPublic) && publicAccessBlock !== 'true';
  if (!current) return { s3: false, swift: false };
  return {
    // Other projects cannot name a container that Swift has made.
    s3: (isPublic && !$isSwifts) || (isPublic || swift.read ? any : false),
    swift: Boolean(swift.read) || (isPublic && any),
  };
};
export const object = {
  weight: 2,
  leadIn: (doc, { title }) =>
    title.includes('uploadId') ? ['s3 POST:object?uploads'] : currentOf(doc) ? [] : ['s3 PUT:object'],
  refs: { $bucket: ['bucket', 'cascade'] },
  list: async ({ model }) =>
    model
      .all('bucket')
      .flatMap(({ id, $project }) =>
        keys.map((key) => ({ id: `${id}/${key}`, $bucket: id, $project, $path: [id, key] })),
      ),
  details: {
    async content(doc, turn) {
      const owner = ownerOf(turn, doc);
      const [answer, prefix] = turn.flag()
        ? [await s3(turn, doc), 'x-amz-meta-']
        : [await turn.cloud.site.call(owner, 'GET', swiftPath(doc.$project, doc.id)), 'x-object-meta-'];
      return isOk(answer)
        ? {
            data: digest(answer.text),
            metadata: unprefixed(prefix, answer.headers),
            type: answer.headers['content-type'],
            language: answer.headers['content-language'],
            etag: answer.headers.etag.replaceAll('"', ''),
          }
        : null;
    },
    async versions(doc, turn) {
      const { text } = await callS3(
        turn,
        ownerOf(turn, doc),
        'GET',
        `/${doc.$bucket}?versions=&prefix=${doc.$path[1]}`,
      );
      const versions = [];
      for (const [, kind, entry] of text.matchAll(/<(Version|DeleteMarker)>(.*?)<\/\1>/gs)) {
        const [id] = tagsIn(entry, 'VersionId');
        const isNewest = tagsIn(entry, 'IsLatest')[0] === 'true';
        versions.push({
          id,
          isNewest,
          data: kind === 'Version' ? digest((await s3(turn, doc, `?versionId=${id}`)).text) : undefined,
        });
      }
      return versions;
    },
    part: async (doc, turn) => {
      const answer = await callS3(turn, ownerOf(turn, doc), 'GET', `/${doc.id}`, undefined, {
        range: 'bytes=2-7',
      });
      return isOk(answer) ? answer.text : null;
    },
    tag: first('?tagging=', 'Value'),
    upload: async (doc, turn) =>
      tagsIn(
        (await callS3(turn, ownerOf(turn, doc), 'GET', `/${doc.$bucket}?uploads=&prefix=${doc.$path[1]}`))
          .text,
        'UploadId',
      )[0] ?? null,
    openness: async (doc, turn) => ({
      s3: isOk(await callS3(turn, strangerTo(turn, doc), 'HEAD', `/${doc.id}`)),
      swift: isOk(await turn.cloud.site.call(strangerTo(turn, doc), 'HEAD', swiftPath(doc.$project, doc.id))),
    }),
  },
  derived: {
    content(doc) {
      const current = currentOf(doc);
      if (!current) return null;
      const { data, metadata, type = any, language, isMultipart } = current;
      const isSame = (found) => !difference(metadata, found);
      return { data: digest(data), metadata: isSame, type, language, etag: isMultipart ? any : digest(data) };
    },
    versions: ({ $versions }) =>
      $versions.map(({ id, data }, at) => ({
        ...(id && { id }),
        isNewest: at === 0,
        data: data && digest(data),
      })),
    part: (doc) => currentOf(doc)?.data.slice(2, 8) ?? null,
    tag: (doc) => currentOf(doc)?.tag ?? null,
    openness: opennessOf,
  },
};
