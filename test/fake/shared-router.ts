/**
 * `startApi` for a rig whose hosts all serve the same routes. Compiling a thousand paths costs more than most tests, so
 * the hosts share one router. Each has its own socket, and a request runs the handlers of the host that accepted it.
 * The limits on requests count over all hosts, and the router's deadlines never pass: test those with `startApi` of `http.ts`.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { httpServer } from '../../agent/http/http-server.ts';
import type { Http } from '../../agent/http/port.ts';
import { openHttp } from '../../agent/http/server.ts';
import { refuseInJson } from '../../agent/http/shape.ts';
import { fakeAuthenticate, fakeRuntime } from './http.ts';
import { steadyClock, steadyTimers } from './steady-time.ts';

const currentHost = new AsyncLocalStorage();

/** The router sees no long turn of the event loop, so one test's load does not space out another's simultaneous requests. */
const clock = { wallMs: steadyClock.wallMs, monotonicMs: () => 0 };

const namesOf = (routes): string => routes.map(({ route }) => route.name).join();

const openRouter = async ({ routes, rawHandlers, shapes }) => {
  let dispatch: Parameters<typeof httpServer>[1];
  const http = openHttp(
    {
      runtime: { ...fakeRuntime(), clock },
      authenticate: (token) => currentHost.getStore().authenticate(token),
      openServer(_settings, serve) {
        dispatch = serve;
        return { start: async () => ({}) };
      },
    },
    { listen: '127.0.0.1:0' },
  );
  for (const [api, shape] of shapes) http.shapeErrors(api, shape);
  for (const [index, { route }] of routes.entries())
    http.serve(route, (request) => currentHost.getStore().routes[index].handler(request));
  for (const prefix of rawHandlers.keys())
    http.serveRaw(prefix, (request) => currentHost.getStore().rawHandlers.get(prefix)(request));
  await http.start();
  return { dispatch, names: namesOf(routes) };
};

export const sharedRouter = () => {
  let router: ReturnType<typeof openRouter> | undefined;
  return async (services: (http: Http) => void | Promise<void>) => {
    const host = { routes: [], rawHandlers: new Map(), shapes: new Map(), authenticate: fakeAuthenticate };
    const server = httpServer(
      { timers: steadyTimers },
      (raw, reply) => currentHost.run(host, dispatch, raw, reply),
      refuseInJson,
    );
    await services({
      serve: (route, handler) => void host.routes.push({ route, handler }),
      serveRaw: (prefix, handler) => void host.rawHandlers.set(prefix, handler),
      serveUpgrade: server.serveUpgrade,
      shapeErrors: (api, shape) => void host.shapes.set(api, shape),
      setAuthenticate: (authenticate) => void Object.assign(host, { authenticate }),
    });
    router ??= openRouter(host);
    const { dispatch, names } = await router;
    if (namesOf(host.routes) !== names)
      throw new Error('Hosts that share a router must serve the same routes');
    const { url } = await server.start({ host: '127.0.0.1', port: 0 });
    return { url, stop: () => server.stop() };
  };
};
