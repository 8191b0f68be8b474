/** The gate before every handler. */
import test from 'ava';
import { checkPolicy } from '../../agent/http/policy.ts';
import { imageRoutes } from '../../proto/rest/image.ts';

const holderOf = (name: string) => ({ scope: { kind: 'project', id: 'p' }, roles: [{ id: name, name }] });

test("the role service opens a project's data, although it does not imply reader", (t) => {
  t.notThrows(() => checkPolicy(imageRoutes.downloadImage, holderOf('service')));
});
