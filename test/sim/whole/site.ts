/** A cluster of simulated hosts, made by `init` and `join`, and the calls that its users and its operator send. */

import { followHost } from '../../../agent/compose/follow-host.ts';
import { initHost } from '../../../agent/compose/host.ts';
import { joinHost } from '../../../agent/compose/join-host.ts';
import { restoreHost } from '../../../agent/compose/restore-host.ts';
import { minuteMs } from '../../../proto/units.ts';
import { type Box, dataDirectory, newBox } from './box.ts';
import { type Cloud, check } from './cloud.ts';
import { type Answer, exchange } from './http.ts';

const apiPort = 9700;

export interface Caller {
  /** The fields of a login. The admin has none: its tokens come from the admin socket. */
  readonly login?: { readonly user: object; readonly scope: object };
  readonly isAnonymous?: boolean;
}
export const admin: Caller = {};

export const isOk = ({ status }: Answer): boolean => status >= 200 && status < 300;
/** It has had no effect, and will have none. */
export const isRefused = ({ status }: Answer): boolean => status >= 400 && status < 500;

export type Site = ReturnType<typeof newSite>;

export const newSite = (cloud: Cloud, name: string) => {
  const { world } = cloud;
  const random = world.random.fork();
  const tokens = new Map();
  let hostCount = 0;

  const send = async (box: Box, port, method, path, body, more = {}, options = {}): Promise<Answer> => {
    const isText = typeof body === 'string';
    const headers = {
      ...(body !== undefined && { 'content-type': isText ? 'application/octet-stream' : 'application/json' }),
      'openstack-api-version': 'compute 2.93, volume 3.71',
      ...(port === 'socket' && { 'x-auth-token': 'any' }),
      ...more,
    };
    const answer = await exchange(world, box, port, {
      method,
      path,
      headers,
      body: isText ? body : JSON.stringify(body),
      ...options,
    });
    const told = [
      box.name,
      method,
      path,
      isText ? '' : (JSON.stringify(body) ?? ''),
      answer.status,
      isOk(answer) ? '' : answer.text.slice(0, 300),
    ];
    if (method === 'GET') world.note(...told);
    else world.tell(...told);
    check(answer.status !== 500 || cloud.wasSick, 'True success', `${told.join(' ')}, and no host was sick`);
    check(answer.status !== 500 || !isText, 'True success', `an upload has got 500: ${told.join(' ')}`);
    return answer;
  };
  const anyHost = (port): Box => {
    const listening = site.boxes.filter(({ ports }) => ports[port]);
    return random.pick(listening.length > 0 ? listening : site.boxes);
  };

  const tokenOf = async (caller: Caller, box) => {
    if (caller.isAnonymous || tokens.has(caller)) return tokens.get(caller);
    const { user, scope } = caller.login ?? {};
    const auth = { identity: { methods: ['password'], password: { user } }, scope };
    const { headers, json } = await (user
      ? send(box, apiPort, 'POST', '/identity/v3/auth/tokens?nocatalog', { auth })
      : send(box, 'socket', 'POST', '/cluster/v1/admin/tokens', {}));
    const token = user ? headers['x-subject-token'] : json?.token;
    if (token) tokens.set(caller, token);
    return token;
  };

  /** A server in ERROR waits for its owner. */
  const isGivenUp = async ({ code, subject }) =>
    code === 'SERVER_DOWN' &&
    (await site.call(admin, 'GET', `/compute/v2.1/servers/${subject.id}`)).json?.server?.status === 'ERROR';

  const optionsOf = (box, { capacity = '100G', zone }) => ({
    data: dataDirectory,
    hostName: box.name,
    address: box.address,
    mdns: 'off',
    capacity,
    zone,
  });
  const newHost = ({ capacity, zone }) =>
    Object.assign(newBox(cloud, `${name}${++hostCount}`), { stores: capacity !== '0', zone });

  const site = {
    name,
    /** Those that have joined, and were not removed. */
    boxes: [] as Box[],
    get isRedundant() {
      return site.boxes.filter(({ stores }) => stores).length >= 3;
    },

    send,
    /** Through any host, unless `box` is given. A token that has ended is replaced once. */
    async call(
      caller: Caller,
      method,
      path,
      body?,
      { headers = {}, box = anyHost(apiPort) } = {},
    ): Promise<Answer> {
      for (let isFirst = true; ; isFirst = false) {
        const token = await tokenOf(caller, box);
        if (!token && !caller.isAnonymous)
          return { status: 401, headers: {}, text: 'no login', isLoginFailed: true };
        const answer = await send(box, apiPort, method, path, body, {
          ...(token && { 'x-auth-token': token }),
          ...headers,
        });
        if (answer.status !== 401 || !isFirst || !tokens.delete(caller)) return answer;
      }
    },
    /** On the admin socket. */
    operate: (method, path, body?, { box = anyHost('socket'), ...options } = {}) =>
      send(box, 'socket', method, `/cluster/v1${path}`, body, {}, options),

    /** `shoal init`, or with `access` `shoal init --follow`. */
    async found(shape = {}, access?) {
      const box = newHost(shape);
      await box.run((own) =>
        access
          ? followHost(own, optionsOf(box, shape), { access })
          : initHost(own, optionsOf(box, shape), name),
      );
      site.boxes.push(box);
      await cloud.until(
        `the start of ${box.name}`,
        async () => (await site.operate('GET', '/ping')).json?.ready,
      );
    },
    /** `shoal init --from --drill`, on a host whose agent never starts. Resolves with the report. */
    async tryRestore(request) {
      const box = newHost({});
      const { report } = await box.run((own) => {
        box.isRetired = true;
        return restoreHost(own, optionsOf(box, {}), { ...request, keepsStopped: true, isDrill: true });
      });
      return report;
    },
    /** Goes on until the host has joined. */
    async join(shape = {}) {
      const box = newHost(shape);
      await cloud.until(`the join of ${box.name}`, async (saw) => {
        const { json, text } = await site.operate('POST', '/invites', {});
        saw(text);
        const options = { ...optionsOf(box, shape), seeds: [], bootstrap: [], onRetry() {} };
        return (
          json?.invite &&
          box
            .run((own) => joinHost(own, json.invite.token, options))
            .catch((error) => void saw(error.message))
        );
      });
      site.boxes.push(box);
      return box;
    },

    async health(box?) {
      const health = (await site.operate('GET', '/health', undefined, box && { box })).json?.health;
      for (const { text } of health?.details ?? [])
        check(
          site.boxes.every(({ hostId }) => !text.includes(hostId)),
          'True status',
          `a finding names a host by its id: ${text}`,
        );
      return health;
    },
    /** The law True green, second part. Findings that `isExcused` accepts are for an operator to end. */
    untilGreen: (isExcused = (_finding) => false) =>
      cloud.until(
        `green health at site ${name}`,
        async (saw) => {
          const health = await site.health();
          saw(health?.details.map(({ code, text }) => `${code}: ${text}`) ?? 'no answer');
          const isWhole = health?.hosts.alive === site.boxes.length && health.layout.settled;
          if (!isWhole || health.status === 'green') return isWhole && health;
          for (const found of health.details)
            if (!isExcused(found) && !(await isGivenUp(found))) return false;
          return health.details.length > 0 && health;
        },
        { law: 'True green', withinMs: 6 * minuteMs },
      ),
  };
  return site;
};
