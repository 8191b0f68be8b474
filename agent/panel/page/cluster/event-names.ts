/** Names for the ids that events contain. */

import { useRef } from 'preact/hooks';
import type { Event } from '../../../../proto/rest/cluster/event.ts';
import { cinder, compute, keystone, neutron } from '../api.ts';
import { listImages } from '../images/image.ts';
import { useLive } from '../ui/live.ts';
import { listHosts } from './host.ts';

export interface Known {
  readonly name: string;
  /** The first segment of its page's URL, if it has a page. */
  readonly page?: string | undefined;
}

type Source = () => Promise<(readonly [id: string, Known])[]>;

const source =
  (
    list: () => Promise<readonly { readonly id: string; readonly name: string | null }[]>,
    page?: string,
  ): Source =>
  async () =>
    (await list()).flatMap(({ id, name }) => (name ? [[id, { name, page }] as const] : []));

const listSubnets = async () =>
  (await neutron.list('GET /subnets')).map(({ id, name, cidr }) => ({ id, name: name || cidr }));
const listAddresses = async () =>
  (await neutron.list('GET /floatingips')).map(({ id, floating_ip_address }) => ({
    id,
    name: floating_ip_address,
  }));

const everywhere = { query: { all_tenants: true } };

/** Each source, after the actions whose events may need it. */
const sources: readonly (readonly [RegExp, Source])[] = [
  [/./, async () => (await listHosts()).map(({ hostId, name }) => [hostId, { name, page: 'hosts' }])],
  [/./, source(() => keystone.list('GET /projects'), 'projects')],
  [/./, source(() => keystone.list('GET /users'), 'users')],
  [/^(role|grant|assignment)/, source(() => keystone.list('GET /roles'))],
  [/^(group|role|grant)/, source(() => keystone.list('GET /groups'))],
  [/^(server|volume|attachment)/, source(() => compute.list('GET /servers', everywhere), 'servers')],
  [/^flavor/, source(() => compute.list('GET /flavors', { query: { is_public: 'none' } }))],
  [/^(image|server)/, source(() => listImages({ visibility: 'all' }), 'images')],
  [/volume|^snapshot|^backup/i, source(() => cinder.list('GET /volumes', everywhere), 'volumes')],
  [/^snapshot/, source(() => cinder.list('GET /snapshots', everywhere))],
  [/^backup/, source(() => cinder.list('GET /backups', everywhere))],
  [/^network/, source(() => neutron.list('GET /networks'), 'networks')],
  [/^(subnet|router)/, source(listSubnets)],
  [/^router/, source(() => neutron.list('GET /routers'), 'routers')],
  [/^security_group/, source(() => neutron.list('GET /security-groups'), 'security-groups')],
  [/^floatingip/, source(listAddresses)],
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
