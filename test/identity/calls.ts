/** Short forms of calls to a host of `world.ts`, for tests that compare whole answers. */
import { builtInId } from '../../agent/identity/built-in.ts';
import { addMember, openHost, passwordAuth } from './world.ts';

export const roleId = (name: string) => builtInId(`role ${name}`);
export const sorted = (rows, field = 'name') => rows.map((row) => row[field]).sort();

/** Ann is a member of `ann-project`. The host's wall clock stands still. */
export const openCalls = async (t, settings = {}, tables = undefined) => {
  const opened = await openHost(t, { tokenSeconds: 1e7, ...settings }, tables);
  const { host, world } = opened;
  const ids = await addMember(opened, 'ann');
  host.runtime.stopsAtMs = Math.ceil(Date.now() / 1000) * 1000;
  const url = (path: string) => `${host.url}/identity/v3/${path}`;
  /** Takes lines such as `GET users`, and throws unless the call succeeds. */
  const callsOf = (token?: string) => {
    const send = (line: string, body?) =>
      host.call(line.split(' ')[0], `/v3/${line.split(' ')[1]}`, { token, body });
    const call = async (line: string, body?) => {
      const answer = await send(line, body);
      if (answer.status >= 300) throw new Error(`${line}: ${JSON.stringify(answer.body)}`);
      return answer.body;
    };
    /** What the answer has beside its links. */
    const value = async (line: string, body?) => Object.values(await call(line, body))[0];
    return Object.assign(call, {
      token,
      value,
      get: (path: string) => value(`GET ${path}`),
      make: async (kind: string, fields) => (await value(`POST ${kind}s`, { [kind]: fields })).id,
      /** The list has just these rows, under this key, and links to itself. */
      lists: async (path: string, key: string, rows) =>
        t.deepEqual(await call(`GET ${path}`), {
          [key]: rows,
          links: { self: url(path), next: null, previous: null },
        }),
      /** `why` is matched against the status and the message. */
      async refused(line: string, why: RegExp, body?) {
        const answer = await send(line, body);
        t.regex(`${answer.status} ${answer.body.error?.message}`, why, `${line} ${JSON.stringify(body)}`);
      },
    });
  };
  const logIn = async (body) => {
    const { status, headers } = await host.call('POST', '/v3/auth/tokens', { body });
    t.is(status, 201);
    return callsOf(headers.get('x-subject-token'));
  };
  const as = (name: string, scope?) => logIn(passwordAuth(name, 'secret', scope));
  return {
    ...opened,
    ...ids,
    url,
    logIn,
    as,
    links: (path: string) => ({ self: url(path) }),
    admin: callsOf(opened.admin),
    ann: await as('ann', { project: { id: ids.projectId } }),
    /** The journal since the last look. */
    said: () => world.events.splice(0).map(({ action, target }) => `${action} ${target}`),
  };
};
