import test from 'ava';
import { checkingAnswers } from '../../agent/http/check-answer.ts';
import { computeRoutes } from '../../proto/rest/compute.ts';

const answering = (body) =>
  checkingAnswers(computeRoutes.listTags, async () => ({ body }))({ query: new URLSearchParams() });

test('under the test runner, an answer must match its schema and have no other field', async (t) => {
  t.deepEqual(await answering({ tags: ['a'], other: undefined }), {
    body: { tags: ['a'], other: undefined },
  });
  await t.throwsAsync(answering({ tags: [1] }), { message: /"tags.0" of the answer of compute.listTags/ });
  await t.throwsAsync(answering({ tags: [], other: 1 }), { message: /no field "other"/ });
});
