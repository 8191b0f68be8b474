/**
 * TLS in front of vcsim, and the ways of a real host that vcsim lacks: sessions that expire and that datastore files
 * need, tasks that take time or fail, guests without VMware Tools, and a WebMKS endpoint that only greets.
 */
import { randomUUID } from 'node:crypto';
import { request as forward } from 'node:http';
import { createServer } from 'node:https';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { WebSocketServer } from 'ws';

const envelope = (method: string, inner: string) =>
  `<e:Envelope xmlns:e="http://schemas.xmlsoap.org/soap/envelope/" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance">
<e:Body><${method}Response xmlns="urn:vim25">${inner}</${method}Response></e:Body></e:Envelope>`;

const properties = (inner: string) =>
  envelope(
    'RetrievePropertiesEx',
    `<returnval><objects><obj type="Task">task</obj>${inner}</objects></returnval>`,
  );
const taskInfo = (inner: string) =>
  properties(`<propSet><name>info</name><val xsi:type="TaskInfo">${inner}</val></propSet>`);

/** Hosts have both ways of answering a property read without a session. */
const expiredAnswers = [
  envelope('RetrievePropertiesEx', ''),
  properties('<missingSet><path>name</path><fault><fault xsi:type="NotAuthenticated"/></fault></missingSet>'),
];
const noTools = `<e:Envelope><e:Body><e:Fault><faultstring>VMware Tools is not running</faultstring>
<detail><ToolsUnavailableFault xsi:type="ToolsUnavailable"/></detail></e:Fault></e:Body></e:Envelope>`;
/** The tasks that fail, by their ids. */
const failures = {
  fail: ['InsufficientMemoryResourcesFault', 'Not enough memory'],
  oddMemory: ['GenericVmConfigFault', 'Memory (RAM) size is invalid.'],
  manyCpus: ['NotEnoughCpus', 'Virtual machine requires more CPUs than the host hardware provides.'],
};
const taskAnswer = (method: string, task: string) =>
  envelope(method, `<returnval type="Task">${task}</returnval>`);

/** `refresh` is that of vcsim.go. */
export const openFront = (tls: object, port: number, refresh: () => Promise<string[]>) => {
  const state = {
    requests: new Set<string>(),
    sessions: new Set<string>(),
    secrets: [] as string[],
    starts: { mode: 'work', hung: 0 },
    loginAttempts: 0,
    hasTools: true,
  };
  const seenTasks = new Set<string>();
  let expiredCount = 0;

  /** Undefined: vcsim answers. */
  const ownAnswer = async (body: string, isLoggedIn: boolean): Promise<string | undefined> => {
    const method = /Body><(\w+)/.exec(body)?.[1];
    const task = /<obj type="Task">([^<]+)/.exec(body)?.[1];
    if (method === 'Login') state.loginAttempts++;
    if (!isLoggedIn)
      return method === 'RetrievePropertiesEx' ? expiredAnswers[expiredCount++ % 2] : undefined;
    if (method === 'PowerOnVM_Task' && state.starts.mode !== 'work') {
      if (state.starts.mode === 'hang') state.starts.hung++;
      return taskAnswer(method, state.starts.mode);
    }
    if (Number(/<memoryMB>(\d+)/.exec(body)?.[1] ?? 0) % 4 > 0) return taskAnswer(method, 'oddMemory');
    if (method === 'PowerOnVM_Task' && (await refresh()).some((vm) => body.includes(`>${vm}<`)))
      return taskAnswer(method, 'manyCpus');
    if (/quickStats|freeSpace/.test(body)) await refresh();
    if (method === 'ShutdownGuest' && !state.hasTools) return noTools;
    if (method === 'AcquireTicket') {
      state.secrets.push(randomUUID());
      return envelope(method, `<returnval><ticket>${state.secrets.at(-1)}</ticket></returnval>`);
    }
    if (task in failures) {
      const [fault, message] = failures[task];
      const error = `<fault xsi:type="${fault}"/><localizedMessage>${message}</localizedMessage>`;
      return taskInfo(`<state>error</state><error>${error}</error>`);
    }
    if (!task || (task !== 'hang' && seenTasks.has(task))) return undefined;
    seenTasks.add(task);
    return taskInfo('<state>running</state>');
  };

  const server = createServer(tls, async (request, response) => {
    const { cookie, ...anonymous } = request.headers;
    const isLoggedIn = state.sessions.has(cookie);
    const isCall = request.url === '/sdk';
    if (!isCall && !isLoggedIn) return void response.writeHead(401).end();
    const body = isCall ? await text(request).catch(() => '') : '';
    if (body) state.requests.add(body);
    const answer = body && (await ownAnswer(body, isLoggedIn));
    if (answer) return void response.end(answer);
    const headers = isLoggedIn ? request.headers : anonymous;
    const options = {
      host: '127.0.0.1',
      port,
      method: request.method,
      path: request.url,
      headers,
      agent: false,
    };
    const outgoing = forward(options, (incoming) => {
      const session = incoming.headers['set-cookie']?.[0].split(';')[0];
      if (session) state.secrets.push(session.split('=')[1]);
      if (session) state.sessions.add(session);
      pipeline(incoming, response.writeHead(incoming.statusCode, incoming.headers)).catch(() => undefined);
    });
    pipeline(isCall ? [body] : request, outgoing).catch(() => response.destroy());
  });
  new WebSocketServer({
    server,
    verifyClient: ({ req }) => state.secrets.includes(req.url.replace('/ticket/', '')),
  }).on('connection', (socket) => socket.on('error', () => undefined).send(Buffer.from('RFB 003.008\n')));
  return { server, state };
};
