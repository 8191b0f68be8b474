/** The service of `serve.ts` with one queued image, a clock that the test moves, and short ways to check answers. */
import { openRecords } from '../../agent/image/records.ts';
import { serveImages } from './serve.ts';

export const admin = { token: 'admin' };
/** The clock starts on day 1. */
export const day = (number) => `2026-01-0${number}T00:00:00Z`;

export const openScene = async (t, parts = {}) => {
  let nowMs = Date.parse(day(1));
  const served = await serveImages(t, { wallMs: () => nowMs, ...parts });
  const { id } = await served.create();
  const send = async (method, path, json?, more?) => {
    const answer = await served.call(method, `/v2${path}`, { json, ...more });
    return [answer.status, await answer.text()];
  };
  const ok = async (...request) => {
    const [status, text] = await send(...request);
    t.true(status < 300, text);
    return text && JSON.parse(text);
  };
  return {
    ...served,
    id,
    path: `/images/${id}`,
    ok,
    get: (path, more?) => ok('GET', path, undefined, more),
    /** `expected` is the status, then a pattern for a part of the message. */
    refuses: async (expected, ...request) =>
      t.regex(
        (await send(...request)).join(' '),
        new RegExp(`^${expected.replace(' ', ' .*')}`, 's'),
        request[1],
      ),
    /** Changes the image's row behind the service's back. */
    set: (changes) =>
      openRecords(served.tables).images.change('image', id, (row) => ({ ...row, ...changes })),
    lastEvent() {
      const { action, detail } = served.journal.events.at(-1);
      return { action, ...detail };
    },
    goToDay(number) {
      nowMs = Date.parse(day(number));
    },
  };
};
