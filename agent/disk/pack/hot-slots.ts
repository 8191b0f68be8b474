/**
 * Slots of packs that lie on other hosts, as they are stored. Packs never change, so nothing is ever out of date. This
 * host's own packs need no such cache, because the kernel has one.
 */
import type { ChunkId } from '../../../proto/ids.ts';
import { boundedMap } from '../../base/bounded-map.ts';

export interface HotSlots {
  /** Fills `into` with the slots from `slot` on. False unless all of them are here. */
  get(id: ChunkId, slot: number, into: Uint8Array): boolean;
  keep(id: ChunkId, slot: number, bytes: Uint8Array): void;
}

export const openHotSlots = (slotBytes: number, slotsMax: number): HotSlots => {
  /** One piece of memory, which costs nothing until it is used, and makes no garbage. */
  let memory: Buffer | undefined;
  const free: number[] = [];
  const places = boundedMap<string, number>(slotsMax, undefined, (place) => free.push(place));
  const at = (place: number): Buffer => {
    memory ??= Buffer.alloc(slotsMax * slotBytes);
    return memory.subarray(place * slotBytes, (place + 1) * slotBytes);
  };
  return {
    get(id, slot, into) {
      for (let index = 0; index * slotBytes < into.length; index++) {
        const place = places.get(id + (slot + index));
        if (place === undefined) return false;
        into.set(at(place), index * slotBytes);
      }
      return true;
    },
    keep(id, slot, bytes) {
      for (let index = 0; index * slotBytes < bytes.length; index++) {
        const key = id + (slot + index);
        if (places.has(key)) continue;
        if (places.size === slotsMax) places.pop();
        const place = free.pop() ?? places.size;
        at(place).set(bytes.subarray(index * slotBytes, (index + 1) * slotBytes));
        places.set(key, place);
      }
    },
  };
};
