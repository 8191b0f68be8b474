/** A server's tags. */

import { Type } from 'typebox';
import { One, Strs } from '../answer.ts';
import { call, Strict, Tags } from './schema.ts';

const since = 26;

export const tagRoutes = {
  listTags: call('listTags', 'GET /servers/:serverId/tags', 'project', { since, answer: One('tags', Strs) }),
  replaceTags: call('replaceTags', 'PUT /servers/:serverId/tags', 'member', {
    since,
    body: Type.Object({ tags: Tags }, Strict),
    answer: One('tags', Strs),
  }),
  deleteTags: call('deleteTags', 'DELETE /servers/:serverId/tags', 'member', { since, status: 204 }),
  checkTag: call('checkTag', 'GET /servers/:serverId/tags/:tag', 'project', { since, status: 204 }),
  addTag: call('addTag', 'PUT /servers/:serverId/tags/:tag', 'member', { since, status: 201 }),
  deleteTag: call('deleteTag', 'DELETE /servers/:serverId/tags/:tag', 'member', { since, status: 204 }),
} as const;
