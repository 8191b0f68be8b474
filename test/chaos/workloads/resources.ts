/** API churn: resources of each service are created and deleted. What was accepted must also be finished after a fault. */
import { KiB } from '../../../proto/units.ts';
import { checkResources, type Resource } from '../check.ts';
import { contentOf } from '../content.ts';
import type { Rig } from '../rig.ts';
import { balancers } from './balancer.ts';
import { flavorRef, servers, uploadImage } from './guests.ts';
import type { Workload } from './workload.ts';

interface Kind {
  readonly path: string;
  readonly fields?: object;
  /** The statuses in which it may end. */
  readonly ends?: readonly string[];
  /** Default 6, which is within every quota. */
  readonly countMax?: number;
  readonly deleteQuery?: string;
}

const plainKinds: Record<string, Kind> = {
  user: { path: '/identity/v3/users' },
  network: { path: '/network/v2.0/networks', ends: ['ACTIVE'] },
  volume: { path: '/volume/v3/volumes', fields: { size: 1 }, ends: ['available'] },
  server_group: { path: '/compute/v2.1/os-server-groups', fields: { policies: ['affinity'] } },
  image: { path: '/image/v2/images', fields: { disk_format: 'raw', container_format: 'bare' } },
};

/** These create processes and kernel objects. The servers have nothing to boot, and so take little CPU. */
const networkedKinds = async (rig: Rig, networkId: string): Promise<Record<string, Kind>> => ({
  port: { path: '/network/v2.0/ports', fields: { network_id: networkId } },
  loadbalancer: {
    path: balancers,
    fields: { vip_network_id: networkId, listeners: [{ protocol: 'TCP', protocol_port: 80 }] },
    ends: ['ACTIVE'],
    countMax: 1,
    deleteQuery: '?cascade=true',
  },
  server: {
    path: servers,
    fields: {
      flavorRef,
      imageRef: await uploadImage(rig, 'raw', Buffer.alloc(64 * KiB)),
      networks: [{ uuid: networkId }],
    },
    ends: ['ACTIVE', 'ERROR'],
    countMax: 1,
  },
});

const prefix = 'churn-';
const imageOf = (name: string): Buffer => contentOf(name, 100 * KiB);

export const openResources = async (rig: Rig, pauseMs: number, networkId?: string): Promise<Workload> => {
  const { api } = rig;
  const kinds = { ...plainKinds, ...(networkId && (await networkedKinds(rig, networkId))) };
  const names = Object.keys(kinds);
  let made: (Resource & { kind: string; hasData?: boolean })[] = [];
  let serial = 0;
  const list = async (kind: string) =>
    (await api.call('GET', `${kinds[kind].path}?limit=1000`))[`${kind}s`].filter(({ name }) =>
      name?.startsWith(prefix),
    );
  const deletePath = (kind: string, id: string): string =>
    `${kinds[kind].path}/${id}${kinds[kind].deleteQuery ?? ''}`;

  const create = async (kind: string): Promise<boolean> => {
    const { path } = kinds[kind];
    const name = `${prefix}${kind}-${serial}`;
    const fields = { name, ...kinds[kind].fields };
    const { outcome, body } = await api.attempt('POST', path, kind === 'image' ? fields : { [kind]: fields });
    if (outcome !== 'ok') return false;
    const { id } = body[kind] ?? body;
    const hasData =
      kind === 'image' && (await api.attempt('PUT', `${path}/${id}/file`, imageOf(name))).outcome === 'ok';
    made.push({ kind, id, name, hasData, expected: 'present' });
    return true;
  };
  const remove = async (resource: (typeof made)[number]): Promise<boolean> => {
    const { outcome } = await api.attempt('DELETE', deletePath(resource.kind, resource.id));
    if (outcome !== 'failed') resource.expected = outcome === 'ok' ? 'absent' : 'either';
    return outcome === 'ok';
  };
  const ofKind = (kind: string) => made.filter((each) => each.kind === kind);
  const present = (kind: string) => ofKind(kind).filter(({ expected }) => expected === 'present');

  const verifyKind = async (kind: string): Promise<void> => {
    const { path, ends } = kinds[kind];
    // An accepted deletion takes a while. A loss is final, so it ends the wait.
    await api.waitFor(`each deleted ${kind} is gone`, async (note) => {
      const { lost, undeleted } = checkResources(ofKind(kind), await list(kind));
      if (lost.length > 0) throw new Error(`lost: ${lost.join(', ')}`);
      note(undeleted.join(', '));
      return undeleted.length === 0;
    });
    for (const { id, name, hasData } of present(kind)) {
      if (hasData && !imageOf(name).equals(await api.call('GET', `${path}/${id}/file`)))
        throw new Error(`${name} has other bytes than were uploaded`);
      if (ends)
        await api.waitFor(`${name} (${id}) is ${ends.join(' or ')}`, async (note) => {
          const { provisioning_status, status = provisioning_status } = (
            await api.call('GET', `${path}/${id}`)
          )[kind];
          note(status);
          return ends.includes(status);
        });
    }
  };

  return {
    name: 'API changes',
    pauseMs,
    async step() {
      const kind = names[serial++ % names.length];
      const existing = present(kind);
      return Number(
        await (existing.length < (kinds[kind].countMax ?? 6) ? create(kind) : remove(existing[0])),
      );
    },
    async verify() {
      for (const kind of names) await rig.check('API changes', () => verifyKind(kind));
    },
    /** By the lists, which also have what was created without an answer. */
    async clear() {
      made = [];
      for (const kind of names)
        await Promise.all((await list(kind)).map(({ id }) => api.remove(deletePath(kind, id))));
    },
  };
};
