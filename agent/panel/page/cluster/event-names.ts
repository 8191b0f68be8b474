/** Names for the ids that events contain. */
import { useRef } from 'preact/hooks';
import type { Event } from '../../../../proto/rest/cluster/event.ts';
import { type Api, cinder, compute, glance, keystone, neutron } from '../api.ts';
import { useLive } from '../ui/live.ts';
import { listHosts } from './host.ts';

export interface Known {
  readonly name: string;
  /** The first segment of its page's URL, if it has a page. */
  readonly page?: string | undefined;
}

interface Listed {
  readonly id: string;
  readonly name?: string | null;
  readonly floating_ip_address?: string;
  readonly cidr?: string;
}

type Source = () => Promise<(readonly [id: string, Known])[]>;

const source =
  (api: Api, collection: string, page?: string, query = {}): Source =>
  async () =>
    (await api.list<Listed>(`/${collection}`, collection.replace('-', '_'), query)).flatMap((each) => {
      const name = each.name || each.floating_ip_address || each.cidr;
      return name ? [[each.id, { name, page }] as const] : [];
    });

const everywhere = { all_tenants: true };

/** Each source, after the actions whose events may need it. */
const sources: readonly (readonly [RegExp, Source])[] = [
  [/./, async () => (await listHosts()).map(({ hostId, name }) => [hostId, { name, page: 'hosts' }])],
  [/./, source(keystone, 'projects', 'projects')],
  [/./, source(keystone, 'users', 'users')],
  [/^(role|grant|assignment)/, source(keystone, 'roles')],
  [/^(group|role|grant)/, source(keystone, 'groups')],
  [/^(server|volume|attachment)/, source(compute, 'servers', 'servers', everywhere)],
  [/^flavor/, source(compute, 'flavors', undefined, { is_public: 'none' })],
  [/^(image|server)/, source(glance, 'images', 'images', { visibility: 'all' })],
  [/volume|^snapshot|^backup/i, source(cinder, 'volumes', 'volumes', everywhere)],
  [/^snapshot/, source(cinder, 'snapshots', undefined, everywhere)],
  [/^backup/, source(cinder, 'backups', undefined, everywhere)],
  [/^network/, source(neutron, 'networks', 'networks')],
  [/^(subnet|router)/, source(neutron, 'subnets')],
  [/^router/, source(neutron, 'routers', 'routers')],
  [/^security_group/, source(neutron, 'security-groups', 'security-groups')],
  [/^floatingip/, source(neutron, 'floatingips')],
];

/** UUIDs, Keystone's ids and host ids. */
export const idPattern = /[0-9a-f]{8}(?:-?[0-9a-f]{4}){3}-?[0-9a-f]{12}|12D3Koo\w{45}/g;

/** Looks names up when events with new targets arrive. A deleted resource keeps the name that an event gave it. */
export const useNames = (events: readonly Event[]): ReadonlyMap<string, Known> | undefined => {
  const known = useRef(new Map<string, Known>()).current;
  const { value } = useLive(
    async () => {
      const actions = [...new Set(events.map(({ action }) => action))];
      const needed = sources.filter(([pattern]) => actions.some((action) => pattern.test(action)));
      const found = await Promise.all(needed.map(([, load]) => load().catch(() => [])));
      for (const [id, { name }] of known) known.set(id, { name });
      for (const { target, detail } of events) {
        const name = detail?.name ?? detail?.address;
        if (typeof name === 'string' && name !== '' && !known.has(target)) known.set(target, { name });
      }
      for (const [id, each] of found.flat()) known.set(id, each);
      return known;
    },
    {
      inputs: [
        new Set(events.flatMap(({ target }) => target.match(idPattern) ?? [])).size,
        events.length > 0,
      ],
      periodMs: 60_000,
    },
  );
  return value;
};
