/** Images, as the Image API describes them. */
import { glance, path } from '../api.ts';
import type { Query } from '../call.ts';
import { createStore } from '../ui/store.ts';

export interface Image {
  readonly id: string;
  readonly name: string | null;
  readonly status: string;
  readonly visibility: 'private' | 'shared' | 'community' | 'public';
  readonly owner: string;
  readonly protected: boolean;
  readonly size: number | null;
  readonly virtual_size: number | null;
  readonly disk_format: string | null;
  readonly min_disk: number;
  readonly min_ram: number;
  readonly os_hash_value: string | null;
  readonly created_at: string;
  readonly os_distro?: string;
  readonly os_admin_user?: string;
  /** The server that it is a snapshot of. */
  readonly instance_uuid?: string;
  /** The stores into which its last import failed. */
  readonly os_glance_failed_import?: string;
}

export const imagePath = ({ id }: Pick<Image, 'id'>): string => path`/images/${id}`;

/** Newest first. */
export const listImages = (query?: Query): Promise<Image[]> => glance.list('/images', 'images', query);

/** Kernels and ramdisks cannot be booted by themselves. */
export const isBootable = ({ status, disk_format }: Image): boolean =>
  status === 'active' && disk_format !== 'aki' && disk_format !== 'ari';

/** Any project can publish community images, as many and as large as it likes, so they are loaded only on request. */
export const showsCommunity = createStore(false);

/** The default listing leaves out the community images of other projects. */
export const listVisibleImages = async (): Promise<Image[]> => {
  const lists = await Promise.all([
    listImages(),
    showsCommunity.get() ? listImages({ visibility: 'community' }) : [],
  ]);
  return [...new Map(lists.flat().map((image) => [image.id, image])).values()];
};

export const listBootImages = async (): Promise<Image[]> => (await listVisibleImages()).filter(isBootable);

/** `undefined` removes a property. */
export const updateImage = (image: Image, changes: Partial<Record<keyof Image, unknown>>): Promise<unknown> =>
  glance.call('PATCH', imagePath(image), {
    headers: { 'content-type': 'application/openstack-images-v2.1-json-patch' },
    json: Object.entries(changes)
      .filter(([name, value]) => value !== image[name as keyof Image])
      .map(([name, value]) => ({ op: value === undefined ? 'remove' : 'add', path: `/${name}`, value })),
  });
