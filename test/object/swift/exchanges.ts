/** Tables of requests to Swift, with a stopped clock and the object `/c/o`, which holds "hello". */
import type { ExecutionContext } from 'ava';
import { noonMs } from '../outline.ts';
import { serveObjects } from '../serve.ts';

/**
 * A line is `METHOD PATH name:value… < body => status | check | …`, and may go on below after a `|`. The header `as` is the token.
 * A check is `name: value` for a header, `no name` for one that is absent, `= text` for the body, or `~ pattern` for a part of it.
 */
export const exchange = async (t: ExecutionContext, table: string) => {
  const served = await serveObjects(t, { wallMs: () => noonMs });
  await served.call('PUT', '/c');
  await served.call('PUT', '/c/o', { body: 'hello' });
  served.journal.events.length = 0;
  for (const line of table.trimStart().split(/\n +(?=[A-Z]+ \S)/)) {
    const [request, expected] = line.split(' => ');
    const [head, body] = request.split(' < ');
    const [method, path, ...pairs] = head.split(' ');
    const { as = 'member:p1', ...headers } = Object.fromEntries(pairs.map((pair) => pair.split(/:(.*)/)));
    if (as !== 'nobody') headers['x-auth-token'] = as;
    const answer = await fetch(served.storage + path, {
      method,
      headers,
      body: body && Buffer.from(body),
      redirect: 'manual',
    });
    const text = await answer.text();
    const [status, ...checks] = expected.split(/\s+\| /);
    t.is(answer.status, Number(status), `${request}: ${text}`);
    for (const [, kind, value] of checks.map((check) => /^(\S+) (.*)/s.exec(check)))
      if (kind === '=') t.is(text, value, request);
      else if (kind === '~') t.regex(text, new RegExp(value, 's'), request);
      else if (kind === 'no') t.is(answer.headers.get(value), null, `${request}: ${value}`);
      else t.is(answer.headers.get(kind.slice(0, -1)), value, `${request}: ${kind}`);
  }
  return served;
};

export const html = 'content-type: text/html; charset=UTF-8';
export const json = 'content-type: application/json; charset=utf-8';
