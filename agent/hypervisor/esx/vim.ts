/** A session with the vSphere API of one ESXi host: calls, properties, tasks and datastore files. */
import { once } from 'node:events';
import type { Duplex } from 'node:stream';
import { createWebSocketStream, WebSocket } from 'ws';
import { ShoalError } from '../../../proto/error.ts';
import { overConnection } from '../../base/node-http.ts';
import { childOf, childrenOf, textOf, type XmlNode } from '../../object/s3/xml-reader.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { type HttpsAnswer, type HttpsRequest, openHttps, readText } from '../remote/https.ts';
import { openLogin, sessionExpired } from '../remote/login.ts';
import type { EsxSettings } from '../remote/settings.ts';
import { pollTask, taskDeadline } from '../remote/timeouts.ts';
import { encodeCall, type Fields, faultOf, ignoreFault, parseAnswer, Ref, refOf, typeOf } from './soap.ts';

/** A field of ServiceContent. */
type Service = 'rootFolder' | 'fileManager';

export interface Found {
  readonly ref: Ref;
  /** By path. One that is unset is absent. */
  readonly properties: ReadonlyMap<string, XmlNode>;
}

export interface Vim {
  service(name: Service, signal: AbortSignal): Promise<Ref>;
  call(method: string, target: Ref, args: Fields, signal: AbortSignal): Promise<XmlNode | undefined>;
  /** Runs a method whose name ends in `_Task` to its end, and returns its result. */
  task(method: string, target: Ref, args: Fields, signal: AbortSignal): Promise<XmlNode | undefined>;
  read(target: Ref, paths: readonly string[], signal: AbortSignal): Promise<Found['properties']>;
  /** Reads the objects of a type that the property `link` of `parent` lists. */
  readLinked(
    parent: Ref,
    link: string,
    type: string,
    paths: readonly string[],
    signal: AbortSignal,
  ): Promise<Found[]>;
  /** `path` is relative to the datastore. `read` gets a success, or 404 unless the method is PUT. */
  file<T>(asked: HttpsRequest, signal: AbortSignal, read: (answer: HttpsAnswer) => Promise<T>): Promise<T>;
  /** The RFB stream that a WebMKS ticket opens. */
  openTicket(ticket: string, signal: AbortSignal): Promise<Duplex>;
  close(): Promise<void>;
}

interface Session {
  readonly cookie: string;
  readonly content: XmlNode;
}

/** The oldest version with all that the driver uses. Newer hosts still speak it. */
const soapAction = '"urn:vim25/6.5"';
const objectsPerPage = 200;

const foundOf = (object: XmlNode): Found => {
  // A host reports an expired session in this way too, with status 200.
  for (const missing of childrenOf(object, 'missingSet')) {
    const wrapper = childOf(missing, 'fault');
    throw faultOf(`to read ${textOf(missing, 'path')}`, typeOf(wrapper && childOf(wrapper, 'fault')));
  }
  const properties = childrenOf(object, 'propSet').flatMap((property) => {
    const value = childOf(property, 'val');
    return value ? [[textOf(property, 'name') ?? '', value] as const] : [];
  });
  return { ref: refOf(childOf(object, 'obj')), properties: new Map(properties) };
};

export const openVim = (runtime: Runtime, settings: EsxSettings): Vim => {
  const https = openHttps(runtime, settings);

  const post = (
    cookie: string,
    [method, target, args]: readonly [string, Ref, Fields],
    signal: AbortSignal,
  ): Promise<{ readonly value: XmlNode | undefined; readonly newCookie: string }> => {
    const headers = {
      'content-type': 'text/xml; charset=utf-8',
      soapaction: soapAction,
      ...(cookie && { cookie }),
    };
    const body = encodeCall(method, target, args);
    return https.send({ method: 'POST', path: '/sdk', headers, body }, signal, async (answer) => ({
      value: parseAnswer(method, await readText(answer)),
      newCookie: /vmware_soap_session=[^;]*/.exec(String(answer.headers['set-cookie']))?.[0] ?? cookie,
    }));
  };

  const login = openLogin<Session>(runtime, settings, {
    async logIn(password, signal) {
      const instance = new Ref('ServiceInstance', 'ServiceInstance');
      const { value: content, newCookie } = await post('', ['RetrieveServiceContent', instance, {}], signal);
      const about = content && childOf(content, 'about');
      if (!about || textOf(about, 'apiType') !== 'HostAgent')
        throw new ShoalError(
          'UNREACHABLE',
          `Cannot use ${settings.address}: expected an ESXi host, not a vCenter`,
        );
      const manager = refOf(childOf(content, 'sessionManager'));
      const answer = await post(
        newCookie,
        ['Login', manager, { userName: settings.username, password }],
        signal,
      ).catch(ignoreFault('InvalidLogin'));
      return answer && { cookie: answer.newCookie, content };
    },
    logOut: ({ cookie, content }, signal) =>
      post(cookie, ['Logout', refOf(childOf(content, 'sessionManager')), {}], signal),
  });

  const call: Vim['call'] = (method, target, args, signal) =>
    login.use(signal, async ({ cookie }) => (await post(cookie, [method, target, args], signal)).value);

  /** The filter must select at least the object that it starts from. */
  const retrieve = (specSet: Fields, signal: AbortSignal): Promise<Found[]> =>
    login.use(signal, async ({ cookie, content }) => {
      const collector = refOf(childOf(content, 'propertyCollector'));
      const found: Found[] = [];
      let next: [string, Ref, Fields] = [
        'RetrievePropertiesEx',
        collector,
        { specSet, options: { maxObjects: objectsPerPage } },
      ];
      for (;;) {
        const { value: page } = await post(cookie, next, signal);
        // Some hosts answer an expired session with an empty result, which must not be read as "no such VM".
        if (!page) throw sessionExpired();
        found.push(...childrenOf(page, 'objects').map(foundOf));
        const token = textOf(page, 'token');
        if (!token) return found;
        next = ['ContinueRetrievePropertiesEx', collector, { token }];
      }
    });

  const read: Vim['read'] = async (target, pathSet, signal) => {
    const [found] = await retrieve(
      { propSet: { type: target.type, pathSet }, objectSet: { obj: target } },
      signal,
    );
    return found?.properties ?? new Map();
  };

  return {
    service: (name, signal) => login.use(signal, async ({ content }) => refOf(childOf(content, name))),
    call,
    read,
    async readLinked(parent, link, type, pathSet, signal) {
      const propSet = [
        { type: parent.type, pathSet: 'name' },
        { type, pathSet },
      ];
      const selectSet = { $type: 'TraversalSpec', type: parent.type, path: link, skip: false };
      const found = await retrieve({ propSet, objectSet: { obj: parent, skip: false, selectSet } }, signal);
      return found.filter(({ ref }) => ref.type === type);
    },
    async task(method, target, args, signal) {
      using limit = taskDeadline(runtime.timers, settings, `finish ${method}`, signal);
      const task = refOf(await call(method, target, args, limit.signal));
      const info = await pollTask(runtime.timers, limit.signal, async () => {
        const found = (await read(task, ['info'], limit.signal)).get('info');
        return found && ['success', 'error'].includes(textOf(found, 'state') ?? '') ? found : undefined;
      });
      const error = childOf(info, 'error');
      if (error) throw faultOf(method, typeOf(childOf(error, 'fault')), textOf(error, 'localizedMessage'));
      return childOf(info, 'result');
    },
    file: (asked, signal, readAnswer) =>
      login.use(signal, ({ cookie }) => {
        const path = `/folder/${asked.path}?dcPath=ha-datacenter&dsName=${encodeURIComponent(settings.datastore)}`;
        return https.send({ ...asked, path, headers: { ...asked.headers, cookie } }, signal, (answer) => {
          const { status } = answer;
          if (status === 401) throw sessionExpired();
          if (status < 300 || (status === 404 && asked.method !== 'PUT')) return readAnswer(answer);
          const message = `ESX refused ${asked.method} of ${asked.path}: HTTP status ${status}`;
          throw new ShoalError(status >= 500 ? 'UNREACHABLE' : 'CONFLICT', message);
        });
      }),
    openTicket: (ticket, signal) =>
      https.upgrade(signal, async (socket) => {
        const url = `wss://${https.authority}/ticket/${encodeURIComponent(ticket)}`;
        const webSocket = new WebSocket(url, 'binary', { createConnection: overConnection(socket) });
        const stream = createWebSocketStream(webSocket).on('error', () => undefined);
        const refused = once(webSocket, 'unexpected-response').then(([, answer]) => {
          https.obeyPause(answer);
          throw new Error(`it refused the console with HTTP status ${answer.statusCode}`);
        });
        await Promise.race([once(webSocket, 'open'), refused]);
        return stream;
      }),
    close: login.close,
  };
};
