/** Logs in to a cloud, and gives the shared client a transport that renews its token and survives a host. */

import { join } from 'node:path';
import { openServices } from '../proto/client/client.ts';
import { codeOf, messageOf } from '../proto/client/error-message.ts';
import type { Answer, ProjectServices, Service, Transport } from '../proto/client/port.ts';
import { hasCode, ShoalError } from '../proto/error.ts';
import { staffRoleIn } from '../proto/rest/identity/staff-roles.ts';
import { type Cloud, type CloudChoice, chosenHost, mayExist, readCloud } from './cloud/clouds.ts';
import { type Hosts, openHosts } from './cloud/failover.ts';
import { type HostLogin, openHostLogin } from './cloud/host-login.ts';
import { logInWithPasscode } from './cloud/passcode.ts';
import { type TlsOptions, tlsOptionsOf } from './cloud/transport.ts';

export interface Client extends ProjectServices {
  /** Of the host in use, which changes when that host fails. */
  readonly origin: string;
  /** For connections beside `fetch`, such as WebSockets. */
  tlsOptions(): TlsOptions;
  readonly userId: string;
  readonly userName: string;
  readonly isAdmin: boolean;
  /** An auditor or operator, who sees all projects. */
  readonly isStaff?: boolean;
  /** Set when an admin creates resources for `projectId` with a token of another project. Requests must then name it. */
  readonly ownerId?: string;
  /** Logs in to another of the user's projects, with the token. */
  inProject(projectId: string): Promise<Client>;
}

/** Those that the commands are written for. */
const microversions = { compute: '2.93', volume: '3.66' };

/** Every release serves the oldest microversion, and scripts rely on its form of a server. */
export const baseCompute = (api: Client): Service<'compute'> => api.compute.at(undefined);

const refused = async (action: string, response: Response): Promise<ShoalError> => {
  const message = messageOf(await response.text());
  const code = codeOf(response.status);
  return new ShoalError(code, message || `${action} was answered with status ${response.status}`);
};

const send = async (hosts: Hosts, ...request: Parameters<Hosts['send']>): Promise<Response> => {
  const response = await hosts.send(...request);
  if (!response.ok) throw await refused(request[0], response);
  return response;
};

interface LoggedIn extends Pick<Client, 'projectId' | 'userId' | 'userName' | 'isAdmin' | 'isStaff'> {
  readonly token: string;
  /** On this process's clock, because the cloud's may differ. */
  readonly renewAtMs: number;
}

/** A command may connect several times, and asks for a code once. */
const passcodeLogins = new Map<string, LoggedIn>();
const loginKey = ({ authUrl, auth, totp }: Cloud): string => JSON.stringify([authUrl, auth, totp]);

const logIn = async (hosts: Hosts, cloud: Cloud, auth: object, hasPasscode: boolean): Promise<LoggedIn> => {
  const base = cloud.authUrl.endsWith('/v3') ? cloud.authUrl : `${cloud.authUrl}/v3`;
  const init = {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ auth }),
  };
  // A second login does no harm, and a one-time code is good for it too.
  const response = await send(hosts, 'log in', `${new URL(base).pathname}/auth/tokens`, init, true);
  const token = response.headers.get('x-subject-token');
  const answer = (await response.json()) as Partial<Answer<'identity', 'POST /auth/tokens'>>;
  if (token === null)
    throw new ShoalError('NOT_AUTHENTICATED', `Cannot log in at ${base}: the answer has no token`);
  const { project, user, roles = [], issued_at = '', expires_at = '' } = answer.token ?? {};
  // A login that needs the user is put off for as long as possible.
  const usedShare = hasPasscode ? 0.98 : 0.5;
  const renewAtMs = performance.now() + (Date.parse(expires_at) - Date.parse(issued_at)) * usedShare;
  const login = {
    ...{ token, renewAtMs, projectId: project?.id ?? '', userId: user?.id ?? '', userName: user?.name ?? '' },
    isAdmin: roles.some(({ name }) => name === 'admin') && answer.token?.is_admin_project !== false,
    isStaff: staffRoleIn(answer.token ?? {}) !== undefined,
  };
  if (hasPasscode) passcodeLogins.set(loginKey(cloud), login);
  return login;
};

const currentLogin = async (hosts: Hosts, cloud: Cloud): Promise<LoggedIn> => {
  const kept = passcodeLogins.get(loginKey(cloud));
  if (kept && performance.now() <= kept.renewAtMs) return kept;
  return logInWithPasscode(cloud, kept !== undefined, (auth, hasPasscode) =>
    logIn(hosts, cloud, auth, hasPasscode),
  ).catch((cause: unknown) => {
    // Keystone answers 404 to a token that has ended.
    if (!cloud.isFromLogin || !hasCode(cause, 'NOT_FOUND')) throw cause;
    throw new ShoalError('NOT_AUTHENTICATED', 'Your login has ended. Run "shoal login" again', { cause });
  });
};

/** `loginFor` logs in to another project, where exchanging the token is not the way. */
const openClient = async (
  hosts: Hosts,
  cloud: Cloud,
  newLogin: () => Promise<LoggedIn>,
  loginFor?: (projectId: string) => Promise<LoggedIn>,
): Promise<Client> => {
  let login = await newLogin();
  let renewal: Promise<LoggedIn> | undefined;
  const { projectId, userId, userName, isAdmin, isStaff = false } = login;

  /** A long transfer or wait outlasts its token. */
  const freshToken = async (): Promise<string> => {
    if (performance.now() > login.renewAtMs) {
      renewal ??= newLogin().finally(() => {
        renewal = undefined;
      });
      login = await renewal;
    }
    return login.token;
  };

  const transport: Transport = async ({ method, path, headers, body, signal, isRepeatable }) => {
    const init = {
      method,
      headers: { 'x-auth-token': await freshToken(), ...headers },
      ...(body !== undefined && { body, duplex: 'half' }),
      ...(signal && { signal }),
    };
    return send(hosts, `${method} ${path.split('?')[0]}`, path, init as RequestInit, isRepeatable);
  };

  return {
    ...openServices(transport, microversions),
    get origin() {
      return hosts.origin();
    },
    tlsOptions: () => tlsOptionsOf(cloud.tls),
    ...{ projectId, userId, userName, isAdmin, isStaff },
    inProject: (id) =>
      openClient(
        hosts,
        cloud,
        async () => {
          if (loginFor) return loginFor(id);
          const identity = { methods: ['token'], token: { id: await freshToken() } };
          return logIn(hosts, cloud, { identity, scope: { project: { id } } }, false);
        },
        loginFor,
      ),
  };
};

/** For the calls that come before a login. */
export const connectAnonymously = async (cloud: Cloud): Promise<Service<'identity'>> => {
  const hosts = await openHosts(cloud);
  const transport: Transport = ({ method, path, headers, body, isRepeatable }) =>
    send(hosts, 'log in', path, { method, headers, body } as RequestInit, isRepeatable);
  return openServices(transport, microversions).identity;
};

/** With the credentials in a file or in the environment. */
export const connectWithCredentials = async (choice: CloudChoice): Promise<Client> => {
  const cloud = readCloud(choice);
  const hosts = await openHosts(cloud);
  return openClient(hosts, cloud, () => currentLogin(hosts, cloud));
};

const connectOnHost = async ({ cloud, tokenFor }: HostLogin): Promise<Client> =>
  openClient(await openHosts(cloud), cloud, tokenFor, tokenFor);

export const connect = async (choice: CloudChoice): Promise<Client> => {
  const directory = chosenHost(choice);
  if (directory === undefined) return connectWithCredentials(choice);
  return openHostLogin(directory).then(connectOnHost, (error: unknown) =>
    // The host's own file also serves while its agent is down, or of an older release.
    !hasCode(error, 'BUSY') && mayExist(join(directory, 'clouds.yaml'))
      ? connectWithCredentials(choice)
      : Promise.reject(error),
  );
};
