/** Real guests on replicated disks, which sync numbered records and serve a web page. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { textOf } from '../../agents/processes.ts';
import { guestImage } from '../../guest/guest.ts';
import { recordWriter } from '../../guest/record-writer.ts';
import type { Rig } from '../rig.ts';
import { openRecords } from './records.ts';

export const servers = '/compute/v2.1/servers';
export const flavorRef = '42';
export const page = 'served';
const webServer = `mkdir -p /www; echo -n ${page} > /www/index.html; httpd -h /www`;

export type Guests = Awaited<ReturnType<typeof openGuests>>;

export const uploadImage = async ({ api }: Rig, format: string, bytes: Buffer): Promise<string> => {
  const { id } = await api.call('POST', '/image/v2/images', {
    disk_format: format,
    container_format: 'bare',
  });
  await api.call('PUT', `/image/v2/images/${id}/file`, bytes);
  return id;
};

export const openGuests = async (rig: Rig, { count = 1, recordMs = 400, networkId = '' } = {}) => {
  const { api, town } = rig;
  const follow = (id: string) => {
    const records = openRecords();
    const read = (): void => {
      for (const { dataDir } of town.hosts.filter(({ isDiskHung }) => !isDiskHung))
        records.read(textOf(join(dataDir, 'machines', id, 'console.log')).slice(-20_000));
    };
    const waitFor = (what: string, holds: () => boolean) =>
      api.waitFor(`server ${id} ${what}`, async (note) => {
        const { server } = await api.call('GET', `${servers}/${id}`);
        note(`${server.status} on ${server['OS-EXT-SRV-ATTR:host']} ${server.fault?.message ?? ''}`);
        read();
        return server.status === 'ACTIVE' && holds();
      });
    const writes = async (): Promise<void> => {
      read();
      const before = records.synced();
      await waitFor('syncs records', () => records.synced() > before);
    };
    return { ...records, id, read, waitFor, writes };
  };

  const imageRef = await uploadImage(rig, 'qcow2', readFileSync(await guestImage()));
  const script = recordWriter.replace(/while rest [\d.]+/, `${webServer}\nwhile rest ${recordMs / 1_000}`);
  const all: ReturnType<typeof follow>[] = [];
  while (all.length < count) {
    const { id } = await api.create(servers, 'server', {
      name: `writer-${all.length}`,
      imageRef,
      flavorRef,
      networks: networkId ? [{ uuid: networkId }] : 'none',
      config_drive: true,
      user_data: btoa(script),
    });
    all.push(follow(id));
  }
  for (const guest of all) await guest.writes();

  const reported = new Set<string>();
  const look = (): void => {
    for (const guest of all) {
      guest.read();
      for (const loss of guest.losses().map((text) => `server ${guest.id}: ${text}`)) {
        if (!reported.has(loss)) rig.violate('guest records', loss);
        reported.add(loss);
      }
    }
  };
  // A console log is not synced, and its last lines name the records that are most at risk.
  town.beforeCut.push(look);
  const total = (): number => all.reduce((sum, guest) => sum + guest.synced(), 0);
  let counted = total();

  return {
    name: 'guest records',
    pauseMs: recordMs,
    all,
    async step(): Promise<number> {
      const before = counted;
      look();
      counted = total();
      return counted - before;
    },
    /** Each must write without help. Only a boot reads the records from the disk, so then it is reset. */
    async verify(): Promise<void> {
      await Promise.all(
        all.map(async (guest) => {
          await guest.writes();
          const boots = guest.boots().length;
          await api.call('POST', `${servers}/${guest.id}/action`, { reboot: { type: 'HARD' } });
          await guest.waitFor('boots', () => guest.boots().length > boots);
        }),
      );
      look();
    },
    /** Checks that a restored copy of a guest boots with at least `synced` records, and deletes it. */
    async checkCopy(id: string, synced: number): Promise<void> {
      const copy = follow(id);
      try {
        await copy.waitFor('boots', () => copy.boots().length > 0);
        const [{ found }] = copy.boots();
        if (found < synced) throw new Error(`a restored server has ${found} of ${synced} synced records`);
      } finally {
        await api.remove(`${servers}/${id}`);
      }
    },
  };
};
