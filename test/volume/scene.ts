/** The cluster of `serve.ts` with one volume of 2 GiB, and short ways to set up and check its states. */
import { volumeKinds } from '../../agent/volume/model/collections.ts';
import { amend } from '../../agent/volume/model/job-outcomes.ts';
import { ShoalError } from '../../proto/error.ts';
import { caller, openCluster } from './serve.ts';

export const admin = { token: 'admin' };
export const other = { token: 'member:p2' };
export const labels = { name: 'db', description: 'rows', metadata: { a: '1' } };

export const openScene = async (t) => {
  const cluster = await openCluster(t);
  const { ok, call, store, service, glance, addHost } = cluster;
  const volume = await cluster.create('volume', { size: 2, ...labels });
  const { id } = volume;
  /** `expected` is the status, then a pattern for a part of the message. */
  const refuses = async (expected: string, ...request) => {
    const { status, body } = await call(...request);
    t.regex(
      `${status} ${Object.values(body ?? {})[0]?.message}`,
      new RegExp(`^${expected.replace(' ', ' .*')}`),
      JSON.stringify(request).slice(0, 200),
    );
  };
  return {
    ...cluster,
    id,
    volume,
    refuses,
    get: (path, options?) => ok('GET', path, undefined, options),
    remove: (path, options?) => ok('DELETE', path, undefined, options),
    perform: (action, options?) => ok('POST', `/volumes/${id}/action`, action, options),
    refusesAction: (expected, action, options?) =>
      refuses(expected, 'POST', `/volumes/${id}/action`, action, options),
    status: async () => (await cluster.show('volume', id)).status,
    addType: async (volume_type) => (await ok('POST', '/types', { volume_type }, admin)).volume_type,
    /** Changes a record behind the API's back. */
    set: (kind, target, changes) =>
      store.transact(target, (tx) =>
        amend(
          tx,
          volumeKinds.find((each) => each.kind === kind),
          target,
          changes,
        ),
      ),
    /** The journal's actions with this prefix, without it. */
    journaled: (prefix) =>
      cluster.swift.journal.events
        .filter(({ action }) => action.startsWith(prefix))
        .map(({ action }) => action.slice(prefix.length))
        .join(' '),
    async addImage(fields = {}) {
      const image = await glance.create(fields);
      await glance.upload(image.id, Buffer.alloc(512, 1));
      return glance.show(image.id);
    },
    async attachTo(serverId, target = id) {
      const attachment = await service.attachments.reserve(caller, target, {
        serverId,
        deleteOnTermination: false,
      });
      await service.attachments.attach(target, serverId, { device: '/dev/vdb', hostName: 'h1' });
      return attachment;
    },
    /** It accepts requests, and leaves their jobs waiting. */
    async idleHost() {
      const host = await addHost();
      await host.service.stop();
      return host;
    },
    brokenHost: (...operations) =>
      addHost({
        before(name) {
          if (operations.includes(name)) throw new ShoalError('BAD_REQUEST', 'broken');
        },
      }),
  };
};
