/** One whole agent in this process, with the fake hypervisor, and a caller of every kind. */

import { hash } from 'node:crypto';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parse } from 'yaml';
import { initHost } from '../../agent/compose/host.ts';
import type { Machine } from '../../agent/compose/machine.ts';
import { systemMachine } from '../../agent/compose/system-machine.ts';
import { startAgent } from '../../agent/compose.ts';
import { openPasswords } from '../../agent/identity/password.ts';
import { systemRuntime } from '../../agent/runtime/system/runtime.ts';
import { fakeComputeSystem } from '../fake/compute-system.ts';
import { exchange } from '../fake/exchange.ts';
import { fakeNetwork } from '../fake/network.ts';
import { recordingRuntime } from '../peer/cluster.ts';
import { takePorts } from '../ports.ts';
import { until } from '../until.ts';
import { signed } from './signed.ts';

/** Programming the kernel for each port, and real password hashes, would take most of the test's time. */
const machine: Machine = {
  ...systemMachine,
  network: fakeNetwork(systemMachine.files, '127.0.0.1'),
  programs: {
    ...systemMachine.programs,
    openPasswords: () => openPasswords({ memoryCost: 8, timeCost: 1, parallelism: 1 }),
  },
  hypervisor: fakeComputeSystem,
};

export const startCloud = async () => {
  const data = await mkdtemp(join(tmpdir(), 'shoal-authority-'));
  await initHost(
    recordingRuntime(),
    { data, address: '127.0.0.1', port: String(await takePorts(10)) },
    'shoal',
  );
  const log = [];
  const runtime = systemRuntime({ level: 'debug', destination: { write: (line) => log.push(line) } });
  const agent = await startAgent({ runtime, machine }, data);
  await until('the agent is ready', async () => (await fetch(`${agent.apiUrl}/cluster/v1/ready`)).ok);
  const { s3Url } = await (await fetch(`${agent.apiUrl}/cluster/v1/endpoints`)).json();

  /** A path that starts with `s3:` goes to S3's port, signed with the caller's key. */
  const send = (caller, method, path, body?, more = {}) => {
    const text = typeof body === 'string' ? body : (JSON.stringify(body) ?? '');
    if (path.startsWith('s3:')) {
      const url = new URL(s3Url + path.slice(3));
      const headers = { ...(text && { 'content-md5': hash('md5', text, 'base64') }), ...more };
      return exchange(
        url,
        method,
        caller.key ? signed(caller.key, method, url, text)(headers) : headers,
        text,
      );
    }
    const headers = {
      ...(caller.token && { 'x-auth-token': caller.token }),
      ...(body !== undefined && {
        'content-type': typeof body === 'string' ? 'application/octet-stream' : 'application/json',
      }),
      'openstack-api-version': 'compute 2.93, volume 3.71',
      ...more,
    };
    return exchange(agent.apiUrl + path, method, headers, text);
  };
  const must = async (caller, method, path, body?, headers?) => {
    const answer = await send(caller, method, path, body, headers);
    if (answer.status >= 300) throw new Error(`${method} ${path}: ${answer.status} ${answer.text}`);
    return answer.text.startsWith('{') ? JSON.parse(answer.text) : answer;
  };
  const logIn = async (method, proof, scope?) => {
    const auth = { identity: { methods: [method], [method]: proof }, scope };
    const { headers, text } = await send({}, 'POST', '/identity/v3/auth/tokens?nocatalog', { auth });
    const { user, project } = JSON.parse(text).token;
    return { token: headers.get('x-subject-token'), user: user.id, project: project?.id };
  };
  const { password } = parse(await readFile(join(data, 'clouds.yaml'), 'utf8')).clouds.shoal.auth;
  const named = { name: 'admin', domain: { id: 'default' } };
  const admin = await logIn('password', { user: { ...named, password } }, { project: named });
  const stop = async () => {
    await agent.stop();
    await rm(data, { recursive: true });
  };
  return { agent, send, must, logIn, admin, password, log, stop };
};

/** The victim project and the stranger's share a domain, which `manager` and `domainAdmin` run. */
export const addCallers = async ({ must, logIn, admin }) => {
  const make = async (kind, fields) =>
    (await must(admin, 'POST', `/identity/v3/${kind}s`, { [kind]: fields }))[kind].id;
  const roleId = async (name) => (await must(admin, 'GET', `/identity/v3/roles?name=${name}`)).roles[0].id;
  const [domain, farDomain] = [await make('domain', { name: 'near' }), await make('domain', { name: 'far' })];
  const project = await make('project', { name: 'victim', domain_id: domain });
  const otherProject = await make('project', { name: 'other', domain_id: domain });

  /** Anyone can store a key for any project. It has its user's roles there, so those without any name the victim. */
  const withKey = async (caller, name, owner = caller, bounds = {}) => {
    const key = { access: `key${name}`, secret: `secret-of-${name}` };
    const credential = {
      type: 'ec2',
      blob: JSON.stringify({ ...key, ...bounds }),
      project_id: caller.project ?? project,
    };
    await must(owner, 'POST', '/identity/v3/credentials', { credential });
    return { ...caller, key };
  };
  const add = async (name, role, kind, id?) => {
    const user = await make('user', { name, password: name, domain_id: id === farDomain ? id : domain });
    await must(
      admin,
      'PUT',
      `/identity/v3/${id ? `${kind}s/${id}` : kind}/users/${user}/roles/${await roleId(role)}`,
    );
    return withKey(
      await logIn(
        'password',
        { user: { id: user, password: name } },
        { [kind]: id ? { id } : { all: true } },
      ),
      name,
    );
  };
  const member = await add('member', 'member', 'project', project);
  const addApplication = async (name, fields = {}) => {
    const path = `/identity/v3/users/${member.user}/application_credentials`;
    const { id, secret } = (await must(member, 'POST', path, { application_credential: { name, ...fields } }))
      .application_credential;
    return withKey(await logIn('application_credential', { id, secret }), name, member, { app_cred_id: id });
  };
  const callers = {
    anonymous: {},
    member,
    reader: await add('reader', 'reader', 'project', project),
    stranger: await add('stranger', 'member', 'project', otherProject),
    manager: await add('manager', 'manager', 'domain', domain),
    domainAdmin: await add('domainAdmin', 'admin', 'domain', domain),
    farAdmin: await add('farAdmin', 'admin', 'domain', farDomain),
    auditor: await add('auditor', 'auditor', 'project', admin.project),
    operator: await add('operator', 'operator', 'project', admin.project),
    systemReader: await add('systemReader', 'reader', 'system'),
    restricted: await addApplication('restricted'),
    ruled: await addApplication('ruled', {
      access_rules: [{ service: 'compute', method: 'GET', path: '/nothing' }],
    }),
    admin: await withKey(admin, 'admin'),
  };
  return { callers, addCaller: add, domain, memberRole: await roleId('member') };
};
