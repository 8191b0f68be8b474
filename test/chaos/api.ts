/** JSON calls through any host that runs, and waits that end when the run is interrupted. */
import { minuteMs } from '../../proto/units.ts';
import type { AgentHost } from '../agents/host.ts';
import type { Prng } from '../sim/prng.ts';
import { until } from '../until.ts';
import { outcomeOf } from './client.ts';
import type { Town } from './town.ts';

const pollMs = 500;

export const openApi = (town: Town, chance: Prng, signal: AbortSignal) => {
  const anyHost = (): AgentHost => {
    const running = town.hosts.filter(({ isUp, isPaused, isDiskHung }) => isUp && !isPaused && !isDiskHung);
    return chance.pick(running.length > 0 ? running : town.hosts);
  };

  /** One call, which may fail. */
  const attempt = async (method: string, path: string, sent?: object, timeoutMs?: number) => {
    const isBytes = sent instanceof Uint8Array;
    const answer = await town.user.call(anyHost(), method, path, {
      headers: {
        'content-type': isBytes ? 'application/octet-stream' : 'application/json',
        'openstack-api-version': 'compute 2.37',
      },
      body: isBytes ? sent : JSON.stringify(sent),
      timeoutMs,
    });
    const isJson = answer.body.length > 0 && answer.headers.get('content-type')?.includes('json');
    return {
      status: answer.status,
      outcome: outcomeOf(answer),
      body: isJson ? JSON.parse(answer.body.toString()) : answer.body,
      text: `${answer.status} ${answer.error || answer.body.subarray(0, 300)}`,
    };
  };

  const waitFor = (what: string, look) => until(what, { everyMs: pollMs, signal }, look);

  /** Repeats a call while its error is transient. Resolves with the body. */
  const call = (method: string, path: string, sent?: object) =>
    waitFor(`${method} ${path}`, async (note) => {
      const { status, outcome, body, text } = await attempt(method, path, sent, 2 * minuteMs);
      note(text);
      if (outcome === 'failed' && ![0, 401, 409].includes(status))
        throw new Error(`${method} ${path} was refused (${text})`);
      return outcome === 'ok' && body;
    });

  return {
    anyHost,
    attempt,
    waitFor,
    call,
    /** For APIs that wrap a resource in its kind, as in `{ network: { ... } }`. */
    create: async (path: string, kind: string, fields: object) =>
      (await call('POST', path, { [kind]: fields }))[kind],
    remove: (path: string) =>
      waitFor(`${path} is gone`, async (note) => {
        const { status, text } = await attempt('DELETE', path);
        note(text);
        return status === 404;
      }),
  };
};
