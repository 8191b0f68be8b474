/**
 * XenAPI over JSON-RPC 2.0, and its HTTP handlers for disks and consoles (xapi-project/xen-api, "Wire Protocol").
 * npm's `xen-api` is not used: it cannot pin a certificate, and brings two dozen packages for an object cache.
 */
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import { type ErrorCode, ShoalError } from '../../../proto/error.ts';
import { deadline } from '../../base/deadline.ts';
import { overConnection, request } from '../../base/node-http.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { type HttpsAnswer, type HttpsRequest, openHttps, readText } from '../remote/https.ts';
import { logoutTimeoutMs } from '../remote/limits.ts';
import { openLogin, sessionExpired } from '../remote/login.ts';
import type { HttpsSettings } from '../remote/settings.ts';
import { pollTask, taskDeadline } from '../remote/timeouts.ts';

export interface XenApi {
  /** The session is put before `params`. */
  call<T>(method: string, params: readonly unknown[], signal: AbortSignal): Promise<T>;
  /** Runs `Async.METHOD` to its end. Returns the reference that the task produced, if any. */
  task(method: string, params: readonly unknown[], signal: AbortSignal): Promise<string>;
  /** The host that the agent is logged in to. */
  thisHost(signal: AbortSignal): Promise<string>;
  /** The host sends status 200 before it has done anything, so a task tells whether the transfer was whole. */
  transfer<T>(
    asked: Omit<HttpsRequest, 'headers'>,
    signal: AbortSignal,
    read: (answer: HttpsAnswer) => Promise<T>,
  ): Promise<T>;
  /** HTTP CONNECT. */
  tunnel(path: string, signal: AbortSignal): Promise<Duplex>;
  close(): Promise<void>;
}

interface TaskRecord {
  readonly status: 'pending' | 'success' | 'failure' | 'cancelling' | 'cancelled';
  readonly result: string;
  readonly error_info: readonly string[];
}

/** The others are CONFLICT, which is not tried again. */
const errorCodes: Readonly<Record<string, ErrorCode>> = {
  HOST_DISABLED: 'BUSY',
  HOST_STILL_BOOTING: 'BUSY',
  OTHER_OPERATION_IN_PROGRESS: 'BUSY',
  SR_HAS_NO_PBDS: 'BUSY',
  SR_NOT_ATTACHED: 'BUSY',
  TASK_CANCELLED: 'BUSY',
  TOO_BUSY: 'BUSY',
  TOO_MANY_PENDING_TASKS: 'BUSY',
  VDI_IN_USE: 'BUSY',
  // These two mean that something changed since it was read. A task is lost when the toolstack restarts.
  HANDLE_INVALID: 'BUSY',
  VM_BAD_POWER_STATE: 'BUSY',
  SR_FULL: 'NO_CAPACITY',
};

const failure = (method: string, [name = 'TASK_CANCELLED', ...data]: readonly unknown[]): ShoalError => {
  // Its data is the session, which is a credential.
  if (name === 'SESSION_INVALID') return sessionExpired();
  const code = Object.hasOwn(errorCodes, String(name)) ? errorCodes[String(name)] : undefined;
  const message = `XenServer refused ${method}: ${[name, ...data].join(' ').slice(0, 500)}`;
  return new ShoalError(code ?? 'CONFLICT', message, { details: { name, data } });
};

export const isXenError = (thrown: unknown, name: string): boolean =>
  thrown instanceof ShoalError && thrown.details.name === name;

/** The result of a call. Throws the host's error, or UNREACHABLE if the text is not an answer. */
export const parseAnswer = (method: string, text: string): unknown => {
  let answer: { result?: unknown; error?: { message?: unknown; data?: unknown } } | undefined;
  try {
    answer = JSON.parse(text);
  } catch {}
  const { message, data } = answer?.error ?? {};
  if (typeof message === 'string')
    throw failure(method, [message, ...[data].flat().filter((item) => typeof item === 'string')]);
  if (answer?.result !== undefined) return answer.result;
  throw new ShoalError('UNREACHABLE', `Cannot call ${method}: the host's answer is not XenAPI`);
};

export const openXenApi = (runtime: Runtime, settings: HttpsSettings): XenApi => {
  const https = openHttps(runtime, settings);

  const post = async <T>(method: string, params: readonly unknown[], signal: AbortSignal): Promise<T> => {
    const body = JSON.stringify({ jsonrpc: '2.0', method, params, id: 1 });
    const asked = { method: 'POST', path: '/jsonrpc', headers: { 'content-type': 'application/json' }, body };
    return parseAnswer(method, await https.send(asked, signal, readText)) as T;
  };

  const login = openLogin<string>(runtime, settings, {
    logIn: (password, signal) =>
      post<string>(
        'session.login_with_password',
        [settings.username, password, '1.0', 'shoal'],
        signal,
      ).catch((thrown: ShoalError) => {
        if (isXenError(thrown, 'SESSION_AUTHENTICATION_FAILED')) return undefined;
        if (!isXenError(thrown, 'HOST_IS_SLAVE')) throw thrown;
        const advice = `it is a member of a pool. Use its coordinator, ${thrown.details.data}`;
        throw new ShoalError('UNREACHABLE', `Cannot log in to ${settings.address}: ${advice}`);
      }),
    logOut: (session, signal) => post('session.logout', [session], signal),
  });

  const call: XenApi['call'] = (method, params, signal) =>
    login.use(signal, (session) => post(method, [session, ...params], signal));

  const awaitTask = async (method: string, task: string, signal: AbortSignal): Promise<string> => {
    using limit = taskDeadline(runtime.timers, settings, `finish ${method}`, signal);
    const record = await pollTask(runtime.timers, limit.signal, async () => {
      const found = await call<TaskRecord>('task.get_record', [task], limit.signal);
      return found.status === 'pending' || found.status === 'cancelling' ? undefined : found;
    });
    if (record.status !== 'success') throw failure(method, record.error_info);
    // The result is XML-RPC text, whichever protocol started the task.
    return /OpaqueRef:[\w-]+/.exec(record.result)?.[0] ?? '';
  };

  /** If this fails, the host removes the task later by itself. */
  const destroyTask = async (task: string): Promise<void> => {
    using limit = deadline('destroy a task', logoutTimeoutMs);
    await call('task.destroy', [task], limit.signal).catch(() => undefined);
  };

  const checkStatus = (path: string, status: number | undefined): void => {
    if (status === 200) return;
    if (status === 401) throw sessionExpired();
    const reason = status === 302 ? 'the storage is not attached to this host' : `HTTP status ${status}`;
    throw new ShoalError('UNREACHABLE', `XenServer refused ${path.split('?')[0]}: ${reason}`);
  };

  return {
    call,
    async task(method, params, signal) {
      const task = await call<string>(`Async.${method}`, params, signal);
      return awaitTask(method, task, signal).finally(() => destroyTask(task));
    },
    thisHost: (signal) =>
      login.use(signal, (session) => post('session.get_this_host', [session, session], signal)),
    async transfer(asked, signal, read) {
      const task = await call<string>('task.create', ['shoal disk transfer', ''], signal);
      const path = `${asked.path}&task_id=${task}`;
      try {
        const result = await login.use(signal, (session) =>
          https.send({ ...asked, path, headers: { cookie: `session_id=${session}` } }, signal, (answer) => {
            checkStatus(path, answer.status);
            return read(answer);
          }),
        );
        // To the host, a connection that was cut is an I/O error like any other.
        await awaitTask('a disk transfer', task, signal).catch((error: ShoalError) => {
          throw error.code === 'CONFLICT' ? new ShoalError('UNREACHABLE', error.message) : error;
        });
        return result;
      } finally {
        await destroyTask(task);
      }
    },
    tunnel: (path, signal) =>
      login.use(signal, (session) =>
        https.upgrade(signal, async (socket) => {
          const headers = { host: https.authority, cookie: `session_id=${session}` };
          const outgoing = request({
            method: 'CONNECT',
            path,
            headers,
            createConnection: overConnection(socket),
          }).end();
          const [answer, , head] = (await once(outgoing, 'connect')) as [IncomingMessage, Duplex, Buffer];
          https.obeyPause(answer);
          checkStatus(path, answer.statusCode);
          if (head.length > 0) socket.unshift(head);
          return socket;
        }),
      ),
    close: login.close,
  };
};
