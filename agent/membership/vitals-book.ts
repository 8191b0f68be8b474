/** The vitals of all hosts: it publishes this host's, and keeps the newest record of each other one. */
import type { HostId } from '../../proto/ids.ts';
import { packVitals, unpackVitals, VitalsRecord } from '../../proto/message/membership.ts';
import { checker } from '../peer/check.ts';
import type { Gossip, Rpc } from '../peer/port.ts';
import type { Runtime } from '../runtime/ports.ts';
import { isBelievable } from './fact.ts';
import type { Vitals } from './port.ts';
import { vitalsPublisher } from './vitals-publisher.ts';

const checkVitals = checker('vitals', VitalsRecord);

export interface VitalsBookWorld {
  readonly runtime: Runtime;
  readonly rpc: Rpc;
  readonly gossip: Gossip;
  incarnation(): number;
  isReachable(host: HostId): boolean;
  /** Otherwise each host is told. */
  isGossiped(): boolean;
  /** Another host's record has been replaced. */
  changed(host: HostId): void;
}

export interface VitalsBook {
  get(host: HostId): VitalsRecord | undefined;
  set(vitals: Vitals): void;
  take(from: HostId, record: VitalsRecord): void;
  /** Takes a packed record. Throws if it is malformed. */
  hear(from: HostId, packed: unknown): void;
  /** The host has come up, and is sent this host's vitals. */
  meet(host: HostId): void;
  forget(host: HostId): void;
  stop(): void;
}

export const openVitalsBook = (world: VitalsBookWorld): VitalsBook => {
  const { runtime, rpc, gossip } = world;
  const records = new Map<HostId, VitalsRecord>();
  const publisher = vitalsPublisher({
    clock: runtime.clock,
    timers: runtime.timers,
    isReachable: world.isReachable,
    incarnation: world.incarnation,
    tell: (host, record) => rpc.notify(host, 'membership.vitals', packVitals(record)),
    gossip: {
      isOn: world.isGossiped,
      publish: (record) => gossip.publish('members', { facts: [], vitals: packVitals(record) }),
    },
  });

  const take = (from: HostId, record: VitalsRecord): void => {
    if (!isBelievable(record.incarnation, runtime.clock.wallMs())) return;
    const held = records.get(from);
    const isNewer =
      !held ||
      record.incarnation > held.incarnation ||
      (record.incarnation === held.incarnation && record.sequence > held.sequence);
    if (!isNewer || from === rpc.self) return;
    records.set(from, record);
    world.changed(from);
  };
  const hear = (from: HostId, packed: unknown): void => take(from, checkVitals(unpackVitals(packed)));
  rpc.handle('membership.vitals', (from, body) => {
    hear(from, body);
    return null;
  });

  return {
    get: (host) => (host === rpc.self ? publisher.current() : records.get(host)),
    set: publisher.set,
    take,
    hear,
    meet: publisher.meet,
    forget(host) {
      records.delete(host);
      publisher.forget(host);
    },
    stop: publisher.stop,
  };
};
