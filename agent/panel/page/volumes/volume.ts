/** Volumes, as the Block Storage API describes them. */
import { cinder, compute, path } from '../api.ts';
import type { Link } from '../ui/page.ts';
import { href } from '../ui/router.ts';

export interface Volume {
  readonly id: string;
  readonly name: string | null;
  readonly description: string | null;
  readonly status: string;
  /** GiB. */
  readonly size: number;
  readonly bootable: 'true' | 'false';
  readonly volume_type: string;
  readonly created_at: string;
  readonly attachments: readonly { readonly server_id: string; readonly device: string }[];
}

/** A snapshot or a backup. */
export interface VolumeCopy extends Pick<Volume, 'id' | 'name' | 'status' | 'size' | 'created_at'> {
  readonly volume_id: string;
}

const sizeGiBMax = 16_384;
const creationPollMs = 300;
const creationPollsMax = 200;

export const volumeTabs: readonly Link[] = [
  { label: 'Volumes', href: href('volumes') },
  { label: 'Snapshots', href: href('snapshots') },
  { label: 'Backups', href: href('backups') },
];

export const sizeField = (value: number, min: number) =>
  ({
    name: 'size',
    label: 'Size in GiB',
    type: 'number',
    value,
    attributes: { min, max: sizeGiBMax },
    errors: /size|gigabytes|quota|limit/i,
  }) as const;

export const listVolumes = (): Promise<Volume[]> => cinder.list('/volumes/detail', 'volumes');

/** Returns its id. */
export const createVolume = async (volume: object): Promise<string> =>
  (await cinder.post<{ volume: Volume }>('/volumes', { volume })).volume.id;

export const waitUntilAvailable = async (id: string): Promise<void> => {
  for (let polls = 0; polls < creationPollsMax; polls++) {
    const { status } = await cinder.get<Volume>(path`/volumes/${id}`, 'volume');
    if (status !== 'creating') return;
    await new Promise((resolve) => setTimeout(resolve, creationPollMs));
  }
};

export const attachVolume = (serverId: string, volumeId: string): Promise<unknown> =>
  compute.post(path`/servers/${serverId}/os-volume_attachments`, { volumeAttachment: { volumeId } });
