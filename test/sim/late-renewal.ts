/** A fault for leases: a host is cut off, and renews between a watcher's last read and its revocation. */
import type { HostId } from '../../proto/ids.ts';
import { minuteMs, secondMs } from '../../proto/units.ts';
import type { Cluster } from './cluster.ts';
import { instead } from './instead.ts';

/** After this long a watcher goes on without the renewal. */
const renewalWaitMs = 10 * secondMs;

export const openLateRenewals = () => {
  const cutOff = new Map<HostId, { reconnect(): void; readonly renewed: PromiseWithResolvers<void> }>();
  return {
    /** For the parts of each host's Compute. */
    wrap(parts) {
      const registers = (schema) => {
        const table = parts.tables.registers(schema);
        const change = async (host: HostId, key, next) => {
          if (host !== parts.rpc.self) {
            cutOff.get(host)?.reconnect();
            await Promise.race([
              cutOff.get(host)?.renewed.promise,
              parts.runtime.timers.sleep(renewalWaitMs),
            ]);
          }
          const lease = await table.change(host, key, next);
          if (host === parts.rpc.self) cutOff.get(host)?.renewed.resolve();
          return lease;
        };
        return schema.name === 'host-lease' ? instead(table, { change }) : table;
      };
      return { ...parts, tables: instead(parts.tables, { registers }) };
    },
    /** Returns the mending. */
    cut({ world, network, nodes }: Cluster, victim: HostId): () => void {
      world.fault('late renewal');
      world.tell('fault', `isolate ${victim} until its lease is about to be revoked`);
      const mends = nodes.flatMap(({ id }) =>
        id === victim ? [] : [network.cut(id, victim), network.cut(victim, id)],
      );
      const reconnect = (): void => {
        for (const mend of mends.splice(0)) mend();
      };
      world.after(minuteMs, reconnect);
      // A renewal that was under way must not count.
      world.after(5 * secondMs, () => cutOff.set(victim, { reconnect, renewed: Promise.withResolvers() }));
      return reconnect;
    },
  };
};
