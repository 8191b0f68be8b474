/** Restore points of a guest. All must stay listed, and one of each round is booted. */
import type { Rig } from '../rig.ts';
import type { Guests } from './guests.ts';
import type { Workload } from './workload.ts';

export const openRestorePoints = ({ api, chance }: Rig, guests: Guests, pauseMs: number): Workload => {
  const guest = guests.all.at(-1);
  const server = `/cluster/v1/servers/${guest.id}`;
  const path = `${server}/restore-points`;
  const draw = chance.fork();
  /** The records that were synced before each point was asked for. */
  const taken = new Map<string, number>();
  const list = async (): Promise<string[]> => (await api.call('GET', path)).points.map(({ id }) => id);
  return {
    name: 'restore points',
    pauseMs,
    async step() {
      const synced = guest.synced();
      const { outcome, body } = await api.attempt('POST', path, { keep: '1d' });
      if (outcome !== 'ok') return 0;
      taken.set(body.id, synced);
      return 1;
    },
    async verify() {
      const lost = new Set(taken.keys()).difference(new Set(await list()));
      if (lost.size > 0) throw new Error(`points are gone: ${[...lost].join(', ')}`);
      if (taken.size === 0) return;
      const [to, synced] = draw.pick([...taken]);
      const { id } = await api.call('POST', `${server}/rewind`, { to, as: `point-${to}` });
      await guests.checkCopy(id, synced);
    },
    async clear() {
      taken.clear();
      for (const id of await list()) await api.remove(`${path}/${id}`);
    },
  };
};
