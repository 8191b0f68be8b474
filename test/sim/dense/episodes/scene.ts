/** What an episode works with: projects of its own that the model leaves out, and calls that judge their answers. */
import type { Answer } from '../../whole/http.ts';
import { admin, type Caller, isOk, isRefused } from '../../whole/site.ts';
import { identity } from '../../whole/tenants.ts';
import { swiftPath } from '../areas/buckets.ts';
import { differs } from '../compare.ts';
import { copyName, deleteProject, newProject } from '../copies.ts';
import { eventually } from '../observer.ts';
import { callS3 } from '../routes.ts';

export type Episode = (scene: Awaited<ReturnType<typeof openScene>>) => Promise<void>;
type Send = (method: string, path: string, body, headers) => Promise<Answer>;

const keyOf = (url: string): string =>
  url.split('/').at(-1).replace(/ies$/, 'y').replace(/s$/, '').replaceAll('-', '_');

/** A `line` is a method and a path. */
const newClient = (turn, send: Send, updateMethod: string) => {
  const call = async (line: string, body?, headers?) => {
    const [method, path = ''] = line.split(' ');
    const answer = await send(method, path, body, headers);
    const told = `${line} ${JSON.stringify([headers, body]).slice(0, 400)} gets ${answer.status} ${answer.text.slice(0, 300)}`;
    return { ...answer, told };
  };
  const client = {
    call,
    async ok(line: string, body?, headers?) {
      const answer = await call(line, body, headers);
      turn.judge(!isOk(answer) && answer.told);
      return answer;
    },
    async no(line: string, body?, headers?): Promise<void> {
      const answer = await call(line, body, headers);
      turn.judge(!isRefused(answer) && answer.status !== 501 && `${answer.told}, but must be refused`);
    },
    /** `wanted` is the status, the text, or fields of the answer: of its JSON, and `headers`, `status` and `text`. */
    has: (line: string, wanted, headers?) =>
      eventually(turn, async () => {
        const answer = await call(line, undefined, headers);
        const fields = { number: { status: wanted }, string: { text: wanted } }[typeof wanted] ?? wanted;
        return differs(`${answer.told}: the answer`, fields, { ...answer, ...answer.json });
      }),
    /** The new record must show `fields`, or `shows` where that differs. */
    async make(url: string, fields, shows?) {
      const $key = keyOf(url);
      const { json, told } = await client.ok(`POST ${url}`, { [$key]: fields });
      turn.judge(differs(`${told}: the ${$key}`, { ...fields, ...shows }, json[$key]));
      return { ...json[$key], $key, $url: `${url}/${json[$key].id}` };
    },
    shows: (doc, fields) => client.has(`GET ${doc.$url}`, { [doc.$key]: fields }),
    async change(doc, fields, shows?): Promise<void> {
      await client.ok(`${updateMethod} ${doc.$url}`, { [doc.$key]: fields });
      await client.shows(doc, { ...fields, ...shows });
    },
    /** Each flaw must spoil a request that has `fields`. `to` is a collection, or a record to change. */
    async refuses(to, fields, ...flaws: object[]): Promise<void> {
      const [line, key] = to.$url ? [`${updateMethod} ${to.$url}`, to.$key] : [`POST ${to}`, keyOf(to)];
      for (const flaw of flaws.length > 0 ? flaws : [{}])
        await client.no(line, { [key]: { ...fields, ...flaw } });
    },
  };
  return client;
};

/** All calls go through one host, so that none meets an old copy of a record. */
export const openScene = async (turn) => {
  const { cloud, random, must } = turn;
  const box = random.pick(cloud.site.boxes.filter(({ ports }) => ports[9700]));
  const [projects, users] = [[], []];
  const api = (base: string, caller: Caller, more = {}) =>
    newClient(
      turn,
      (method, path, body, headers) =>
        cloud.site.call(caller, method, base + (/^(\?|$)/.test(path) ? path : `/${path}`), body, {
          box,
          headers: { ...more, ...headers },
        }),
      base === identity ? 'PATCH' : 'PUT',
    );
  const addUser = async (project: string, role = 'member') => {
    const caller = await cloud.addCaller(copyName(turn), role, 'project', project);
    users.push(caller.id);
    const path = `${identity}/users/${caller.id}/credentials/OS-EC2`;
    const user = { ...caller, project, key: (await must('POST', path, { tenant_id: project })).credential };
    await api(identity, user).has('GET auth/projects', 200);
    return user;
  };
  const addProject = async () => {
    projects.unshift(await newProject(turn));
    return addUser(projects[0]);
  };
  const me = await addProject();
  return {
    turn,
    me,
    stranger: cloud.tenants[0].caller,
    strangerId: cloud.tenants[0].id,
    addUser,
    addProject,
    name: () => copyName(turn),
    api,
    keystone: api(identity, admin),
    swift: (caller: Caller = me) => api(swiftPath(me.project), caller),
    s3: (caller = me, more = {}) =>
      newClient(
        turn,
        (method, path, body, headers) =>
          callS3({ cloud, box }, caller, method, `/${path}`, body, { ...more, ...headers }),
        'PUT',
      ),
    async close(): Promise<void> {
      for (const id of users) await api(identity, admin).call(`DELETE users/${id}`);
      for (const id of projects) await deleteProject(turn, id);
    },
  };
};
