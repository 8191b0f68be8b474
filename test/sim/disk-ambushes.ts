/** Faults that wait for the moment at which they hurt a disk most. Random timing almost never finds these moments. */
import { secondMs } from '../../proto/units.ts';
import type { Cluster } from './cluster.ts';
import type { watchPower } from './disk-faults.ts';
import type { DiskSteps } from './disk-steps.ts';
import type { Harm } from './nemesis.ts';
import { logFolder } from './program/disk-host.ts';

type Host = Cluster['nodes'][number];

/** What a guest tells the faults. */
export interface Moments {
  flushed(host: Host): void;
  /** If a fault wants many writes without a flush now: what to call after them. */
  streaming(host: Host): (() => void) | undefined;
  /** Whether a fault wants a clone now. */
  wantsClone(): boolean;
}

/** Long enough for the parent to be overwritten, compacted and swept. */
const adoptionDelayMs = 12 * secondMs;

export const openAmbushes = (
  cluster: Cluster,
  power: ReturnType<typeof watchPower>,
  steps: DiskSteps,
  loss: { isSpent: boolean },
): { readonly moments: Moments; readonly harms: Record<string, Harm>; heal(): void } => {
  const { world, nodes } = cluster;
  const armed = new Set<keyof Moments>();
  let isHealed = false;
  const springs = (moment: keyof Moments): boolean => !isHealed && armed.delete(moment);
  const arm =
    (moment: keyof Moments): Harm =>
    () => {
      armed.add(moment);
      return { what: `an ambush waits for ${moment}`, mend() {} };
    };
  const cutPower = (host: Host): void => {
    power.killAgent(host);
    host.disk.crash(true);
    world.after(secondMs, () => host.start());
  };

  const moments: Moments = {
    flushed(writer) {
      if (!springs('flushed')) return;
      world.fault('power cut after a flush');
      world.tell('fault', 'power cut after a flush on', writer.id);
      if (!loss.isSpent && cluster.wipe(writer)) loss.isSpent = true;
      for (const host of nodes) cutPower(host);
    },
    streaming(writer) {
      if (!springs('streaming')) return undefined;
      const old = new Set(nodes.flatMap(({ disk }) => disk.names()));
      const mends = [
        steps.block({ kind: 'append', from: writer.id, name: (name) => old.has(logFolder + name) }),
        steps.block({ kind: 'put chunk', from: writer.id }),
      ];
      const mend = (): void => {
        for (const each of mends) each();
      };
      // The guest may have to wait for compaction, or be replaced.
      world.after(3 * secondMs, mend);
      return () => {
        mend();
        if (isHealed) return;
        world.fault('power cut after a roll');
        world.tell('fault', 'power cut after a roll on', writer.id);
        cutPower(writer);
      };
    },
    wantsClone() {
      if (!springs('wantsClone')) return false;
      world.fault('slow clone');
      world.after(adoptionDelayMs, steps.block({ kind: 'share chunk' }));
      return true;
    },
  };
  return {
    moments,
    harms: {
      'flush ambush': arm('flushed'),
      'roll ambush': arm('streaming'),
      'clone ambush': arm('wantsClone'),
    },
    heal() {
      isHealed = true;
    },
  };
};
