/** The size and the load of this machine. The simulator brings its own. */
import { readFileSync } from 'node:fs';
import { availableParallelism, cpus, loadavg, release, totalmem, uptime } from 'node:os';
import { secondMs } from '../../proto/units.ts';
import { unlessAbsent } from './absent.ts';

export interface Gauges {
  cpuCount(): number;
  cpuModel(): string;
  kernel(): string;
  /** The firmware's UUID, which a copy of the disk does not bring along. Only the machine's own root can read it, and some boards have none. */
  hardwareId(): string | undefined;
  memoryBytes(): number;
  /** Over 1, 5 and 15 minutes. */
  loadAverages(): readonly number[];
  uptimeMs(): number;
}

export const systemGauges: Gauges = {
  cpuCount: availableParallelism,
  cpuModel: () => cpus()[0]?.model.trim() ?? 'unknown',
  kernel: release,
  hardwareId() {
    try {
      return readFileSync('/sys/class/dmi/id/product_uuid', 'utf8').trim();
    } catch (error) {
      return (error as NodeJS.ErrnoException).code === 'EACCES' ? undefined : unlessAbsent(error);
    }
  },
  memoryBytes: totalmem,
  loadAverages: loadavg,
  uptimeMs: () => uptime() * secondMs,
};
