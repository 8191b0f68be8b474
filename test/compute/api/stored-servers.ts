/** One host of `cloud.ts` whose reconcilers and wall clock stand still, so that a record stays as a test or a request left it. */
import { indexPartition } from '../../../agent/compute/record/records.ts';
import { formatsAt } from '../../../agent/membership/formats.ts';
import { fakeRuntime } from '../../fake/http.ts';
import { clientOf } from '../calls.ts';
import { startCloud } from '../cloud.ts';
import { aServer } from '../samples.ts';

export const nowMs = Date.UTC(2026, 2, 10);
export const nowText = '2026-03-10T00:00:00.000000';
export const uuidOf = (digit) => 'xxxxxxxx-xxxx-4xxx-8xxx-xxxxxxxxxxxx'.replaceAll('x', digit);

export const aVolumeDisk = (volumeId, changes = {}) => ({
  id: `disk-${volumeId}`,
  role: 'data',
  storage: 'volume',
  state: 'attached',
  sizeBytes: 2 ** 30,
  volumeId,
  attachmentId: `attachment-${volumeId}`,
  device: '/dev/vdb',
  deleteOnTermination: false,
  ...changes,
});

/** The fields that `view` has and `other` lacks. */
export const beyond = (view, other) =>
  Object.fromEntries(Object.entries(view).filter(([name]) => !(name in other)));

/** An answer as its status and the message of its error. */
export const refusalOf = ({ status, body }) => `${status} ${Object.values(body)[0]?.message}`;

export const withStoredServers = async (t, options = {}) => {
  const cloud = await startCloud(t);
  const real = fakeRuntime();
  const runtime = { ...real, clock: { ...real.clock, wallMs: () => nowMs } };
  let level = Infinity;
  const formats = formatsAt(() => level);
  const pokes = [];
  const through = (part, name) =>
    name === 'rpc' ? { ...part, notify: (_to, _method, body) => void pokes.push(body.serverId) } : part;
  const host = await cloud.addHost('one', { isIdle: true, runtime, formats, through, ...options });
  const admin = (minor = 93) => clientOf(host, minor, 'admin');
  const user = (minor = 93, project = 'p1') => clientOf(host, minor, `member:${project}`);
  return {
    cloud,
    host,
    runtime,
    formats,
    pokes,
    admin,
    user,
    setLevel(next) {
      level = next;
    },
    record: (id) => cloud.records.servers.get('p1', id),
    /** Stores an active server on the host. */
    async store(changes = {}) {
      const active = { host: host.id, vmState: 'active', taskState: null, launchedAtMs: 2_000 };
      const image = { id: cloud.image.id, name: 'guest' };
      const server = aServer({ ...active, image, userId: 'u-p1', macAddress: null, ...changes });
      const { id, projectId } = server;
      await cloud.records.servers.change(projectId, id, () => server);
      await cloud.records.index.put(indexPartition(id), id, { projectId });
      if (server.host) await cloud.records.byHost.put(server.host, id, { projectId });
      return server;
    },
    /** The events since the last call, each as action, target and detail. */
    journal: () =>
      cloud.events
        .splice(0)
        .map(({ action, target, detail }) =>
          JSON.parse(JSON.stringify([action, target, detail].filter(Boolean))),
        ),
    /** The fields that this microversion added to a part of an admin's answer. */
    addedIn: async (minor, path, partOf = (body) => [Object.values(body)[0]].flat()[0]) =>
      beyond(partOf(await admin(minor).get(path)), partOf(await admin(minor - 1).get(path))),
    /** Each case is a status or a pattern for `refusalOf`, the request, and its body. */
    async answers(client, ...cases) {
      for (const [expected, request, body] of cases) {
        const answer = await client.call(...request.split(/ (.*)/, 2), body);
        const what = `${request} ${JSON.stringify(body)?.slice(0, 200)}: ${answer.text.slice(0, 200)}`;
        if (typeof expected === 'number') t.is(answer.status, expected, what);
        else t.regex(refusalOf(answer), expected, what);
      }
    },
  };
};

export const withActions = async (t) => {
  const rig = await withStoredServers(t);
  /** Each action gets a server of its own. */
  const act = async (action, changes = {}, client = rig.user()) => {
    const { id } = await rig.store(changes);
    const answer = await client.call('POST', `/servers/${id}/action`, action);
    return {
      ...answer,
      id,
      server: await rig.record(id),
      boot: await rig.cloud.records.boots.get(id, 'boot'),
    };
  };
  const refuses = async (pattern, ...request) =>
    t.regex(refusalOf(await act(...request)), pattern, JSON.stringify(request[0]));
  const imageWith = async (properties, fields = {}) =>
    (await rig.cloud.addImage({ properties, ...fields }, Buffer.from('x'))).id;
  return { ...rig, act, refuses, imageWith };
};

export const onVolume = { image: { id: '', name: null }, disks: [aVolumeDisk('v', { role: 'root' })] };
